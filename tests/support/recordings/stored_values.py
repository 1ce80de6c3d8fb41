"""Compares a stored file with the record that was read from it."""

from __future__ import annotations

from typing import Any

import msgspec


def dropped(stored: Any, record: Any) -> list[str]:
    """Return the place of each value of a JSON file that the record lacks or has changed.

    The record may have more. It need not keep the file's `format`, which is only checked.
    """
    places = _dropped(stored, msgspec.json.decode(msgspec.json.encode(record)), "")
    return [place for place in places if place != ".format"]


def _dropped(stored: Any, read: Any, place: str) -> list[str]:
    if isinstance(stored, list) and isinstance(read, list) and len(stored) == len(read):
        stored, read = dict(enumerate(stored)), dict(enumerate(read))
    if isinstance(stored, dict) and isinstance(read, dict):
        return [each for key in stored for each in _dropped(stored[key], read.get(key, ...), f"{place}.{key}")]
    return [] if stored == read else [place]
