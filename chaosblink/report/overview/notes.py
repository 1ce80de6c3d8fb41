"""A remark on the first page, in a form that the terminal, the HTML page and summary.md can all lay out."""

from __future__ import annotations

from typing import NamedTuple

MAX_TEXT_LENGTH = 300
"""Characters of a reason, or of a list of names."""


class Note(NamedTuple):
    """A remark, and its look: the verdict in whose colour it is shown, or `stage`."""

    text: str
    look: str = ""


def plain_notes(*texts: str) -> list[Note]:
    return [Note(text) for text in texts if text]
