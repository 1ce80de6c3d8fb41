"""Checks that users were served while a server was away. If they were not, it is a single point of failure.

The experiment takes its victims away for a planned time, and then undoes that fault. Only the service at the end of
that time counts, so a failover may take as long as it needs.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from chaosblink.history import STILL_AWAY
from chaosblink.judgement.checkers import proof, service, unaided
from chaosblink.judgement.checkers.coverage import too_thin
from chaosblink.judgement.checkers.facts import Fact, names
from chaosblink.judgement.checkers.finding import Finding, Kind, checks, unknown
from chaosblink.judgement.checkers.rounds import T0, Round
from chaosblink.judgement.checkers.windows import FEWEST
from chaosblink.recording.clients import Client
from chaosblink.recording.files import APPLICATIONS, HISTORY, HOLD, TIMELINE


@checks(HISTORY, APPLICATIONS, TIMELINE, HOLD, T0, kind=Kind.SERVICE)
def served_without(recorded: Round, bound: float, accepted: bool = False) -> Finding:
    """Check that at most `bound` clients had no service, or kept failing, when the fault was undone.

    With `accepted`, any number of them passes. The finding has a figure only if the round shows the effect of losing
    the victims. A figure of 0 means that they are not a single point of failure.
    """
    if why := next(_gaps(recorded), ""):
        return unknown(why)
    assert recorded.undone_at is not None
    found = unaided.recovers_unaided(recorded, 0)
    clients = [service.until(each, recorded.undone_at) for each in recorded.clients.values()]
    if found.verdict != "fail" and (failing := list(filter(None, map(_failing, clients)))):
        found = Finding("fail", len(failing), f"at the end of the fault, {names([*map(str, failing)])}", facts=failing)
    if found.measured:
        return replace(found, verdict="pass") if accepted or found.measured <= bound else found
    if doubts := [why for each in clients if (why := _doubt(recorded, each))]:
        return unknown(f"at the end of the fault, {names(doubts)}")
    return found


def _gaps(recorded: Round) -> Iterator[str]:
    """Yield each reason why the round proves nothing, such as victims that returned early or bad service beforehand."""
    if (hit := proof.check(recorded, 0)).verdict != "pass":
        yield hit.why
    end = next((event.data for event in recorded.events if event.kind == STILL_AWAY), None)
    if end is None or recorded.undone_at is None or recorded.undone_at - recorded.hit_at < end["planned_s"] * 1e9:
        yield "the fault did not last as long as planned"
    elif back := [name for name in recorded.settings["victims"] if name not in end["victims"]]:
        yield f"{names(back)} returned before we undid the fault"
    if (gone := proof.residue(recorded, 0)).verdict != "pass":  # it also finds a victim that was restarted
        yield gone.why
    if not recorded.clients:
        yield "no client was recorded"
    for client in recorded.clients.values():
        if why := service.failing(service.until(client, service.fault_begun(recorded))):
            yield f"before the fault, {why}"


def _failing(client: Client) -> Fact | None:
    """Return why a client still fails now and then, as it does if a load balancer keeps trying a dead server."""
    return service.failing(client) if any(op.outcome != "ok" for op in client.operations[-FEWEST:]) else None


def _doubt(recorded: Round, client: Client) -> str:
    return str(service.failing(client) or too_thin(recorded, client.path, recorded.hit_at))
