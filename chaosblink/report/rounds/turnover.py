"""Finds the logins that failed just after a server had returned or left, and words that as their likely cause.

The servers' changes come from the observer's `role` events. Times are in ns, and `t0` is the moment of the fault.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from typing import NamedTuple

from chaosblink.components import LEADING
from chaosblink.history import LOCUST, Event, Operation
from chaosblink.judgement.checkers.facts import seconds
from chaosblink.judgement.checkers.logins import PATH, logins
from chaosblink.judgement.checkers.outage import outage_of
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.windows import by_outcome
from chaosblink.judgement.impact.stages import victims_of
from chaosblink.recording.traits import traits_of
from chaosblink.report.wording import counted

_SOON_NS = 2_000_000_000
"""A login that begins within this time after a server's change may have suffered from it."""
_UNDER_WAY_NS = 1_000_000_000
"""A login that began more than this time before a change was already stuck."""
_UNSURE_NS = 200_000_000
"""The observer may see a change this much later than a proxy does."""
_RETURNED, _JOINED, _LEFT, _TOLD = "returned", "joined", "left", "was told to leave"
_FOR_ARRIVAL = (
    "Check that a server gets requests only once it can serve all of them: its health check may pass too early."
)
_FOR_DEPARTURE = (
    "Check that a server is taken out of service before it stops, and that requests to a dead one are sent to another."
)


class _Change(NamedTuple):
    at: int
    server: str
    verb: str


@dataclass(frozen=True, slots=True)
class FailedLogins:
    """When a round's logins failed, in ms after the fault, and the changes of servers that explain that."""

    start_ms: float
    end_ms: float
    causes: list[str]
    next_step: str


def failed_logins(recorded: Round) -> FailedLogins | None:
    """Return the failures of the prober and of Locust, except those in flight; None if there were none.

    Changes are named only if they come before most of the failures, or before the last one.
    """
    t0, changes = recorded.hit_at, sorted(_in_service(recorded))
    failed, after = list[Operation](), dict[_Change, list[Operation]]()
    for client in recorded.users_of(PATH):
        unexcused = {id(op) for op in logins(recorded, client.path).failed if op.end > t0}
        for series in by_outcome(client.operations):
            failed += (own := [op for op in series if id(op) in unexcused])
            if own and (change := next((each for each in reversed(changes) if _follows(series[0], each)), None)):
                after.setdefault(change, []).extend(op for op in own if _follows(op, change))
    if not failed:
        return None
    explained, last = [op for each in after.values() for op in each], max(failed, key=lambda op: op.start)
    if 2 * len(explained) < len(failed) and last not in explained:
        after = {}
    most = sorted((each for each in after if after[each]), key=lambda each: -len(after[each]))[:2]
    steps = (_FOR_ARRIVAL if each.verb in (_RETURNED, _JOINED) else _FOR_DEPARTURE for each in most)
    return FailedLogins(
        (min(op.start for op in failed) - t0) / 1e6,
        (max(op.end for op in failed) - t0) / 1e6,
        [_sentence(each, after[each], t0) for each in sorted(most)],
        " ".join(dict.fromkeys(steps)),
    )


def _in_service(recorded: Round) -> Iterator[_Change]:
    """Yield the changes at which logins worked. A server that returns in the middle of an outage has not caused it."""
    t0, prober = recorded.hit_at, recorded.users_of(PATH)[0]
    spans = [(t0 + start * 1e6, t0 + end * 1e6) for start, end in outage_of(prober, t0).failures.spans]
    ends = [op.end for op in prober.operations if op.outcome != "ok"]
    # What restarts during a failover, such as a proxy, is part of that failover.
    is_failover = spans and spans[0][0] <= t0 + _SOON_NS and any(_led(recorded, each) for each in victims_of(recorded))
    for change in _changes(recorded):
        if is_failover and change.at < spans[0][1]:
            continue
        begun = (start for start, end in spans if start < change.at < end)
        if not any(start < at < change.at - _UNSURE_NS for start in begun for at in ends):
            yield change


def _follows(op: Operation, change: _Change) -> bool:
    return op.end >= change.at - _UNSURE_NS and -_UNDER_WAY_NS <= op.start - change.at <= _SOON_NS


def _sentence(change: _Change, failed: list[Operation], t0: int) -> str:
    kinds = Counter("background request" if op.path == LOCUST else "login" for op in failed)
    what = " and ".join(counted(count, kind) for kind, count in kinds.items())
    within = seconds(max(_UNSURE_NS, *(op.end - change.at for op in failed)) / 1e6)
    when = f", {seconds((change.at - t0) / 1e6)} after the fault" if change.at - t0 > _UNSURE_NS else ""
    return f"{what} failed within {within} after {change.server} {change.verb}{when}."


def _changes(recorded: Round) -> Iterator[_Change]:
    """Yield each server's departures and returns. A leader's departure is left out: the failover explains that."""
    answers: dict[str, list[Event]] = {}
    for event in (each for each in recorded.events if each.kind == "role"):
        answers.setdefault(str(event.data.get("instance")), []).append(event)
    t0, victims, removes = recorded.hit_at, victims_of(recorded), traits_of(recorded.faults("bitten")[0]).removes
    for server, events in answers.items():
        yield from (each for each in _observed(server, events, t0, server in victims) if each.at >= t0)
    for server in victims if removes else ():
        if not _led(recorded, server):
            yield _Change(t0, server, _TOLD if removes == "pod" else _LEFT)
        if server not in answers and recorded.reverted:  # the observer does not ask every kind of server
            yield _Change(recorded.reverted, server, _RETURNED)


def _led(recorded: Round, server: str) -> bool:
    before = (each.data for each in recorded.events if each.kind == "role" and each.at < recorded.hit_at)
    return any(each.get("instance") == server and each.get("role") in LEADING for each in before)


def _observed(server: str, events: list[Event], t0: int, is_victim: bool) -> Iterator[_Change]:
    """Yield the changes in a server's answers. A bystander that only answers late has not left."""
    role, arrival = "", _JOINED if events[0].at > t0 and not is_victim else _RETURNED
    for event in events:
        if now := event.data.get("role"):
            if not role:
                yield _Change(event.at, server, arrival)
            role, arrival = now, _RETURNED
        elif role and (event.data.get("down") or (is_victim and event.at > t0)):
            if role not in LEADING:
                yield _Change(event.at, server, _LEFT)
            role = ""
