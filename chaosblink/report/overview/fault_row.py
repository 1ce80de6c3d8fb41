"""Builds one fault's row of the summary: its cells, its broken promises, and the sentences that explain them.

The figures come from `judgement.impact`, and `report.cells` words them. The row is stored in summary.json.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

from chaosblink.components.waits import LEADER_STAGE
from chaosblink.instances import MANAGED_ENDPOINT
from chaosblink.judgement.checkers import get_checker
from chaosblink.judgement.checkers.facts import format_duration
from chaosblink.judgement.checkers.finding import ns_to_ms
from chaosblink.judgement.impact.downtime import Downtime
from chaosblink.judgement.impact.fault import Impact
from chaosblink.recording.recorded_run import Run
from chaosblink.recording.verdicts import FAIL, NOT_RUN, OWN_TESTS_LABEL, PASS, UNKNOWN, Verdict, worst_judgement
from chaosblink.report import served, stated_load
from chaosblink.report.cells import ApplicationRow, Cell, application_row, data_cell, logins_cell, writes_cell
from chaosblink.report.diagnosis import clues
from chaosblink.report.diagnosis.broken import Broken, not_kept, with_one_cause
from chaosblink.report.diagnosis.causes import Diagnosis, diagnose
from chaosblink.report.diagnosis.explanation import OutageStage, explained
from chaosblink.report.diagnosis.likely_settings import advice_for, deciding_rounds, evidence_of
from chaosblink.report.rounds import staged
from chaosblink.report.rounds.figures import ExperimentFigures, RoundFigures
from chaosblink.report.wording import class_of, in_rounds


@dataclass(frozen=True, slots=True)
class FaultRow:
    """One row of the first page: what happened, and what users noticed of it."""

    experiment: str
    title: str
    verdict: str
    kept: int
    promises: int
    """As in the headline, tests are not among them."""
    rounds: int
    writes: Cell
    logins: Cell
    data: Cell
    broken: list[Broken]
    stages: list[str] = field(default_factory=list)
    """At which stages of the failover the rounds hit."""
    caveat: str = ""
    """Says so if nothing failed over, because the leader only restarted."""
    two_leaders: str = ""
    """The longest time with two leaders at once, as a sentence."""
    claimed: str = ""
    """The same for an old leader that only said that it leads."""
    service: served.Service = field(default_factory=dict)
    """Logins before, during and after the fault."""
    explanation: str = ""
    """Where the seconds of the worst round went; the names of settings are in backticks."""
    spent: list[OutageStage] = field(default_factory=list)
    """The stages of that sentence."""
    evidence: str = ""
    """What the worst round recorded about the cause, if a promise was not kept."""
    likely_settings: list[str] = field(default_factory=list)
    """A sentence for each setting that this evidence points to."""
    applications: list[ApplicationRow] = field(default_factory=list)
    clues: list[str] = field(default_factory=list)
    """What the servers answered and logged while an outage was unexplained, or a server was missing."""
    load: str = ""
    """How often our probers wrote to the store, as a sentence."""
    diagnoses: list[Diagnosis] = field(default_factory=list)
    """What happened, why, and what to do, for the broken promises about data, service and redundancy."""
    untried: list[str] = field(default_factory=list)
    """What a harsher form of this fault could do, if the run did not try that."""


def fault_row(
    run: Run,
    experiment: ExperimentFigures,
    verdicts: list[Verdict],
    promised: list[Verdict],
    impact: Impact[RoundFigures],
) -> FaultRow:
    """Word an experiment's impact. `verdicts` are those of the whole run, and `promised` those on its own promises."""
    own = [verdict for verdict in verdicts if verdict.experiment == experiment.name]
    words = [verdict.verdict for verdict in own if verdict.component != OWN_TESTS_LABEL]
    hit = [one for one in experiment.rounds if one.recorded.t0 is not None]
    downtime, recorded = impact.to_explain, [one.recorded for one in experiment.rounds]
    explanation, spent = explained(downtime)
    about_data = [each.promise for each in promised if get_checker(each.checker).is_about_loss]
    quoted = clues.of_outage(downtime.worst.round, spent) if downtime.worst else []
    settings, ran = run.facts.get("settings"), {row.experiment for row in verdicts if row.verdict != NOT_RUN}
    return FaultRow(
        experiment=experiment.name,
        title=experiment.title,
        verdict=worst_judgement(*(each.verdict for each in own)) if own else UNKNOWN,
        kept=words.count(PASS),
        promises=len(words) - words.count(NOT_RUN),
        rounds=len(hit),
        writes=writes_cell(impact.writes),
        logins=logins_cell(impact.logins),
        data=data_cell(impact.data),
        broken=with_one_cause(not_kept(own, about_data), promised),
        stages=staged.sentences([one.hits for one in hit]),
        caveat=next((one.maintenance.summary for one in hit if one.maintenance), "") or _restarts(hit, downtime),
        two_leaders=_overlaps(hit, "Two leaders at once", only_claimed=False),
        claimed=_overlaps(hit, "The old leader still claimed to lead", only_claimed=True),
        service=served.over_rounds([one.served for one in hit]),
        explanation=explanation,
        spent=spent,
        evidence=evidence_of(promised, hit),
        likely_settings=[*map(str, advice_for(settings, promised, hit)), *about_blip(hit), *about_disk(hit)],
        applications=[application_row(each, stated_load.rate(each.path, recorded)) for each in impact.applications],
        clues=quoted + _about_missing_server(promised, hit),
        load=stated_load.of_store([one.recorded for one in hit]),
        diagnoses=diagnose(settings, promised, hit),
        untried=[*about_lag(settings, hit, ran)],
    )


def lost_data(fault: FaultRow) -> bool:
    """Return whether the fault broke a promise about data."""
    return any(each.lost_data for each in fault.broken)


def _about_missing_server(promised: list[Verdict], rounds: Sequence[RoundFigures]) -> list[str]:
    """Quote the logs of the first round whose servers were not all back in time."""
    late = [each for each in promised if each.checker == "redundancy" and each.verdict in (FAIL, UNKNOWN)]
    return clues.of_missing_server(deciding_rounds(late[0], rounds)[0].recorded) if late and rounds else []


def _overlaps(rounds: Sequence[RoundFigures], what: str, only_claimed: bool) -> str:
    """Say in how many rounds two servers led at once, and describe the longest such time."""
    by_round = [[each for each in one.overlaps if each.only_claimed == only_claimed] for one in rounds]
    longest = max((each for of_round in by_round for each in of_round), key=lambda each: each.ms, default=None)
    if longest is None:
        return ""
    which = ". The longest time:" if sum(map(len, by_round)) > 1 else ":"
    return f"{what} {in_rounds(sum(map(bool, by_round)), len(rounds))}{which} {longest}."


def _restarts(rounds: Sequence[RoundFigures], downtime: Downtime[RoundFigures]) -> str:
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


def about_lag(settings: Any, rounds: Sequence[RoundFigures], experiments: Collection[str]) -> Iterator[str]:
    """Yield a warning if an asynchronous store lost its leader but no write, unless the run also tried lag."""
    if not rounds or any(store.lost for one in rounds for store in one.stores):
        return
    recorded, course = rounds[0].recorded, rounds[0].course
    own = settings.get(recorded.led_component) if isinstance(settings, dict) else None
    plain = [one.kinds_of_writes["plain"] for one in rounds if "plain" in one.kinds_of_writes]
    is_asynchronous = isinstance(own, dict) and own.get("replication") == "asynchronous"
    if not ((plain and all(each.lost == 0 for each in plain)) or (is_asynchronous and not rounds[0].only_confirmed)):
        return
    server = class_of(recorded.led_component)
    warning = (
        f"Not tried: a crash of {server.title or recorded.led_component} with lagging replicas, which can lose writes"
    )
    name = f"{recorded.led_component}-{server.leading}-lag-kill"
    if MANAGED_ENDPOINT in recorded.proof:
        yield f"{warning}. That cannot be tried through an endpoint."
    elif course.leader_was_hit and course.sudden and name not in experiments and not _is_blip(rounds[0]):
        yield f"{warning} (`{name}`)."


def about_blip(rounds: Sequence[RoundFigures]) -> Iterator[str]:
    """Yield how long the leader stalled, and what that says about the timeouts of its failover."""
    stalls = [(one, ended) for one in rounds if _is_blip(one) and (ended := one.recorded.reverted_at)]
    if not stalls:
        return
    longest = format_duration(max(ns_to_ms(ended - one.recorded.fault_at) for one, ended in stalls))
    names = dict.fromkeys(
        name for wait in rounds[0].course.waits if wait.stage == LEADER_STAGE for name in wait.settings
    )
    timeout = f"timeout ({', '.join(names)})" if names else "timeout"
    if any(one.course.leader and not one.course.restarted for one in rounds):
        lesson = f", and was replaced when its {timeout} ran out."
    else:
        lesson = f", and was not replaced: its {timeout} did not run out."
    yield f"The leader stood still for up to {longest}{lesson}"


def about_disk(rounds: Sequence[RoundFigures]) -> Iterator[str]:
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


def _is_blip(one: RoundFigures) -> bool:
    """Return whether the round froze the leader only briefly, which should cause no failover."""
    return one.recorded.experiment.endswith("-blip") and one.course.traits.freezes and one.course.leader_was_hit
