"""Reads and writes a run's summary.json. It holds the words of the first page, so `report` defines its type."""

from __future__ import annotations

import json
from dataclasses import asdict
from pathlib import Path
from typing import Any, TypeVar

import msgspec

from chaosblink.recording.files import SUMMARY
from chaosblink.system import text_files

T = TypeVar("T")


def write(run: Path, summary: Any) -> None:
    """Write a dataclass as the run's summary."""
    text_files.write_text(run / SUMMARY, json.dumps(asdict(summary), indent=1, ensure_ascii=False) + "\n")


def read(run: Path, record: type[T]) -> T:
    """Return the summary that any release has written."""
    return msgspec.convert(with_flags(text_files.read_json(run / SUMMARY)), record)


def with_flags(stored: Any) -> Any:
    """Give each cell of the table the flags that early releases stored only as words."""
    if isinstance(stored, list):
        return [*map(with_flags, stored)]
    if not isinstance(stored, dict):
        return stored
    if {"measured", "promised", "verdict"} <= stored.keys():
        shown = stored.get("figure") or stored["measured"]
        return {"is_measured": shown != "not measured", "is_unlimited": stored.get("limit") == "no limit"} | stored
    return {key: with_flags(value) for key, value in stored.items()}
