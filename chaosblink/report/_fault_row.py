"""Builds one fault's row of the summary: what users noticed, what was broken, and what explains it."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field

from chaosblink.judgement.recorded_run import Run
from chaosblink.report import _clues, _stated_load, _untried, served, staged
from chaosblink.report._broken import Broken, _broken, _with_one_cause
from chaosblink.report._diagnosis import Diagnosis, diagnose
from chaosblink.report.answers import (
    NOT_MEASURED,
    Answer,
    Application,
    _counts_losses,
    applications,
    data,
    logins,
    seconds,
    writes,
)
from chaosblink.report.downtime import Downtime, Judged, downtimes
from chaosblink.report.explanation import Spent, explained
from chaosblink.report.figures import ExperimentFigures, RoundFigures
from chaosblink.report.likely_settings import _named, advice_for, evidence_of
from chaosblink.report.verdict_view import (
    FAIL,
    NOT_RUN,
    ORDER,
    PASS,
    UNKNOWN,
    Row,
    word_of,
)


@dataclass(frozen=True, slots=True)
class Fault:
    """One row of the first page: what happened, and what users noticed of it."""

    experiment: str
    title: str
    verdict: str
    kept: int
    promises: int
    rounds: int
    writes: Answer
    logins: Answer
    data: Answer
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
    spent: list[Spent] = field(default_factory=list)
    """The stages of that sentence."""
    evidence: str = ""
    """What the worst round recorded about the cause, if a promise was not kept."""
    likely_settings: list[str] = field(default_factory=list)
    """A sentence for each setting that this evidence points to."""
    applications: list[Application] = field(default_factory=list)
    clues: list[str] = field(default_factory=list)
    """What the servers answered and logged while an outage was unexplained, or a server was missing."""
    load: str = ""
    """How often our probers wrote to the store, as a sentence."""
    diagnoses: list[Diagnosis] = field(default_factory=list)
    """What happened, why, and what to do, for the broken promises about data, service and redundancy."""


def _fault(run: Run, experiment: ExperimentFigures, verdicts: list[Row], promised: list[Judged]) -> Fault:
    mine = [verdict for verdict in verdicts if verdict.get("experiment") == experiment.name]
    words = [word_of(verdict) for verdict in mine]
    hit = [one for one in experiment.rounds if one.recorded.t0 is not None]
    downtime = downtimes(promised, experiment.rounds)[0]
    explanation, spent = explained(downtime)
    about_data = [promise.id for _, promise in promised if _counts_losses(promise.checker)]
    clues = _clues.of_outage(downtime.worst.round, spent) if downtime.worst else []
    return Fault(
        experiment=experiment.name,
        title=experiment.title,
        verdict=min(words, key=ORDER.index, default=UNKNOWN),
        kept=words.count(PASS),
        promises=len(words) - words.count(NOT_RUN),
        rounds=len(hit),
        writes=writes(promised, experiment.rounds),
        logins=logins(promised, experiment.rounds),
        data=data(promised, experiment.rounds),
        broken=_with_one_cause(_broken(mine, about_data), promised),
        stages=staged.sentences([one.hits for one in hit]),
        caveat=next((one.maintenance.summary for one in hit if one.maintenance), "") or _restarts(hit, downtime),
        two_leaders=_overlaps(hit, "Two leaders at once", only_claimed=False),
        claimed=_overlaps(hit, "The old leader still claimed to lead", only_claimed=True),
        service=served.over_rounds([one.served for one in hit]),
        explanation=explanation,
        spent=spent,
        evidence=evidence_of(promised, hit),
        likely_settings=[
            *advice_for(run.facts.get("settings"), promised, hit),
            *_untried.about_lag(
                run.facts.get("settings"),
                hit,
                {str(row.get("experiment")) for row in verdicts if word_of(row) != NOT_RUN},
            ),
            *_untried.about_blip(hit),
            *_untried.about_disk(hit),
        ],
        applications=applications(promised, experiment.rounds),
        clues=clues + _about_missing_server(promised, hit),
        load=_stated_load.of_store([one.recorded for one in hit]),
        diagnoses=diagnose(run.facts.get("settings"), promised, hit),
    )


def _undiagnosed(fault: Fault) -> list[Broken]:
    """Return the promises that were not kept, and that no diagnosis stands for."""
    return [each for each in fault.broken if not any(each.promise in one.promises for one in fault.diagnoses)]


def _warnings(fault: Fault) -> list[str]:
    """Return the sentences about settings that no diagnosis has."""
    causes = tuple(cause for one in fault.diagnoses for cause in one.causes)
    return [each for each in fault.likely_settings if not each.startswith(causes)]


def _lost_data(fault: Fault) -> bool:
    return any(each.lost_data for each in fault.broken)


def _questions(faults: Sequence[Fault]) -> list[str]:
    """Return which of `writes`, `logins` and `data` get a column: those that were measured or promised."""
    own = [each for fault in faults for each in fault.applications]
    answers = {
        "writes": [fault.writes for fault in faults] + [each.service for each in own],
        "logins": [fault.logins for fault in faults],
        "data": [fault.data for fault in faults] + [each.data for each in own],
    }
    empty = (NOT_MEASURED, NOT_RUN)
    return [name for name, found in answers.items() if any((each.measured, each.verdict) != empty for each in found)]


def _about_missing_server(promised: list[Judged], rounds: Sequence[RoundFigures]) -> list[str]:
    """Quote the logs of the first round whose servers were not all back in time."""
    late = [row for row, promise in promised if promise.checker == "redundancy" and word_of(row) in (FAIL, UNKNOWN)]
    return _clues.of_missing_server(_named(late[0], rounds)[0].recorded) if late and rounds else []


def _overlaps(rounds: Sequence[RoundFigures], what: str, only_claimed: bool) -> str:
    """Say in how many rounds two servers led at once, and describe the longest such time."""
    found = [[each for each in one.overlaps if each.only_claimed == only_claimed] for one in rounds]
    longest = max((each for mine in found for each in mine), key=lambda each: each.ms, default=None)
    if longest is None:
        return ""
    which = ". The longest time:" if sum(map(len, found)) > 1 else ":"
    return f"{what} {staged.in_rounds(sum(map(bool, found)), len(rounds))}{which} {longest}."


def _restarts(rounds: Sequence[RoundFigures], downtime: Downtime) -> str:
    """Say in how many rounds the leader only restarted and, if others failed over, how long each kind took."""
    restarted = sum(one.only_restarted for one in rounds)
    if not restarted:
        return ""
    said = f"Nothing failed over {staged.in_rounds(restarted, len(rounds))}: the leader only restarted."
    times = [[each.ms for each in downtime.rounds if each.round.only_restarted is kind] for kind in (True, False)]
    if not all(times):
        return said
    return f"{said} A restart took up to {seconds(max(times[0]))}, the other rounds up to {seconds(max(times[1]))}."
