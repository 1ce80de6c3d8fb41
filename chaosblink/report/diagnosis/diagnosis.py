"""Diagnoses a fault's broken promises: the harm, its rows of `causes.CAUSES`, and what the worst round showed.

Promises that break together share one diagnosis, on one of the topics in `harms`.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from math import inf
from typing import Any

from chaosblink.history import LOCUST_PATH, store_of
from chaosblink.judgement.checkers.coverage import LOGIN_PATH
from chaosblink.judgement.checkers.facts import MAX_NAMES, ErrorGroup, What, format_duration
from chaosblink.recording.files import LOST_WRITES, WALL_EVENTS
from chaosblink.recording.verdicts import FAIL, NOT_KEPT, Verdict, worst_judgement
from chaosblink.report.diagnosis import clues
from chaosblink.report.diagnosis.causes import Case, advice_on_settings, deciding_rounds, losses_under, rows_for
from chaosblink.report.diagnosis.explanation import describe_stages, explain_outage
from chaosblink.report.diagnosis.harms import DATA, LEADER, READS, REDUNDANCY, SERVICE, describe_harm
from chaosblink.report.rounds.figures import RoundFigures
from chaosblink.report.wording import application_name, component_class, component_of_store

_FACTS_TOLD_ELSEWHERE = (
    *(What.UNAVAILABLE, What.INTERRUPTED, What.NOT_BACK, What.DOWN_AT_UNDO, What.NO_FAILOVER, What.BACK_AFTER_END),
    *(What.BACK, What.UNUSED_LIBRARY, What.NO_EXCUSE, What.REDUNDANT_LATE, What.LOST, What.FIXED_WAIT),
)


@dataclass(frozen=True, slots=True)
class Diagnosis:
    """One finding in sentences. summary.json stores these fields."""

    headline: str = ""
    happened: list[str] = field(default_factory=list)
    causes: list[str] = field(default_factory=list)
    logged: str = ""
    fixes: list[str] = field(default_factory=list)
    next_step: str = ""
    alternative: str = ""
    """How to accept the behaviour instead."""
    also: list[str] = field(default_factory=list)
    evidence: str = ""
    """A path in the run's folder."""
    promises: list[str] = field(default_factory=list)
    """The ids of all that it stands for, the most urgent first."""
    names_two_leaders: bool = False
    likely_settings: list[str] = field(default_factory=list)
    """The products' advice that `causes` and `fixes` already contain."""
    cures_loss: bool = False

    def lines(self) -> list[tuple[str, str]]:
        happened = " ".join(self.happened)
        cure = [("Fix", " ".join(self.fixes)), ("Next", "" if self.fixes else self.next_step), ("Or", self.alternative)]
        if self.causes:
            lines = [("Why", " ".join(self.causes)), *cure, ("Seen", happened), ("Log", self.logged)]
        else:
            lines = [("", happened), ("Log", self.logged), *cure]
        lines.append(("Also broken", "; ".join(self.also)))
        return [(label, text) for label, text in lines if text]


def diagnose(settings: Any, verdicts: Sequence[Verdict], rounds: Sequence[RoundFigures]) -> list[Diagnosis]:
    diagnoses = []
    undiagnosed = [verdict for verdict in verdicts if verdict.verdict == FAIL and rounds]
    for topic in (DATA, SERVICE, LEADER, REDUNDANCY):
        broken = [verdict for checker in topic for verdict in undiagnosed if verdict.checker == checker]
        if not broken:
            continue
        case = Case(broken[0], _worst_round(broken[0], rounds), verdicts, advice_on_settings(settings, broken, rounds))
        headline, *also = dict.fromkeys(describe_harm(verdict, rounds) for verdict in broken)
        two_leaders = topic is DATA and case.split_brain is not None
        if two_leaders and (consequences := [each for each in undiagnosed if each.checker in LEADER]):
            also.append("two servers led at once")
            broken += consequences
        undiagnosed = [verdict for verdict in undiagnosed if verdict not in broken]

        rows = list(rows_for(case))
        which_round = [f"From round {case.figures.recorded.number}:"] if len(rounds) > 1 else []
        diagnosis = Diagnosis(
            headline=headline,
            happened=which_round + _happened(case),
            causes=[row.why for row in rows if row.why],
            logged=_logged(case),
            fixes=[row.fix for row in rows if row.fix],
            next_step=next((row.look for row in rows if row.look), ""),
            alternative=_higher_limit(case),
            also=also,
            evidence=_evidence_path(case),
            promises=[verdict.promise for verdict in broken],
            names_two_leaders=two_leaders,
            likely_settings=[*map(str, case.advice)],
            cures_loss=any(advice.cures_loss for advice in case.advice),
        )
        diagnoses.append(diagnosis)
    return diagnoses


def worst_round_evidence(verdicts: Sequence[Verdict], rounds: Sequence[RoundFigures]) -> str:
    """Return the evidence of the worst round that did not keep a promise. Lost writes outweigh any outage."""
    not_kept = [verdict for verdict in verdicts if verdict.verdict in NOT_KEPT]
    worst_result = worst_judgement(*(verdict.verdict for verdict in not_kept))
    candidates = [
        figures
        for verdict in not_kept
        if verdict.verdict == worst_result
        for figures in deciding_rounds(verdict, rounds)
        if figures.evidence.sentences
    ]
    worst = max(candidates, key=lambda figures: (bool(figures.evidence.losses), figures.worst_ms()), default=None)
    return f"Round {worst.recorded.number}: {' '.join(worst.evidence.sentences)}" if worst else ""


def _worst_round(broken: Verdict, rounds: Sequence[RoundFigures]) -> RoundFigures:
    """A round without a measurement is the worst, because its outage never ended."""
    counted = (figures.recorded.number for figures in rounds if broken.counts_round(figures.recorded.number))
    measured = dict(zip(counted, broken.measured.rounds, strict=False))
    return max(deciding_rounds(broken, rounds), key=lambda figures: measured.get(figures.recorded.number) or inf)


def _happened(case: Case) -> list[str]:
    facts = [fact for fact in case.broken.facts if fact.round == case.figures.recorded.number]
    news = [fact.text for fact in facts if not fact.is_about(*_FACTS_TOLD_ELSEWHERE)]
    observed = [f"Observed: {'; '.join(news[:MAX_NAMES])}."] if news else []
    if case.broken.checker in SERVICE:
        return list(_course_of_outage(case, observed))
    if case.broken.checker in DATA:
        stories = [loss.story for loss in losses_under(case.broken, case.figures)]
        if stories or case.split_brain or case.broken.checker in READS:
            return stories
    return observed


def _course_of_outage(case: Case, observed: list[str]) -> Iterator[str]:
    if case.late_application:
        outage, store = case.late_application
        title = component_class(component_of_store(store_of(store.outage.path))).title
        back = f"took writes again after {format_duration(store.ms)}" if store.ms else "kept taking writes"
        down = f"{'was down for' if outage.ended else 'was still down after'} {format_duration(outage.ms)}"
        yield f"{title} {back}, but your application ({application_name(outage.path)}) {down}."
    if not case.application_is_stuck:
        if case.stages and case.downtime.worst:
            yield describe_stages(case.downtime.worst, case.stages, mark_unexplained=False)
        elif (case.figures.by_store or not case.writes_in_time) and (explanation := explain_outage(case.downtime)[0]):
            yield explanation
        if case.broken.needed_undo:
            yield "Service returned only when the test ended the fault."
        yield from observed
    yield from _commonest_error(case)
    if case.writes_in_time and not case.late_application:
        yield "Writes were back within their limit."


def _commonest_error(case: Case) -> Iterator[str]:
    """Prefer an error from the stages without a known cause."""
    figures = case.figures
    unexplained = [stage for stage in case.stages if stage.unexplained and not case.application_is_stuck]
    told = Counter(text for ms, text in figures.evidence.errors if any(each.contains(ms) for each in unexplained))
    if told:
        yield f'Clients were told "{told.most_common(1)[0][0]}".'
        return
    promised = [
        figures.recorded.about(case.broken.component).fill_placeholders(path) for path in case.broken.terms.paths
    ]
    reasons = Counter[str]()
    for error in figures.errors:
        if error.reason and (LOGIN_PATH if error.path == LOCUST_PATH else error.path) in promised:
            reasons[error.reason] += error.operations
    server_messages = {text for _, text in figures.evidence.errors}
    for reason, count in reasons.most_common(1):
        errors = ErrorGroup(count, reason, said=reason if reason in server_messages else "")
        yield f"Of {reasons.total():,} failed requests, {errors.worded(plain=True)}."


def _logged(case: Case) -> str:
    recorded, evidence = case.figures.recorded, case.figures.evidence
    if case.broken.checker in REDUNDANCY:
        return clues.quote_for_missing_server(recorded.about(case.broken.component))
    if case.broken.checker in LEADER:
        return clues.quote_most_severe(recorded, normal_again_ms=evidence.normal_again_ms)
    is_explained = evidence.obstacles or any(each.longest_stage and each.longest_stage.cause for each in case.by_store)
    if case.broken.checker in DATA or is_explained or case.application_is_stuck:
        return ""
    if case.stages and case.downtime.worst:
        end_ms = max(end for _, end in case.downtime.worst.outage.spans)
        return clues.quote_most_severe(recorded, end_ms, normal_again_ms=evidence.normal_again_ms)
    # If the writes' outage needs no explaining, a mere warning would send the user the wrong way.
    only_crashes = case.writes_in_time or bool(case.logins and case.logins.causes)
    if case.logins and not only_crashes:
        return clues.quote_for_failed_logins(case.figures, case.logins)
    return clues.quote_most_severe(recorded, only_crashes=only_crashes, normal_again_ms=evidence.normal_again_ms)


def _higher_limit(case: Case) -> str:
    broken = case.broken
    is_time = broken.checker in SERVICE | REDUNDANCY
    would_help = broken.exceeds_bound and not broken.needed_undo and not case.application_is_stuck
    if is_time and would_help and broken.terms.bound_key:
        return f"If that time is acceptable, raise the limit `{broken.terms.bound_key}` in your platform file."
    return ""


def _evidence_path(case: Case) -> str:
    recorded = case.figures.recorded
    candidates = [WALL_EVENTS]
    if case.broken.checker in DATA:
        candidates.insert(0, LOST_WRITES)
    elif case.broken.checker not in LEADER and clues.server_logs(recorded):
        candidates.insert(0, "logs")
    found = next((f"/{name}" for name in candidates if (recorded.folder / name).exists()), "")
    return f"{recorded.experiment}/{recorded.folder.name}{found}"
