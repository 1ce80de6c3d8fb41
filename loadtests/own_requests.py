"""Loaded beside a user's own locustfile: appends each of its requests to the history that OWN_HISTORY names."""

from __future__ import annotations

import itertools
import os
import time
from pathlib import Path
from typing import Any

from locust import events

from chaosblink.clients.request_kinds import RequestKinds
from chaosblink.history import USER_LOCUSTFILE_PATH, Operation, Outcome, append_records

DEADLINE_MS = 5000
"""A slower request has failed, as a login has. Otherwise a request that hangs would hide an outage."""
_NUMBERS = itertools.count(1)
_KINDS = RequestKinds()


@events.request.add_listener
def _record(
    response_time: float | None,
    exception: BaseException | None = None,
    request_type: object = "",
    name: object = "",
    **more: Any,
) -> None:
    """Record no messages, because they may quote a URL with a secret."""
    end, ms = time.monotonic_ns(), response_time or 0
    reason = _reason(exception, more.get("response")) if exception else "deadline" if ms > DEADLINE_MS else ""
    outcome: Outcome = "fail" if reason else "ok"
    start, label = end - int(ms * 1e6), f"locustfile-{next(_NUMBERS)}"
    kind = _KINDS.of(str(request_type), str(name))
    request = Operation(USER_LOCUSTFILE_PATH, "read", label, start, start, end, outcome, reason, request=kind)
    append_records(Path(os.environ["OWN_HISTORY"]), [request])


def _reason(exception: BaseException, response: object) -> str:
    status = getattr(response, "status_code", 0)
    return f"HTTP {status}" if isinstance(status, int) and status >= 400 else type(exception).__name__
