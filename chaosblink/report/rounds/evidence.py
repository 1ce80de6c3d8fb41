"""Words what a round has recorded about the cause of a broken promise. It quotes the servers, and guesses nothing."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field

from chaosblink.history import STATES, WallClock, kind_of, store_of
from chaosblink.judgement.checkers.facts import names
from chaosblink.judgement.checkers.maintenance import facts
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.windows import SHORTEST_NS
from chaosblink.judgement.impact.stages import victims_of
from chaosblink.recording.files import LOST_WRITES, WALL_EVENTS
from chaosblink.report.rounds.losses import Loss, losses
from chaosblink.report.rounds.recovery import Course, hit_stores
from chaosblink.report.rounds.turnover import FailedLogins, failed_logins
from chaosblink.report.wording import class_of

_STUCK_MS = 5000.0
"""A write that still waits this long after new connections work again is not just late."""


@dataclass(frozen=True, slots=True)
class Evidence:
    """One round's sentences for the report, its losses, and the components that its fault hit."""

    sentences: list[str] = field(default_factory=list)
    losses: list[Loss] = field(default_factory=list)
    components: list[str] = field(default_factory=list)
    errors: list[tuple[float, str]] = field(default_factory=list)
    """The errors that the servers answered with, each with its ms after the fault."""
    obstacles: list[str] = field(default_factory=list)
    """What the servers said was in the way of their recovery."""
    remedies: list[str] = field(default_factory=list)
    """Those of the sentences that say what to change."""
    logins: FailedLogins | None = None
    calm_ms: float = math.inf
    """From then on, every client was served and every server was back for good."""
    dead: list[str] = field(default_factory=list)
    """The servers that no longer ran at the last look, although the fault had not hit them."""


def evidence(recorded: Round, course: Course) -> Evidence:
    """Return the evidence of a round; none if its fault was not recorded."""
    if recorded.t0 is None:
        return Evidence()
    lost, t0 = losses(recorded), recorded.hit_at
    bad = (op for op in (*recorded.operations, *recorded.patient) if op.said and op.end > t0)
    errors = [((op.end - t0) / 1e6, op.said) for op in bad]
    sentences = [*_times(recorded, course), *(each.sentence for each in lost), *_commonest_error(errors)]
    remedies = list(_hung_clients(recorded) if course.traits.silent else _open_connections(recorded, course))
    sentences += [*remedies, *_states(recorded), *_files(recorded)]
    obstacles = (line for event in recorded.events if event.kind == STATES for line in event.data.get("obstacles", ()))
    components = sorted({recorded.component, *hit_stores(recorded).values()})
    in_the_way = list(dict.fromkeys(obstacles))[:3]
    logins, calm_ms = failed_logins(recorded), _calm_ms(recorded)
    return Evidence(sentences, lost, components, errors, in_the_way, remedies, logins, calm_ms, _dead(recorded))


def _calm_ms(recorded: Round) -> float:
    redundant_ms = recorded.settings.get("redundant_ms")
    if not (recorded.settings.get("normal_again") and isinstance(redundant_ms, int | float) and recorded.reverted):
        return math.inf
    failed = (op.end for each in recorded.clients.values() for op in each.operations if op.outcome != "ok")
    last = max([recorded.reverted + redundant_ms * 1e6, *failed, *_role_changes(recorded)])
    return (last + SHORTEST_NS - recorded.hit_at) / 1e6


def _role_changes(recorded: Round) -> Iterator[int]:
    last: dict[object, object] = {}
    for event in (each for each in recorded.events if each.kind == "role"):
        server, role = event.data.get("instance"), event.data.get("role")
        if last.get(server) != role:
            yield event.at
        last[server] = role


def _dead(recorded: Round) -> list[str]:
    looks = [event.data["servers"] for event in recorded.events if event.kind == STATES and event.data["servers"]]
    return [name for last in looks[-1:] for name in last if last[name] == "down" and name not in victims_of(recorded)]


def _times(recorded: Round, course: Course) -> Iterator[str]:
    if clock := WallClock.of(recorded.settings):
        later = {f"{course.leader} led": course.leader_ms, "we ended the fault": course.undone_ms}
        moments = sorted((recorded.hit_at + int(ms * 1e6), what) for what, ms in later.items() if ms is not None)
        what = "The maintenance began" if facts(recorded) else f"The fault hit {names(victims_of(recorded))}"
        hit = f"{what} at {clock.at(recorded.hit_at):%H:%M:%S} UTC"
        yield "; ".join([hit, *(f"{what} at {clock.at(at):%H:%M:%S}" for at, what in moments)]) + "."


def _commonest_error(errors: list[tuple[float, str]]) -> Iterator[str]:
    for error, count in Counter(error for _, error in errors).most_common(1):
        yield f'The servers\' most frequent error ({count:,} x) was "{error}".'


def _hung_clients(recorded: Round) -> Iterator[str]:
    """Name the stock clients whose write went on waiting while their store took other writes, and what they need."""
    hung: dict[str, set[str]] = {}
    stuck_ns = _STUCK_MS * 1e6
    for op in (op for op in recorded.applications if op.path in recorded.clients and op.end - op.start > stuck_ns):
        since, until = max(op.start, recorded.hit_at), min(op.end, recorded.reverted or op.end) - stuck_ns
        served = (each for each in recorded.written if each.outcome == "ok" and since < each.start < each.end < until)
        if any(store_of(each.path) == store_of(op.path) and each.end > until - stuck_ns for each in served):
            hung.setdefault(store_of(op.path), set()).add(kind_of(op.path))
    for store, clients in sorted(hung.items()):
        yield (
            f"{names(sorted(clients))} hung while other writes succeeded: a machine without power resets no "
            f"connection. Clients need {class_of(store).advice().if_silent}."
        )


def _open_connections(recorded: Round, course: Course) -> Iterator[str]:
    """Name the stock clients whose write began before the failover, and hung for as long as the old leader did."""
    led, followed, undone = course.leader_ms, course.followed_ms, course.undone_ms
    if led is None or followed is None or undone is None or undone - followed < _STUCK_MS:
        return
    if not course.leader_was_hit or course.restarted or not course.traits.hangs:
        return
    since, until = (recorded.hit_at + ms * 1e6 for ms in (min(led, _STUCK_MS), undone))
    hung = {op.path for op in recorded.applications if op.start < since and op.end > until}
    if not (clients := sorted(kind_of(path) for path in hung if store_of(path) == course.store)):
        return
    waited = f"New connections reached {course.leader}, but the open connections of {names(clients)} waited for"
    if course.traits.removes == "node":
        yield (
            f"{waited} the lost node. Give the clients a deadline for each query, because a proxy on that node "
            "cannot close its connections."
        )
    else:
        yield (
            f"{waited} the old leader until we ended the fault. Give the clients a timeout, or let the proxy close "
            "such connections (in HAProxy: on-marked-down shutdown-sessions, then a reload, not a restart)."
        )


def _states(recorded: Round) -> Iterator[str]:
    victims = victims_of(recorded)
    for data in (event.data for event in recorded.events if event.kind == STATES and event.data["servers"]):
        alike: dict[str, list[str]] = {}
        for name, state in data["servers"].items():
            ours = (
                ", by our fault" if data["under_fault"] and name in victims and state in ("down", "no answer") else ""
            )
            alike.setdefault(state + ours, []).append(name)
        when = "at the end of the fault" if data["under_fault"] else "at the end of the round"
        yield f"The servers {when}: {'; '.join(f'{names(each)} ({state})' for state, each in alike.items())}."
        yield from (f"{line[0].upper()}{line[1:]}." for line in list(dict.fromkeys(data["obstacles"]))[:3])


def _files(recorded: Round) -> Iterator[str]:
    folder = recorded.folder
    files = [name for name in (LOST_WRITES, WALL_EVENTS) if (folder / name).exists()]
    if any((folder / "logs" / f"{name}.log").exists() for name in victims_of(recorded)):
        files.append("the servers' logs")
    if files:
        yield f"In {recorded.experiment}/{folder.name}: {', '.join(files)}."
