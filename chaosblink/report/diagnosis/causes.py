"""Diagnoses a fault's broken promises for the report: what happened, why, and what to do.

A promise is an assertion about an experiment, such as "writes are back within 6 s". A checker tests it in each round,
which is one injection of the fault. Promises that break together form a topic and share one diagnosis: the data, the
service, leader changes, or a missing server. A diagnosis describes the worst round, and names only causes that this
round has recorded.

A path is one measuring client, and victims are the servers that the fault hit. A stage is one part of an outage, such
as the wait for a new leader. A round's `course` has the moments of its failover.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from chaosblink.components.advice import LikelyCause
from chaosblink.history import LOCUST_PATH
from chaosblink.judgement.checkers.coverage import LOGIN_PATH
from chaosblink.judgement.checkers.facts import MAX_NAMES, ErrorGroup, What, format_duration, join_names
from chaosblink.judgement.checkers.terms import TwoLeaderPeriod
from chaosblink.judgement.impact.downtime import Downtime, downtimes_worst_first
from chaosblink.judgement.impact.single_points import CHECKER as SINGLE_POINT_CHECKER
from chaosblink.judgement.impact.stages import victims_of
from chaosblink.recording.files import LOST_WRITES, WALL_EVENTS
from chaosblink.recording.verdicts import FAIL, Verdict
from chaosblink.report.diagnosis import application, clues, harms
from chaosblink.report.diagnosis.explanation import OutageStage, divided, explained
from chaosblink.report.diagnosis.likely_settings import advice_for, deciding_rounds
from chaosblink.report.rounds.figures import RoundFigures
from chaosblink.report.rounds.turnover import FailedLogins

_IN_HEADLINE = (
    *(What.UNAVAILABLE, What.INTERRUPTED, What.NOT_BACK, What.DOWN_AT_UNDO, What.NO_FAILOVER, What.BACK_AFTER_END),
    *(What.BACK, What.UNUSED_LIBRARY, What.NO_EXCUSE, What.REDUNDANT_LATE, What.LOST),
)
"""The kinds of a checker's facts that the headline already states, so that the text below omits them."""
PRICE = "Caution: shorter timeouts make needless failovers more likely."
"""The warning that follows every advice to lower a timeout."""


@dataclass(frozen=True, slots=True)
class Diagnosis:
    """One finding, and the ids of the `promises` that it stands for."""

    headline: str = ""
    happened: list[str] = field(default_factory=list)
    causes: list[str] = field(default_factory=list)
    logged: str = ""
    """The most severe line that was new in a server's log."""
    fixes: list[str] = field(default_factory=list)
    next_step: str = ""
    """Where to look if no fix is known."""
    alternative: str = ""
    """How to accept the behaviour instead of fixing it."""
    also: list[str] = field(default_factory=list)
    """The harms of the topic's other broken promises."""
    evidence: str = ""
    """A path in the run's folder."""
    promises: list[str] = field(default_factory=list)
    names_two_leaders: bool = False
    likely_settings: list[str] = field(default_factory=list)
    """The products' advice that `causes` and `fixes` already contain."""

    def lines(self) -> list[tuple[str, str]]:
        """Return the labels and texts below the headline. A known cause and its cure come first."""
        happened = " ".join(self.happened)
        cure = [("Fix", " ".join(self.fixes)), ("Next", "" if self.fixes else self.next_step), ("Or", self.alternative)]
        if self.causes:
            lines = [("Why", " ".join(self.causes)), *cure, ("Seen", happened), ("Log", self.logged)]
        else:
            lines = [("", happened), ("Log", self.logged), *cure]
        lines.append(("Also broken", "; ".join(self.also)))
        return [(label, text) for label, text in lines if text]


def diagnose(settings: Any, verdicts: Sequence[Verdict], rounds: Sequence[RoundFigures]) -> list[Diagnosis]:
    """Return the diagnoses of one fault, lost data first. `settings` are the servers' settings from run.json."""
    diagnoses = []
    undiagnosed = [verdict for verdict in verdicts if verdict.verdict == FAIL]
    for checkers, explain in _TOPICS:
        broken = [verdict for checker in checkers for verdict in undiagnosed if verdict.checker == checker]
        if not broken or not rounds:
            continue
        most_urgent = broken[0]
        worst = _worst_round(most_urgent, rounds)

        # A split brain also breaks the promises about leader changes, so these need no diagnosis of their own.
        same_cause = []
        if checkers is harms.DATA and _split_brains(worst):
            same_cause = [verdict for verdict in undiagnosed if verdict.checker in harms.LEADERS]
        covered = broken + same_cause
        undiagnosed = [verdict for verdict in undiagnosed if verdict not in covered]

        diagnosis = explain(most_urgent, worst, downtimes_worst_first(verdicts, [worst])[0])
        if checkers is harms.SERVICE:
            diagnosis = _compare_with_writes(diagnosis, most_urgent, verdicts, worst)
            diagnosis = _add_dead_servers(diagnosis, worst)
            diagnosis = _add_too_long_timeout(diagnosis, most_urgent, worst, settings)
        if len(rounds) > 1:
            diagnosis = replace(diagnosis, happened=[f"From round {worst.recorded.number}:", *diagnosis.happened])

        headline, *also = dict.fromkeys(harms.harm(verdict, rounds) for verdict in broken)
        if same_cause:
            also.append("two servers led at once")
        diagnosis = replace(diagnosis, headline=headline, also=also, promises=[each.promise for each in covered])
        diagnoses.append(_add_advice(diagnosis, advice_for(settings, broken, rounds)))
    return diagnoses


def _split_brains(figures: RoundFigures) -> list[TwoLeaderPeriod]:
    """Return the times with two leaders, except those in which the old one only briefly claimed to lead."""
    return [overlap for overlap in figures.overlaps if not overlap.only_claimed]


def _add_advice(diagnosis: Diagnosis, advice: list[str]) -> Diagnosis:
    """Put the products' advice about their settings before the general causes and fixes."""
    parts = [_cause_and_fixes(text) for text in advice]
    return replace(
        diagnosis,
        causes=[cause for cause, *_ in parts] + diagnosis.causes,
        fixes=[fix for _, *fixes in parts for fix in fixes] + diagnosis.fixes,
        likely_settings=[str(text) for text in advice],
    )


def _cause_and_fixes(advice: str) -> list[str]:
    """Split advice into its cause and its fixes. In a plug-in's plain text, the first sentence is the cause."""
    if isinstance(advice, LikelyCause):
        return advice.parts
    return re.split(r"(?<=\.) ", advice, maxsplit=1)


def _worst_round(broken: Verdict, rounds: Sequence[RoundFigures]) -> RoundFigures:
    """Return the round with the highest measurement among those that broke a promise.

    A round without a measurement is the worst, because its outage never ended.
    """
    counted_rounds = (figures.recorded.number for figures in rounds if broken.counts_round(figures.recorded.number))
    measured_by_round = dict(zip(counted_rounds, broken.measured.rounds, strict=False))
    return max(
        deciding_rounds(broken, rounds),
        key=lambda figures: measured_by_round.get(figures.recorded.number) or float("inf"),
    )


def _diagnose_data(broken: Verdict, figures: RoundFigures, _downtime: Downtime[RoundFigures]) -> Diagnosis:
    """Diagnose lost writes, stale reads or two leaders."""
    stores = figures.recorded.stores(broken.terms.stores or "all")
    happened = [loss.story for loss in figures.evidence.losses if loss.store in stores]
    overlap = max(_split_brains(figures), key=lambda each: each.ms, default=None)
    fixes = ["Make sure that the old leader refuses writes before a new one takes over."] if overlap else []
    if overlap:
        happened.append(f"There were two leaders: {overlap.old} and {overlap.new} both led for {overlap.duration}.")
    if happened:
        step = "Check that a write is acknowledged only after a second server has stored it."
    else:
        step = "Run `chaosblink report --verbose` on this run to see the operations, and find them in the logs."
    if not happened and broken.checker not in harms.READS:
        happened = _observations(broken, figures)
    return Diagnosis(
        happened=happened,
        fixes=fixes,
        next_step=step,
        evidence=_evidence_path(figures, LOST_WRITES, WALL_EVENTS),
        names_two_leaders=bool(overlap),
    )


def _diagnose_service(broken: Verdict, figures: RoundFigures, downtime: Downtime[RoundFigures]) -> Diagnosis:
    """Diagnose an outage: divide it into stages, and name the causes and remedies that the round supports."""
    explanation, stages = explained(downtime)
    writes_in_time = _writes_in_time(broken, downtime)
    if writes_in_time:  # another client broke the promise, so the stages of the writes' outage explain nothing
        explanation, stages = "", []

    happened = []
    if explanation and downtime.worst:
        happened.append(divided(downtime.worst, stages, mark="") if stages else explanation)
    if broken.needed_undo:
        happened.append("Service returned only when the test ended the fault.")
    happened += [*_observations(broken, figures), *_failed_requests(broken, figures, stages)]

    is_single_point = broken.checker == SINGLE_POINT_CHECKER
    login_causes: list[str] = []
    login_step = ""
    if (logins := _failed_logins(broken, figures)) and not is_single_point:
        login_causes = logins.causes
        login_step = logins.next_step
    stage_causes = [f"{stage.cause}." for stage in stages if stage.cause]
    return Diagnosis(
        happened=happened,
        causes=[*stage_causes, *map(_sentence, figures.evidence.obstacles), *login_causes],
        logged=_log_line(broken, figures, downtime, stages, has_login_causes=bool(login_causes)),
        fixes=[*figures.evidence.remedies, *_shorter_waits(stages)],
        next_step=login_step if login_causes and not stages else _where_to_look(figures, stages, is_single_point),
        alternative=_higher_limit(broken),
        evidence=_logs_path(figures),
    )


def _failed_logins(broken: Verdict, figures: RoundFigures) -> FailedLogins | None:
    """Return the round's failed logins, if the broken promise is about logins."""
    is_about_logins = broken.checker == "logins" or LOGIN_PATH in broken.terms.paths
    return figures.evidence.logins if is_about_logins else None


def _log_line(
    broken: Verdict,
    figures: RoundFigures,
    downtime: Downtime[RoundFigures],
    stages: Sequence[OutageStage],
    *,
    has_login_causes: bool,
) -> str:
    """Quote a server's log, unless the cause of the outage is already known."""
    if figures.evidence.obstacles or (stages and max(stages, key=lambda stage: stage.ms).cause):
        return ""
    writes_in_time = _writes_in_time(broken, downtime)
    logins = _failed_logins(broken, figures)
    if logins and not (stages or has_login_causes or writes_in_time):
        return clues.of_logins(figures, logins)
    outage_end_ms = None
    if stages and downtime.worst:
        outage_end_ms = max((end for _, end in downtime.worst.outage.spans), default=None)
    only_crashes = writes_in_time or (has_login_causes and not stages)
    return clues.most_severe(figures.recorded, outage_end_ms, only_crashes, figures.evidence.calm_ms)


def _writes_in_time(broken: Verdict, downtime: Downtime[RoundFigures]) -> bool:
    """Return whether writes met their time limit. For a single point of failure, that limit does not matter."""
    return downtime.in_time and broken.checker != SINGLE_POINT_CHECKER


def _compare_with_writes(
    diagnosis: Diagnosis, broken: Verdict, verdicts: Sequence[Verdict], figures: RoundFigures
) -> Diagnosis:
    """Point out if our own writes to the store recovered sooner than the client that broke the promise."""
    application_outage = application.left_behind(broken, verdicts, figures)
    if not application_outage:
        if _writes_in_time(broken, downtimes_worst_first(verdicts, [figures])[0]):
            return replace(diagnosis, happened=[*diagnosis.happened, "Writes were back within their limit."])
        return diagnosis
    comparison = application.both_times(application_outage, verdicts, figures)
    if application_outage.ended:
        return replace(diagnosis, happened=[comparison, *diagnosis.happened])
    # The store recovered and the user's application never did, so drop all that was said about the servers.
    happened = [comparison, *_failed_requests(broken, figures, stages=())]
    return Diagnosis(happened=happened, next_step=application.ADDRESS, evidence=diagnosis.evidence)


def _add_dead_servers(diagnosis: Diagnosis, figures: RoundFigures) -> Diagnosis:
    """Name the servers that died although the fault did not hit them."""
    if not (dead := join_names(figures.evidence.dead)):
        return diagnosis
    return replace(
        diagnosis,
        causes=[f"{dead} stopped running, although the fault hit another server.", *diagnosis.causes],
        next_step=f"Read the last log lines of {dead}. A process must survive a lost connection, or be restarted.",
    )


def _diagnose_missing_server(broken: Verdict, figures: RoundFigures, _downtime: Downtime[RoundFigures]) -> Diagnosis:
    """Diagnose a server that rejoined late or never."""
    return Diagnosis(
        happened=_observations(broken, figures),
        causes=[*map(_sentence, figures.evidence.obstacles)],
        logged=clues.of_victim(figures.recorded),
        next_step="Check that every server has rejoined by now. Its log should show what held it up.",
        alternative=_higher_limit(broken),
        evidence=_logs_path(figures),
    )


def _diagnose_leader_changes(broken: Verdict, figures: RoundFigures, _downtime: Downtime[RoundFigures]) -> Diagnosis:
    """Diagnose a leader that changed too often."""
    return Diagnosis(
        happened=_observations(broken, figures),
        logged=clues.most_severe(figures.recorded, calm_ms=figures.evidence.calm_ms),
        next_step="Find each change in the logs: a short timeout, or an old leader that returns, can cause one.",
        evidence=_evidence_path(figures, WALL_EVENTS),
    )


_TOPICS = (
    (harms.DATA, _diagnose_data),
    (harms.SERVICE, _diagnose_service),
    (harms.LEADERS, _diagnose_leader_changes),
    (harms.SERVERS, _diagnose_missing_server),
)
"""The checkers whose promises share a diagnosis, and the function that makes it, the most urgent first."""


def _observations(broken: Verdict, figures: RoundFigures) -> list[str]:
    """Return a sentence with the checker's facts about this round, if they add anything to the headline."""
    facts = [fact for fact in broken.facts if fact.round == figures.recorded.number]
    news = [fact.text for fact in facts if not fact.is_about(*_IN_HEADLINE, What.FIXED_WAIT)]
    return [f"Observed: {'; '.join(news[:MAX_NAMES])}."] if news else []


def _failed_requests(broken: Verdict, figures: RoundFigures, stages: Sequence[OutageStage]) -> Iterator[str]:
    """Yield the clients' most frequent error, preferably from the stages that have no known cause."""
    unexplained = [stage for stage in stages if stage.unexplained]
    while_unexplained = Counter(
        text for ms, text in figures.evidence.errors for stage in unexplained if stage.start_ms <= ms <= stage.end_ms
    )
    for text, _ in while_unexplained.most_common(1):
        yield f'Clients were told "{text}".'
        return

    promised_paths = [figures.recorded.fill_placeholders(path) for path in broken.terms.paths]
    reasons = Counter[str]()
    for error in figures.errors:
        path = LOGIN_PATH if error.path == LOCUST_PATH else error.path  # Locust's requests count as logins
        if error.reason and path in promised_paths:
            reasons[error.reason] += error.operations
    server_messages = {text for _, text in figures.evidence.errors}
    for reason, count in reasons.most_common(1):
        errors = ErrorGroup(count, reason, said=reason if reason in server_messages else "")
        yield f"Of {reasons.total():,} failed requests, {errors.worded(plain=True)}."


def _shorter_waits(stages: Sequence[OutageStage]) -> Iterator[str]:
    """Yield the advice to lower the settings that account for the longest stage, if any do."""
    if (longest := max(stages, key=lambda each: each.ms, default=None)) and longest.settings:
        yield from _advise_lowering(longest.settings, longest.limit)


def _advise_lowering(settings: Sequence[str], lowest_accepted: str = "") -> list[str]:
    """Return the sentences that advise lower timeouts. `lowest_accepted` says how far the product lets them go."""
    named = " or ".join(f"`{name}`" for name in settings) or "those timeouts"
    sentences = [f"Lower {named}."]
    if lowest_accepted:
        sentences.append(f"{lowest_accepted}.")
    return [*sentences, PRICE]


def _add_too_long_timeout(diagnosis: Diagnosis, broken: Verdict, figures: RoundFigures, settings: Any) -> Diagnosis:
    """Name a timeout that alone exceeds the limit, unless it already accounts for a stage."""
    least_ms = max((fact.ms or 0 for fact in broken.facts_about(What.FIXED_WAIT)), default=0)
    already_advised = PRICE in diagnosis.fixes
    if not least_ms or already_advised:
        return diagnosis
    timeouts = [name for wait in figures.course.waits if wait.least_ms == least_ms for name in wait.settings]
    store_settings = settings.get(figures.recorded.component) if isinstance(settings, dict) else None
    if not timeouts and isinstance(store_settings, dict):  # old runs have no waits, so find the timeout by its value
        timeouts = [name for name, value in store_settings.items() if value == f"{least_ms:.0f}"]
    cause = f"With the servers' timeouts, any failover takes at least {format_duration(least_ms)}."
    return replace(diagnosis, causes=[cause, *diagnosis.causes], fixes=[*diagnosis.fixes, *_advise_lowering(timeouts)])


def _where_to_look(figures: RoundFigures, stages: Sequence[OutageStage], is_single_point: bool) -> str:
    """Return the user's next step for an outage that has no known fix."""
    if figures.maintenance:  # the user's own command ran in place of a fault
        return "Find the step of your command that caused it on the report's timeline."
    course = figures.course
    victims = join_names(victims_of(figures.recorded))
    led_during_fault = course.leader_ms is not None and course.leader_ms < (course.undone_ms or float("inf"))
    failed_over = led_during_fault and not course.restarted
    if stages and course.leader_was_hit and not failed_over:
        return f"No other server took over from {victims}. Check that your failover reacts to this fault in time."
    if is_single_point:
        return f"Add a server that takes over from {victims}, or list it in `accepted_single_points`."
    if stages:
        longest = max(stages, key=lambda stage: stage.ms)
        span = f"from {longest.start_ms / 1000:.0f} to {longest.end_ms / 1000:.0f} s after the fault"
        step = f"No setting that we know explains the time {span}. Read the servers' logs of that time."
        return step if clues.server_logs(figures.recorded) else f"{step} `log:` in your platform file records them."
    return (
        "Check the timeouts, retries and connection pools of the applications and proxies between users and the data."
    )


def _higher_limit(broken: Verdict) -> str:
    """Suggest a higher limit in the user's platform file, unless no limit would have kept the promise."""
    if not broken.terms.bound_key or broken.needed_undo or not broken.exceeds_bound:
        return ""
    return f"If that time is acceptable, raise the limit `{broken.terms.bound_key}` in your platform file."


def _logs_path(figures: RoundFigures) -> str:
    return _evidence_path(figures, "logs" if clues.server_logs(figures.recorded) else WALL_EVENTS)


def _evidence_path(figures: RoundFigures, *candidates: str) -> str:
    """Return the first of these files that the round has, or else its folder, relative to the run's folder."""
    folder = figures.recorded.folder
    round_path = f"{figures.recorded.experiment}/{folder.name}"
    for name in candidates:
        if (folder / name).exists():
            return f"{round_path}/{name}"
    return round_path


def _sentence(clause: str) -> str:
    return f"{clause[:1].upper()}{clause[1:]}."
