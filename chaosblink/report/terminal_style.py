"""The colours and indentation that the progress and the summary of a run share in the terminal."""

from __future__ import annotations

from rich.padding import Padding
from rich.text import Text

from chaosblink.recording.verdicts import FAIL, NOT_RUN, NOT_TIMED, PASS, UNKNOWN

MAX_REASON_LENGTH = 400
"""Characters of a reason; the report has all of it."""


def indented(text: Text, by: int) -> Padding:
    """Indent a text, including its wrapped lines."""
    return Padding(text, (0, 0, 0, by), expand=False)


COLOURS = {PASS: "green", FAIL: "red", UNKNOWN: "magenta", NOT_RUN: "yellow", NOT_TIMED: "yellow"}
