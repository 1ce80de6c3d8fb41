"""Builds one fault's row of the summary: its cells, its broken promises, and the sentences that explain them.

The figures come from `judgement.impact`, and `report.cells` words them. The row is stored in summary.json.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from chaosblink.judgement.checkers import get_checker
from chaosblink.judgement.impact.fault import Impact
from chaosblink.recording.recorded_run import Run
from chaosblink.recording.verdicts import NOT_RUN, OWN_TESTS_LABEL, PASS, UNKNOWN, Verdict, worst_judgement
from chaosblink.report import served, stated_load
from chaosblink.report.cells import Cell
from chaosblink.report.cells.applications import ApplicationRow, application_row
from chaosblink.report.cells.data import data_cell
from chaosblink.report.cells.logins import logins_cell
from chaosblink.report.cells.writes import writes_cell
from chaosblink.report.diagnosis import clues
from chaosblink.report.diagnosis.broken import UnkeptPromise, unkept_promises, with_single_point_first
from chaosblink.report.diagnosis.causes import diagnose
from chaosblink.report.diagnosis.diagnosis import Diagnosis
from chaosblink.report.diagnosis.explanation import explain_outage
from chaosblink.report.diagnosis.likely_settings import advice_on_settings, worst_round_evidence
from chaosblink.report.diagnosis.outage_stages import OutageStage
from chaosblink.report.overview.fault_notes import (
    describe_brief_freeze,
    describe_disk_fault,
    describe_restarts,
    describe_two_leaders,
    quote_logs_of_missing_server,
    warn_of_untried_lag,
)
from chaosblink.report.rounds import staged
from chaosblink.report.rounds.figures import ExperimentFigures, RoundFigures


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
    broken: list[UnkeptPromise]
    stages: list[str] = field(default_factory=list)
    """At which stages of the failover the rounds hit."""
    caveat: str = ""
    """Says so if nothing failed over, because the leader only restarted."""
    two_leaders: str = ""
    """The longest time with two leaders at once, as a sentence."""
    claimed: str = ""
    """The same for an old leader that only said that it leads."""
    service: served.FiguresByClient = field(default_factory=dict)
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


def build_fault_row(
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
    explanation, spent = explain_outage(downtime)
    about_data = [each.promise for each in promised if get_checker(each.checker).is_about_loss]
    quoted = clues.describe_unexplained_time(downtime.worst.round, spent) if downtime.worst else []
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
        broken=with_single_point_first(unkept_promises(own, about_data), promised),
        stages=staged.describe_triggers([one.triggers for one in hit]),
        caveat=next((one.maintenance.summary for one in hit if one.maintenance), "")
        or describe_restarts(hit, downtime),
        two_leaders=describe_two_leaders(hit, "Two leaders at once", only_claimed=False),
        claimed=describe_two_leaders(hit, "The old leader still claimed to lead", only_claimed=True),
        service=served.combine_rounds([one.served for one in hit]),
        explanation=explanation,
        spent=spent,
        evidence=worst_round_evidence(promised, hit),
        likely_settings=[
            *map(str, advice_on_settings(settings, promised, hit)),
            *describe_brief_freeze(hit),
            *describe_disk_fault(hit),
        ],
        applications=[
            application_row(each, stated_load.offered_rate_text(each.path, recorded)) for each in impact.applications
        ],
        clues=quoted + quote_logs_of_missing_server(promised, hit),
        load=stated_load.describe_store_writes([one.recorded for one in hit]),
        diagnoses=diagnose(settings, promised, hit),
        untried=[*warn_of_untried_lag(settings, hit, ran)],
    )


def broke_data_promise(fault: FaultRow) -> bool:
    """Return whether the fault broke a promise about data."""
    return any(each.lost_data for each in fault.broken)
