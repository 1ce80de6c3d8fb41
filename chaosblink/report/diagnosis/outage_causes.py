"""Diagnoses an outage that broke a promise: where its seconds went, what caused them, and what the user can change.

`broken` is the verdict on that promise (an assertion about the experiment), and `figures` are those of the worst round
(repetition) that broke it. `downtime` is always about our own writes to the database in that round, even if the promise
is about logins or an application. A stage is one part of the writes' outage, such as the wait for a new leader.

A `Diagnosis` consists of sentences for the report: what `happened`, the `causes`, a quotation from a log, the `fixes`,
and a `next_step` in case no fix is known. A promise about a *single point* of failure asks only whether service
survives while a server is away.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

from chaosblink.history import LOCUST_PATH
from chaosblink.judgement.checkers.coverage import LOGIN_PATH
from chaosblink.judgement.checkers.facts import ErrorGroup, What, format_duration, join_names
from chaosblink.judgement.impact.downtime import Downtime, downtimes_worst_first
from chaosblink.judgement.impact.single_points import CHECKER as SINGLE_POINT_CHECKER
from chaosblink.judgement.impact.stages import victims_of
from chaosblink.recording.verdicts import Verdict
from chaosblink.report.diagnosis import application, clues
from chaosblink.report.diagnosis.diagnosis import (
    Diagnosis,
    as_sentence,
    describe_observations,
    logs_path,
    suggest_higher_limit,
)
from chaosblink.report.diagnosis.explanation import describe_stages, explain_outage
from chaosblink.report.diagnosis.log_parsing import server_logs
from chaosblink.report.diagnosis.outage_stages import OutageStage
from chaosblink.report.rounds.figures import RoundFigures
from chaosblink.report.rounds.turnover import FailedLogins

SHORTER_TIMEOUT_CAUTION = "Caution: shorter timeouts make needless failovers more likely."
"""The warning that follows every advice to lower a timeout."""


def diagnose_outage(broken: Verdict, figures: RoundFigures, verdicts: Sequence[Verdict], settings: Any) -> Diagnosis:
    """Diagnose an outage. `verdicts` are all those of its fault, and `settings` are the servers', by component.

    The first draft explains the outage from the servers' side. We then say if the user's application was down for
    longer than the database, or if the writes were in time. Last come two causes that go before all others: servers
    that died although the fault did not hit them, and a timeout that is too long for the promise.
    """
    downtime = downtimes_worst_first(verdicts, [figures])[0]
    diagnosis = _first_draft(broken, figures, downtime)
    if application_outage := application.outage_outlasting_store(broken, verdicts, figures):
        comparison = application.compare_with_store(application_outage, verdicts, figures)
        if application_outage.ended:
            diagnosis = replace(diagnosis, happened=[comparison, *diagnosis.happened])
        else:  # the store recovered and the user's application never did, so drop all that was said about the servers
            happened = [comparison, *_describe_commonest_error(broken, figures, stages=())]
            diagnosis = Diagnosis(
                happened=happened, next_step=application.RECONNECT_ADVICE, evidence=diagnosis.evidence
            )
    elif _writes_met_limit(broken, downtime):
        diagnosis = replace(diagnosis, happened=[*diagnosis.happened, "Writes were back within their limit."])
    diagnosis = _add_dead_servers(diagnosis, figures)
    return _add_too_long_timeout(diagnosis, broken, figures, settings)


def _first_draft(broken: Verdict, figures: RoundFigures, downtime: Downtime[RoundFigures]) -> Diagnosis:
    """Divide the outage into stages, and name the causes and remedies that the round has recorded."""
    explanation, stages = explain_outage(downtime)
    if _writes_met_limit(broken, downtime):  # another client broke the promise, so the writes' stages explain nothing
        explanation, stages = "", []

    happened = []
    if explanation and downtime.worst:
        happened.append(describe_stages(downtime.worst, stages, unexplained_mark="") if stages else explanation)
    if broken.needed_undo:
        happened.append("Service returned only when the test ended the fault.")
    happened += [*describe_observations(broken, figures), *_describe_commonest_error(broken, figures, stages)]

    # Logins may have failed just after a server returned or left. A single point of failure needs no such cause.
    is_single_point = broken.checker == SINGLE_POINT_CHECKER
    logins = None if is_single_point else _failed_logins(broken, figures)
    login_causes = logins.causes if logins else []
    if logins and login_causes and not stages:
        next_step = logins.next_step
    else:
        next_step = _where_to_look(figures, stages, is_single_point)
    stage_causes = [f"{stage.cause}." for stage in stages if stage.cause]
    return Diagnosis(
        happened=happened,
        causes=[*stage_causes, *map(as_sentence, figures.evidence.obstacles), *login_causes],
        logged=_quote_log(broken, figures, downtime, stages, has_login_causes=bool(login_causes)),
        fixes=[*figures.evidence.remedies, *_advise_shorter_waits(stages)],
        next_step=next_step,
        alternative=suggest_higher_limit(broken),
        evidence=logs_path(figures),
    )


def _failed_logins(broken: Verdict, figures: RoundFigures) -> FailedLogins | None:
    """Return the round's failed logins, if the broken promise is about logins."""
    is_about_logins = broken.checker == "logins" or LOGIN_PATH in broken.terms.paths
    return figures.evidence.logins if is_about_logins else None


def _quote_log(
    broken: Verdict,
    figures: RoundFigures,
    downtime: Downtime[RoundFigures],
    stages: Sequence[OutageStage],
    *,
    has_login_causes: bool,
) -> str:
    """Quote a server's log, unless the cause of the outage is already known."""
    longest_stage = max(stages, key=lambda stage: stage.ms, default=None)
    if figures.evidence.obstacles or (longest_stage and longest_stage.cause):
        return ""
    writes_in_time = _writes_met_limit(broken, downtime)
    logins = _failed_logins(broken, figures)
    if logins and not (stages or has_login_causes or writes_in_time):
        return clues.quote_for_failed_logins(figures, logins)
    outage_end_ms = None
    if stages and downtime.worst:
        outage_end_ms = max((end for _, end in downtime.worst.outage.spans), default=None)
    return clues.quote_most_severe(
        figures.recorded,
        end_ms=outage_end_ms,
        # If the writes' outage needs no explaining, a mere warning would send the user the wrong way.
        only_crashes=writes_in_time or (has_login_causes and not stages),
        normal_again_ms=figures.evidence.normal_again_ms,
    )


def _writes_met_limit(broken: Verdict, downtime: Downtime[RoundFigures]) -> bool:
    """Return whether writes met their time limit. For a single point of failure, that limit does not matter."""
    return downtime.in_time and broken.checker != SINGLE_POINT_CHECKER


def _add_dead_servers(diagnosis: Diagnosis, figures: RoundFigures) -> Diagnosis:
    """Name the servers that died although the fault did not hit them."""
    if not (dead := join_names(figures.evidence.dead)):
        return diagnosis
    return replace(
        diagnosis,
        causes=[f"{dead} stopped running, although the fault hit another server.", *diagnosis.causes],
        next_step=f"Read the last log lines of {dead}. A process must survive a lost connection, or be restarted.",
    )


def _describe_commonest_error(broken: Verdict, figures: RoundFigures, stages: Sequence[OutageStage]) -> Iterator[str]:
    """Yield the clients' most frequent error, preferably from the stages that have no known cause."""
    unexplained = [stage for stage in stages if stage.unexplained]
    while_unexplained = Counter(
        text for ms, text in figures.evidence.errors for stage in unexplained if stage.start_ms <= ms <= stage.end_ms
    )
    if while_unexplained:
        [(text, _)] = while_unexplained.most_common(1)
        yield f'Clients were told "{text}".'
        return

    # Otherwise, count the errors of the clients that the promise is about. A client is named by its path.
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


def _advise_shorter_waits(stages: Sequence[OutageStage]) -> Iterator[str]:
    """Yield the advice to lower the settings that account for the longest stage, if any do."""
    if (longest := max(stages, key=lambda each: each.ms, default=None)) and longest.settings:
        yield from _advise_lowering(longest.settings, longest.limit)


def _advise_lowering(settings: Sequence[str], lowest_accepted: str = "") -> list[str]:
    """Return the sentences that advise lower timeouts. `lowest_accepted` says how far the product lets them go."""
    named = " or ".join(f"`{name}`" for name in settings) or "those timeouts"
    sentences = [f"Lower {named}."]
    if lowest_accepted:
        sentences.append(f"{lowest_accepted}.")
    return [*sentences, SHORTER_TIMEOUT_CAUTION]


def _add_too_long_timeout(diagnosis: Diagnosis, broken: Verdict, figures: RoundFigures, settings: Any) -> Diagnosis:
    """Name a timeout that alone exceeds the limit, unless it already accounts for a stage."""
    least_ms = max((fact.ms or 0 for fact in broken.facts_about(What.FIXED_WAIT)), default=0)
    already_advised = SHORTER_TIMEOUT_CAUTION in diagnosis.fixes
    if not least_ms or already_advised:
        return diagnosis
    timeouts = [name for wait in figures.failover.waits if wait.least_ms == least_ms for name in wait.settings]
    store_settings = settings.get(figures.recorded.component) if isinstance(settings, dict) else None
    if not timeouts and isinstance(store_settings, dict):  # old runs have no waits, so find the timeout by its value
        timeouts = [name for name, value in store_settings.items() if value == f"{least_ms:.0f}"]
    cause = f"With the servers' timeouts, any failover takes at least {format_duration(least_ms)}."
    return replace(diagnosis, causes=[cause, *diagnosis.causes], fixes=[*diagnosis.fixes, *_advise_lowering(timeouts)])


def _where_to_look(figures: RoundFigures, stages: Sequence[OutageStage], is_single_point: bool) -> str:
    """Return the user's next step for an outage that has no known fix."""
    if figures.maintenance:  # the user's own command ran in place of a fault
        return "Find the step of your command that caused it on the report's timeline."
    failover = figures.failover
    victims = join_names(victims_of(figures.recorded))
    led_during_fault = failover.leader_ms is not None and failover.leader_ms < (failover.undone_ms or float("inf"))
    failed_over = led_during_fault and not failover.old_leader_led_again
    if stages and failover.leader_was_hit and not failed_over:
        return f"No other server took over from {victims}. Check that your failover reacts to this fault in time."
    if is_single_point:
        return f"Add a server that takes over from {victims}, or list it in `accepted_single_points`."
    if stages:
        longest = max(stages, key=lambda stage: stage.ms)
        span = f"from {longest.start_ms / 1000:.0f} to {longest.end_ms / 1000:.0f} s after the fault"
        step = f"No setting that we know explains the time {span}. Read the servers' logs of that time."
        return step if server_logs(figures.recorded) else f"{step} `log:` in your platform file records them."
    return (
        "Check the timeouts, retries and connection pools of the applications and proxies between users and the data."
    )
