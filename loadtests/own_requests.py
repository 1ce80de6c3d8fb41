"""Loaded beside a user's own locustfile: appends each of its requests to the history that OWN_HISTORY names."""

from __future__ import annotations

import itertools
import os
import time
from pathlib import Path
from typing import Any

from locust import events

from chaosblink.history import OWN_LOAD, Operation, Outcome, write_lines

DEADLINE_MS = 5000
"""A slower request has failed, as a login has. Otherwise a request that hangs would hide an outage."""
_NUMBERS = itertools.count(1)


@events.request.add_listener
def _record(response_time: float | None, exception: BaseException | None = None, **_: Any) -> None:
    """Record no names and messages, because a URL may contain a secret."""
    end, ms = time.monotonic_ns(), response_time or 0
    reason = type(exception).__name__ if exception else "deadline" * (ms > DEADLINE_MS)
    outcome: Outcome = "fail" if reason else "ok"
    start = end - int(ms * 1e6)
    request = Operation(OWN_LOAD, "read", f"locustfile-{next(_NUMBERS)}", start, start, end, outcome, reason)
    write_lines(Path(os.environ["OWN_HISTORY"]), [request])
