"""A round in which one path is slow or fails."""

from __future__ import annotations

from dataclasses import replace

from tests.support.synthetic_history import T0, a_round, history
from tests.support.synthetic_scenarios import MS, SECOND

PATH = "postgresql/fresh"
STATED = {
    PATH: {"interval_ms": 100, "deadline_ms": 2000},
    "login": {"interval_ms": 200, "deadline_ms": 5000},
}


def recorded(before=(("ok", 12),), after=(("fail", 3), ("ok", 27)), more=(), **settings):
    begin = T0 - round(sum(seconds for _, seconds in before) * SECOND)
    operations = history([*before, *after], PATH, 100, begin) + history([("ok", 42)], "login", 200, T0 - 12 * SECOND)
    stated = STATED | {op.path: {"interval_ms": 0, "deadline_ms": 5000} for op in more}
    made = a_round([*operations, *more], paths=stated, **settings)
    made.applications = history([("ok", 42)], "vault/hvac", 250, T0 - 12 * SECOND)
    return made


def slowed(operations, path, ms, since_s=4, every=1):
    def hit(number, op):
        return op.path == path and op.start > T0 + since_s * SECOND and number % every == 0

    return [replace(op, end=op.start + ms * MS) if hit(n, op) else op for n, op in enumerate(operations)]
