"""A test's side of a watched maintenance; the other side is the engine's maintenance/mailbox.py."""

from __future__ import annotations

import json
import time
from pathlib import Path

from .result import Result

EXPERIMENT, READY = "watched-maintenance", "ready"


class Maintenance:
    """The test's own maintenance, which a round watches until the end of its `with` block."""

    def __init__(self, mailbox: Path) -> None:
        self._mailbox = mailbox
        self._result: Result | None = None

    def note(self, text: str) -> None:
        """Put a line on the report's timeline, such as the name of the next step."""
        self._send(line=str(text).encode(errors="replace").decode())

    @property
    def result(self) -> Result:
        """What the round measured."""
        if self._result is None:
            raise AssertionError("the round is not over: read the result after the `with` block")
        return self._result

    def _send(self, **message: object) -> None:
        with (self._mailbox / "messages.jsonl").open("a", encoding="utf-8") as file:
            file.write(json.dumps({"at": time.monotonic_ns(), "wall": time.time_ns(), **message}) + "\n")
