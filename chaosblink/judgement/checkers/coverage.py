"""Does a round count: was it watched closely enough (rule 10), on an undisturbed machine (rule 11)?"""

from __future__ import annotations

from dataclasses import dataclass
from itertools import pairwise
from math import inf

from chaosblink._moved import moved_names
from chaosblink.history import OTHERS, OWN_LOAD
from chaosblink.judgement.checkers.finding import milliseconds
from chaosblink.judgement.checkers.rounds import Round

LOGIN = "login"
ISSUED_SHARE = 0.80
SUCCESSES = 100
"""At least 80 % of due operations issued, 100 successes before t0 and 100 after recovery: measuring rule 10."""
BYSTANDER_SUCCESSES = 10
"""Rule 10 is about paths in focus; for a bystander, which is ten times slower, a second of successes is enough."""


@dataclass(frozen=True, slots=True)
class Coverage:
    """One path's operations: how many were due and issued in the round, how many succeeded before t0 and at the end."""

    path: str
    due: int
    issued: int
    ok_before: int
    ok_after: int

    @property
    def issued_share(self) -> float:
        """Issued operations as a share of those due, 0 to 1."""
        return min(self.issued / self.due, 1.0) if self.due else 0.0


def coverage(recorded: Round, path: str, recovered_at: int | None) -> Coverage:
    """Count one path; an operation is due at every interval from the first one to the end of the client.

    The writers are one process and end together, so a writer that stops before the others is noticed; the login prober
    is a process of its own.
    `recovered_at` (ns) is None when the path never recovered: then nothing succeeded after recovery.
    """
    operations = recorded.on(path)
    t0 = recorded.t0 or 0
    ok = [op for op in operations if op.outcome == "ok"]
    before = sum(1 for op in ok if op.end <= t0)
    after = 0 if recovered_at is None else sum(1 for op in ok if op.end >= max(recovered_at, t0))
    return Coverage(path, _due(recorded, path), len(operations), before, after)


def too_thin(recorded: Round, path: str, recovered_at: int | None) -> str:
    """Return why this path's recording does not count, `` if it does."""
    if path not in recorded.paths():
        return f"round.json does not name the path {path}"
    found = coverage(recorded, path, recovered_at)
    if not found.issued:
        return f"no operation on {path}"
    if found.issued_share < ISSUED_SHARE:
        share = f"{100 * found.issued_share:.0f} %"
        return f"only {share} of the {found.due} operations due on {path} were issued ({ISSUED_SHARE:.0%} needed)"
    needed = SUCCESSES if path in recorded.paths(focus=True) else BYSTANDER_SUCCESSES
    if found.ok_before < needed:
        return f"only {found.ok_before} operations on {path} succeeded before the fault ({needed} needed)"
    if found.ok_after < needed:
        return f"only {found.ok_after} operations on {path} succeeded after recovery ({needed} needed)"
    return ""


def _due(recorded: Round, path: str) -> int:
    mine = recorded.on(path)
    interval_ms = recorded.settings.get("paths", {}).get(path, {}).get("interval_ms", 0)
    if not mine or not interval_ms:
        return len(mine) * (path == OWN_LOAD)
    companions = [name for name in recorded.recorded_paths if (name == LOGIN) == (path == LOGIN) and name != OWN_LOAD]
    last = max(op.due for name in companions for op in recorded.on(name)[-1:])
    return int((last - mine[0].due) / (interval_ms * 1e6)) + 1


LOGINS_WITHOUT_LOAD = 40
"""Successful logins of the prober (8 s) that may follow the load's last request; its users pause for about a second."""


def without_load(recorded: Round) -> str:
    """Return why the round was not under load to its end, `` if it was.

    Silence is counted in the prober's successes, because an outage or a stalled machine silences both.
    """
    if recorded.load is None:  # rounds of early releases do not say whether the file must exist
        return "the load generator's logins.jsonl is missing" if recorded.settings.get("under_load") else ""
    served = [request["end"] for request in recorded.load if request["ok"]]
    if not served or not min(served) < recorded.hit_at < max(served):
        return "the load generator had no successful request before the fault, or none after it"
    last = max(request["end"] for request in recorded.load)
    later = [op for op in recorded.on(LOGIN) if op.outcome == "ok" and op.start > last]
    if len(later) > LOGINS_WITHOUT_LOAD:
        return f"the load generator stopped {milliseconds(later[-1].start - last):g} ms before the end of the round"
    return ""


LATE_TICK_MS = 250.0
LATE_START_MS = 50.0
LATE_STARTS_SHARE = 0.05
"""A watchdog tick over 250 ms late, or over 5 % of probes started over 50 ms late: measuring rule 11."""
WATCHED_NS = 10_000_000_000
"""Clients and other programs are watched until 10 s after the fault. Every round lasts that long; watching it to its
end would give a slow recovery more chances to be excused than a quick one."""


def disturbance(recorded: Round) -> str:
    """Return how late the clients were, `` if on time; `disturbed_threshold` (ms) of round.json overrides 250 ms."""
    threshold = float(recorded.settings.get("disturbed_threshold") or LATE_TICK_MS)
    ticks = [(event.at, event.data.get("late", 0)) for event in recorded.events if event.kind == "tick"]
    latest = max((late for at, late in ticks if at - late <= _watched_until(recorded)), default=0)
    if milliseconds(latest) > threshold:
        return f"disturbed: a watchdog tick came {milliseconds(latest):g} ms late (allowed: {threshold:g} ms)"
    share = late_starts(recorded)
    if share > LATE_STARTS_SHARE:
        return f"disturbed: {share:.1%} of the probes started over {LATE_START_MS:g} ms late"
    return ""


def late_starts(recorded: Round) -> float:
    """Return the share of operations that started over 50 ms after they were due."""
    until = _watched_until(recorded)
    late = [op.start - op.due > LATE_START_MS * 1e6 for op in recorded.operations if op.due <= until]
    return sum(late) / len(late) if late else 0.0


def others_share(recorded: Round) -> float:
    """Return the share of the machine's CPU that others used in the 10 s after t0, 0 to 1; 0 without samples."""
    samples = [event for event in recorded.events if event.kind == "cpu" and event.data.get("instance") == OTHERS]
    t0, used = recorded.t0 or 0, 0.0
    for before, event in pairwise(samples):
        within = min(event.at, t0 + WATCHED_NS) - max(before.at, t0)
        used += max(0, within) * event.data["percent"] / 100 / event.data["cores"]
    return min(1.0, used / WATCHED_NS)


def _watched_until(recorded: Round) -> float:
    return inf if recorded.t0 is None else recorded.t0 + WATCHED_NS


__getattr__ = moved_names(__name__, OTHERS_SHARE="judgement.machine")
