"""Says how far a fault's result reaches: "none lost" needs a test with lag, and a short timeout has a price."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import Any

from chaosblink.components.waits import LEADER
from chaosblink.instances import ENDPOINT
from chaosblink.judgement.checkers.finding import milliseconds
from chaosblink.report.answers import seconds
from chaosblink.report.figures import RoundFigures
from chaosblink.report.verdict_view import class_of


def about_lag(settings: Any, rounds: Sequence[RoundFigures], experiments: Collection[str]) -> Iterator[str]:
    """Yield a warning if an asynchronous store lost its leader but no write, unless the run also tried lag."""
    if not rounds or any(store.lost for one in rounds for store in one.stores):
        return
    recorded, course = rounds[0].recorded, rounds[0].course
    own = settings.get(recorded.led) if isinstance(settings, dict) else None
    plain = [one.kinds_of_writes["plain"] for one in rounds if "plain" in one.kinds_of_writes]
    if plain and all(each.lost == 0 for each in plain):
        warning = 'For plain writes, "none lost" holds only without lag'
    elif isinstance(own, dict) and own.get("replication") == "asynchronous" and not rounds[0].only_confirmed:
        warning = 'Replication is asynchronous, so "none lost" holds only without lag'
    else:
        return
    name = f"{recorded.led}-{class_of(recorded.led).leading}-lag-kill"
    if ENDPOINT in recorded.proof:
        yield f"{warning}, which cannot be tried through an endpoint."
    elif course.leader_was_hit and course.sudden and name not in experiments and not _is_blip(rounds[0]):
        yield f"{warning}. To see what a crash can lose, run {name}."


def about_blip(rounds: Sequence[RoundFigures]) -> Iterator[str]:
    """Yield how long the leader stalled, and what that says about the timeouts of its failover."""
    stalls = [(one, ended) for one in rounds if _is_blip(one) and (ended := one.recorded.reverted)]
    if not stalls:
        return
    longest = seconds(max(milliseconds(ended - one.recorded.hit_at) for one, ended in stalls))
    names = dict.fromkeys(name for wait in rounds[0].course.waits if wait.stage == LEADER for name in wait.settings)
    timeout = f"timeout ({', '.join(names)})" if names else "timeout"
    if any(one.course.leader and not one.course.restarted for one in rounds):
        lesson = f" and was replaced. A longer {timeout} avoids that, but prolongs a real outage."
    else:
        lesson = f". A {timeout} below that would turn such a stall into a failover."
    yield f"The leader stood still for up to {longest}{lesson}"


def about_disk(rounds: Sequence[RoundFigures]) -> Iterator[str]:
    """Yield what an undo did to a server, and how a real full disk differs from ours."""
    said = [note for one in rounds for event in one.recorded.faults("reverted") for note in event.data.get("notes", ())]
    hit = [victim for one in rounds for victim in one.recorded.proof.get("victims", ()) if "differs" in victim]
    differences = (f"The full disk was simulated. {victim['differs']}" for victim in hit)
    yield from dict.fromkeys([*(f"{note}." for note in said), *differences])


def _is_blip(one: RoundFigures) -> bool:
    return one.recorded.experiment.endswith("-blip") and one.course.fault == "pause" and one.course.leader_was_hit
