"""Words what a round has recorded about the cause of a broken promise. It quotes the servers, and guesses nothing.

A round (`recorded`) is one injection of a fault, at `fault_at` (ns), and victims are the servers that it hit. Its
`Failover` has moments in ms after the fault. A promise is an assertion about the experiment.

A round has snapshots of all servers' states, taken at the end of the fault and at the end of the round.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from chaosblink.history import SERVER_STATES_EVENT, WallClock
from chaosblink.judgement.checkers.facts import join_names
from chaosblink.judgement.checkers.maintenance import maintenance_data
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.windows import MIN_WINDOW_NS
from chaosblink.judgement.impact.stages import victims_of
from chaosblink.recording.files import LOST_WRITES, WALL_EVENTS
from chaosblink.report.rounds.hung_clients import advice_for_hung_clients
from chaosblink.report.rounds.losses import Loss, losses_of
from chaosblink.report.rounds.recovery import Failover, stores_with_victims
from chaosblink.report.rounds.turnover import FailedLogins, failed_logins

_MAX_OBSTACLES = 3
"""The most obstacles to a recovery that are quoted."""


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
    normal_again_ms: float = math.inf
    """From then on, every client was served and every server was back for good."""
    dead: list[str] = field(default_factory=list)
    """The servers that no longer ran at the last look, although the fault had not hit them."""


def evidence_of_round(recorded: Round, failover: Failover) -> Evidence:
    """Return the evidence of a round; none if its fault was not recorded."""
    if recorded.t0 is None:
        return Evidence()
    lost = losses_of(recorded)
    errors = _server_errors(recorded)
    remedies = advice_for_hung_clients(recorded, failover)
    sentences = [
        *_describe_times_of_day(recorded, failover),
        *(loss.sentence for loss in lost),
        *_commonest_error(errors),
        *remedies,
        *_describe_server_states(recorded),
        *_point_to_files(recorded),
    ]
    snapshots = (event.data for event in recorded.events_of(SERVER_STATES_EVENT))
    obstacles = (line for snapshot in snapshots for line in snapshot.get("obstacles", ()))
    return Evidence(
        sentences=sentences,
        losses=lost,
        components=sorted({recorded.component, *stores_with_victims(recorded).values()}),
        errors=errors,
        obstacles=list(dict.fromkeys(obstacles))[:_MAX_OBSTACLES],
        remedies=remedies,
        logins=failed_logins(recorded),
        normal_again_ms=_normal_again_ms(recorded),
        dead=_dead_bystanders(recorded),
    )


def _server_errors(recorded: Round) -> list[tuple[float, str]]:
    """Return the error messages that our clients got after the fault, each with its ms."""
    operations = (*recorded.operations, *recorded.patient)  # the timed clients, and the writers that are not timed
    with_message = (op for op in operations if op.said and op.end > recorded.fault_at)
    return [((op.end - recorded.fault_at) / 1e6, op.said) for op in with_message]


def _normal_again_ms(recorded: Round) -> float:
    """Return from when on service was normal, in ms after the fault; infinity if it never was.

    That is MIN_WINDOW_NS after the last disturbance: a missing server, a failed operation, or a change of role.
    """
    redundant_ms = recorded.settings.get("redundant_ms")  # when every server was back
    if not (recorded.settings.get("normal_again") and isinstance(redundant_ms, int | float) and recorded.reverted_at):
        return math.inf
    all_back_by = max(recorded.reverted_at, recorded.fault_at + redundant_ms * 1e6)
    failures = (op.end for client in recorded.clients.values() for op in client.operations if op.outcome != "ok")
    last_disturbance = max([all_back_by, *failures, *_role_changes(recorded)])
    return (last_disturbance + MIN_WINDOW_NS - recorded.fault_at) / 1e6


def _role_changes(recorded: Round) -> Iterator[int]:
    """Yield the moments (ns) at which a server reported another role than before."""
    last: dict[object, object] = {}
    for event in recorded.events_of("role"):
        server, role = event.data.get("instance"), event.data.get("role")
        if last.get(server) != role:
            yield event.at
        last[server] = role


def _state_snapshots(recorded: Round) -> list[dict[str, Any]]:
    """Return the snapshots of the servers' states that are not empty."""
    return [event.data for event in recorded.events_of(SERVER_STATES_EVENT) if event.data["servers"]]


def _dead_bystanders(recorded: Round) -> list[str]:
    """Return the servers that are down in the last snapshot, although the fault did not hit them."""
    if not (snapshots := _state_snapshots(recorded)):
        return []
    states = snapshots[-1]["servers"]
    return [name for name, state in states.items() if state == "down" and name not in victims_of(recorded)]


def _describe_times_of_day(recorded: Round, failover: Failover) -> Iterator[str]:
    """Yield a sentence with the main moments as times of day, so that the user can find them in logs."""
    if not (clock := WallClock.of_round(recorded.settings)):
        return
    is_maintenance = maintenance_data(recorded)  # the user's own command ran in place of a fault
    beginning = "The maintenance began" if is_maintenance else f"The fault hit {join_names(victims_of(recorded))}"
    later_ms = {f"{failover.leader} led": failover.leader_ms, "we ended the fault": failover.undone_ms}
    later = sorted((recorded.fault_at + int(ms * 1e6), what) for what, ms in later_ms.items() if ms is not None)
    clauses = [f"{beginning} at {clock.utc_time(recorded.fault_at):%H:%M:%S} UTC"]
    clauses += [f"{what} at {clock.utc_time(at):%H:%M:%S}" for at, what in later]
    yield "; ".join(clauses) + "."


def _commonest_error(errors: list[tuple[float, str]]) -> Iterator[str]:
    for error, count in Counter(error for _, error in errors).most_common(1):
        yield f'The servers\' most frequent error ({count:,} x) was "{error}".'


def _describe_server_states(recorded: Round) -> Iterator[str]:
    """Yield a sentence for each snapshot of the servers, followed by what they said hindered their recovery."""
    victims = victims_of(recorded)
    for snapshot in _state_snapshots(recorded):
        servers_by_state: dict[str, list[str]] = {}
        for name, state in snapshot["servers"].items():
            is_our_doing = snapshot["under_fault"] and name in victims and state in ("down", "no answer")
            label = f"{state}, by our fault" if is_our_doing else state
            servers_by_state.setdefault(label, []).append(name)
        when = "at the end of the fault" if snapshot["under_fault"] else "at the end of the round"
        groups = "; ".join(f"{join_names(servers)} ({state})" for state, servers in servers_by_state.items())
        yield f"The servers {when}: {groups}."
        for obstacle in list(dict.fromkeys(snapshot["obstacles"]))[:_MAX_OBSTACLES]:
            yield f"{obstacle[0].upper()}{obstacle[1:]}."


def _point_to_files(recorded: Round) -> Iterator[str]:
    """Yield a sentence that points to the round's files with more evidence."""
    folder = recorded.folder
    files = [name for name in (LOST_WRITES, WALL_EVENTS) if (folder / name).exists()]
    if any((folder / "logs" / f"{name}.log").exists() for name in victims_of(recorded)):
        files.append("the servers' logs")
    if files:
        yield f"In {recorded.experiment}/{folder.name}: {', '.join(files)}."
