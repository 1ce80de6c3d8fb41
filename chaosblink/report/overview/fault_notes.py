"""Words the notes that only some faults get in the report, such as those on two leaders or on a simulated full disk.

`rounds` are always the repetitions of one experiment in which the fault took effect. Each function returns nothing if
its note does not apply to them.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import Any

from chaosblink.components.waits import LEADER_STAGE
from chaosblink.instances import MANAGED_ENDPOINT
from chaosblink.judgement.checkers.facts import format_duration
from chaosblink.judgement.checkers.finding import ns_to_ms
from chaosblink.judgement.impact.downtime import Downtime
from chaosblink.recording.verdicts import FAIL, UNKNOWN, Verdict
from chaosblink.report.diagnosis import clues
from chaosblink.report.diagnosis.likely_settings import deciding_rounds
from chaosblink.report.rounds.figures import RoundFigures
from chaosblink.report.wording import component_class, in_rounds


def quote_logs_of_missing_server(promised: list[Verdict], rounds: Sequence[RoundFigures]) -> list[str]:
    """Quote the logs of the first round whose servers were not all back in time."""
    late = [each for each in promised if each.checker == "redundancy" and each.verdict in (FAIL, UNKNOWN)]
    return clues.describe_missing_server(deciding_rounds(late[0], rounds)[0].recorded) if late and rounds else []


def describe_two_leaders(rounds: Sequence[RoundFigures], what: str, only_claimed: bool) -> str:
    """Say in how many rounds two servers led at once, and describe the longest such time."""
    by_round = [[each for each in one.overlaps if each.only_claimed == only_claimed] for one in rounds]
    longest = max((each for of_round in by_round for each in of_round), key=lambda each: each.ms, default=None)
    if longest is None:
        return ""
    which = ". The longest time:" if sum(map(len, by_round)) > 1 else ":"
    return f"{what} {in_rounds(sum(map(bool, by_round)), len(rounds))}{which} {longest}."


def describe_restarts(rounds: Sequence[RoundFigures], downtime: Downtime[RoundFigures]) -> str:
    """Say in how many rounds the leader only restarted and, if others failed over, how long each kind took."""
    restarted = sum(one.only_restarted for one in rounds)
    if not restarted:
        return ""
    sentence = f"Nothing failed over {in_rounds(restarted, len(rounds))}: the leader only restarted."
    times = [
        [each.ms for each in downtime.rounds if each.round.only_restarted is restarted_only]
        for restarted_only in (True, False)
    ]
    if not all(times):
        return sentence
    return (
        f"{sentence} A restart took up to {format_duration(max(times[0]))}, "
        f"the other rounds up to {format_duration(max(times[1]))}."
    )


def warn_of_untried_lag(settings: Any, rounds: Sequence[RoundFigures], experiments: Collection[str]) -> Iterator[str]:
    """Yield a warning if an asynchronous store lost its leader but no write, unless the run also tried lag."""
    if not rounds or any(store.lost for one in rounds for store in one.stores):
        return
    recorded, failover = rounds[0].recorded, rounds[0].failover
    own = settings.get(recorded.led_component) if isinstance(settings, dict) else None
    plain = [one.kinds_of_writes["plain"] for one in rounds if "plain" in one.kinds_of_writes]
    is_asynchronous = isinstance(own, dict) and own.get("replication") == "asynchronous"
    if not ((plain and all(each.lost == 0 for each in plain)) or (is_asynchronous and not rounds[0].only_confirmed)):
        return
    server = component_class(recorded.led_component)
    warning = (
        f"Not tried: a crash of {server.title or recorded.led_component} with lagging replicas, which can lose writes"
    )
    name = f"{recorded.led_component}-{server.leading}-lag-kill"
    if MANAGED_ENDPOINT in recorded.proof:
        yield f"{warning}. That cannot be tried through an endpoint."
    elif failover.leader_was_hit and failover.sudden and name not in experiments and not _is_brief_freeze(rounds[0]):
        yield f"{warning} (`{name}`)."


def describe_brief_freeze(rounds: Sequence[RoundFigures]) -> Iterator[str]:
    """Yield how long the leader stalled, and what that says about the timeouts of its failover."""
    stalls = [(one, ended) for one in rounds if _is_brief_freeze(one) and (ended := one.recorded.reverted_at)]
    if not stalls:
        return
    longest = format_duration(max(ns_to_ms(ended - one.recorded.fault_at) for one, ended in stalls))
    names = dict.fromkeys(
        name for wait in rounds[0].failover.waits if wait.stage == LEADER_STAGE for name in wait.settings
    )
    timeout = f"timeout ({', '.join(names)})" if names else "timeout"
    if any(one.failover.leader and not one.failover.restarted for one in rounds):
        lesson = f", and was replaced when its {timeout} ran out."
    else:
        lesson = f", and was not replaced: its {timeout} did not run out."
    yield f"The leader stood still for up to {longest}{lesson}"


def describe_disk_fault(rounds: Sequence[RoundFigures]) -> Iterator[str]:
    """Yield what an undo did to a server, and how a real full disk differs from ours."""
    notes = [
        note
        for one in rounds
        for event in one.recorded.fault_events("reverted")
        for note in event.data.get("notes", ())
    ]
    hit = [victim for one in rounds for victim in one.recorded.proof.get("victims", ()) if "differs" in victim]
    differences = (f"The full disk was simulated. {victim['differs']}" for victim in hit)
    yield from dict.fromkeys([*(f"{note}." for note in notes), *differences])


def _is_brief_freeze(one: RoundFigures) -> bool:
    """Return whether the round froze the leader only briefly, which should cause no failover."""
    return one.recorded.experiment.endswith("-blip") and one.failover.traits.freezes and one.failover.leader_was_hit
