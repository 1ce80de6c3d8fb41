"""Diagnoses a fault's broken promises: what happened, why, and what to do.

Promises that break together share one diagnosis: about the data, the service, leader changes, or a missing server.
Each is told from its worst round. A cause is named only if that round has recorded it.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from chaosblink.components.advice import Likely
from chaosblink.history import LOCUST
from chaosblink.judgement.checkers.coverage import LOGIN
from chaosblink.judgement.checkers.facts import NAMED, Errors, What, names, seconds
from chaosblink.judgement.impact.downtime import Downtime, downtimes
from chaosblink.judgement.impact.single_points import CHECKER
from chaosblink.judgement.impact.stages import victims_of
from chaosblink.recording.files import LOST_WRITES, WALL_EVENTS
from chaosblink.recording.verdicts import FAIL, Verdict
from chaosblink.report.diagnosis import application, clues, harms
from chaosblink.report.diagnosis.explanation import OutageStage, divided, explained
from chaosblink.report.diagnosis.likely_settings import advice_for, deciding_rounds
from chaosblink.report.rounds.figures import RoundFigures

_IN_HEADLINE = (
    *(What.UNAVAILABLE, What.INTERRUPTED, What.NOT_BACK, What.DOWN_AT_UNDO, What.NO_FAILOVER, What.BACK_AFTER_END),
    *(What.BACK, What.UNUSED_LIBRARY, What.NO_EXCUSE, What.REDUNDANT_LATE, What.LOST),
)
"""The facts that add nothing to the headline."""
PRICE = "Shorter timeouts make false failovers more likely."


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
    also: list[str] = field(default_factory=list)
    evidence: str = ""
    """A path in the run's folder."""
    promises: list[str] = field(default_factory=list)
    names_two_leaders: bool = False
    likely_settings: list[str] = field(default_factory=list)
    """Those of its fault's `likely_settings` that `causes` and `fixes` repeat."""

    def lines(self) -> list[tuple[str, str]]:
        """Return the labels and texts below the headline. A known cause and its cure come first."""
        seen = {"Seen" if self.causes else "": " ".join(self.happened), "Log": self.logged}
        cure = {"Fix": " ".join(self.fixes), "Next": "" if self.fixes else self.next_step, "Or": self.alternative}
        labelled = {"Why": " ".join(self.causes)} | cure | seen if self.causes else seen | cure
        labelled["Also broken"] = "; ".join(self.also)
        return [(label, text) for label, text in labelled.items() if text]


def diagnose(settings: Any, verdicts: Sequence[Verdict], rounds: Sequence[RoundFigures]) -> list[Diagnosis]:
    """Return the findings of one fault, lost data first. `settings` is that key of run.json."""
    diagnoses, undiagnosed = [], [each for each in verdicts if each.verdict == FAIL]
    for checkers, explain in _TOPICS:
        broken = [each for name in checkers for each in undiagnosed if each.checker == name]
        if not broken or not rounds:
            continue
        one, covered = _worst_round(broken[0], rounds), list(broken)
        if checkers is harms.DATA and any(not each.only_claimed for each in one.overlaps):  # one cause for both
            covered += [each for each in undiagnosed if each.checker in harms.LEADERS]
        undiagnosed = [each for each in undiagnosed if each not in covered]
        diagnosis = explain(broken[0], one, downtimes(verdicts, [one])[0])
        if checkers is harms.SERVICE:
            diagnosis = _with_dead_servers(_with_other_clients(diagnosis, broken[0], verdicts, one), one)
            diagnosis = _with_fixed_wait(diagnosis, broken[0], one, settings)
        headline, *also = dict.fromkeys(harms.harm(each, rounds) for each in broken)
        likely = advice_for(settings, broken, rounds)
        advice = [each.parts if isinstance(each, Likely) else _cause_and_fix(each) for each in likely]
        which = [f"From round {one.recorded.number}:"] if len(rounds) > 1 else []
        diagnoses.append(
            replace(
                diagnosis,
                headline=headline,
                happened=which + diagnosis.happened,
                causes=[cause for cause, *_ in advice] + diagnosis.causes,
                fixes=[fix for _, *fixes in advice for fix in fixes] + diagnosis.fixes,
                also=also if covered == broken else [*also, "the old leader kept leading"],
                likely_settings=[*map(str, likely)],
                promises=[each.promise for each in covered],
            )
        )
    return diagnoses


def _cause_and_fix(advice: str) -> list[str]:
    """Divide a plug-in's advice, which is one text, after its first sentence."""
    return re.split(r"(?<=\.) ", advice, maxsplit=1)


def _worst_round(broken: Verdict, rounds: Sequence[RoundFigures]) -> RoundFigures:
    """Return the round with the highest figure among those that broke a promise. One without a figure never ended."""
    counted = (one.recorded.number for one in rounds if broken.counts_round(one.recorded.number))
    figures = dict(zip(counted, broken.measured.rounds, strict=False))
    return max(deciding_rounds(broken, rounds), key=lambda one: figures.get(one.recorded.number) or float("inf"))


def _data(broken: Verdict, one: RoundFigures, _downtime: Downtime[RoundFigures]) -> Diagnosis:
    stores = one.recorded.stores(broken.terms.stores or "all")
    happened = [loss.story for loss in one.evidence.losses if loss.store in stores]
    overlap = max((each for each in one.overlaps if not each.only_claimed), key=lambda each: each.ms, default=None)
    fixes = ["Make a leader stop accepting writes before another one is promoted (fencing)."] if overlap else []
    if overlap:
        happened.append(f"There were two leaders: {overlap.old} and {overlap.new} both led for {overlap.duration}.")
    if happened:
        step = "Check that a write is acknowledged only after a second server has stored it."
    else:
        step = "Run `chaosblink report --verbose` on this run to see the operations, and find them in the logs."
    if not happened and broken.checker not in harms.READS:
        happened = _reason(broken, one)
    evidence = _file(one, LOST_WRITES, WALL_EVENTS)
    return Diagnosis(happened=happened, fixes=fixes, next_step=step, evidence=evidence, names_two_leaders=bool(overlap))


def _service(broken: Verdict, one: RoundFigures, downtime: Downtime[RoundFigures]) -> Diagnosis:
    """Diagnose an outage: divide it into stages, and name the causes and remedies that the round supports."""
    explanation, stages = explained(downtime)
    is_single_point = broken.checker == CHECKER
    if in_time := _in_time(broken, downtime):
        explanation, stages = "", []
    happened = [*_reason(broken, one), *_failed_requests(broken, one, stages)]
    if broken.needed_undo:
        happened.insert(0, "Service returned only when the test ended the fault.")
    if explanation and downtime.worst:
        happened.insert(0, divided(downtime.worst, stages, mark="") if stages else explanation)
    causes = [f"{each.cause}." for each in stages if each.cause]
    obstacles = one.evidence.obstacles
    end_ms = max((end for _, end in downtime.worst.outage.spans), default=None) if stages and downtime.worst else None
    accounted = obstacles or (stages and max(stages, key=lambda each: each.ms).cause)
    is_about_logins = broken.checker == "logins" or LOGIN in broken.terms.paths
    logins = one.evidence.logins if is_about_logins else None
    changes, next_step = (logins.causes, logins.next_step) if logins and not is_single_point else ([], "")
    # A line of a log is quoted only if nothing else accounts for the outage.
    if accounted:
        logged = ""
    elif logins and not (stages or changes or in_time):
        logged = clues.of_logins(one, logins)
    else:
        only_crashes = in_time or bool(changes and not stages)
        logged = clues.most_severe(one.recorded, end_ms, only_crashes, one.evidence.calm_ms)
    return Diagnosis(
        happened=happened,
        causes=[*causes, *map(_sentence, obstacles), *changes],
        logged=logged,
        fixes=[*one.evidence.remedies, *_shorter_waits(stages)],
        next_step=next_step if changes and not stages else _where_to_look(one, stages, is_single_point),
        alternative=_higher_limit(broken),
        evidence=_logs(one),
    )


def _in_time(broken: Verdict, downtime: Downtime[RoundFigures]) -> bool:
    """Return whether the time without writes has no part in a finding."""
    return downtime.in_time and broken.checker != CHECKER


def _with_other_clients(
    diagnosis: Diagnosis, broken: Verdict, verdicts: Sequence[Verdict], one: RoundFigures
) -> Diagnosis:
    """Say if our own writes were quicker. If only the application never returned, the servers explain nothing."""
    if not (outage := application.left_behind(broken, verdicts, one)):
        quick = ["Writes were back within their limit."] if _in_time(broken, downtimes(verdicts, [one])[0]) else []
        return replace(diagnosis, happened=[*diagnosis.happened, *quick])
    times = application.both_times(outage, verdicts, one)
    if outage.ended:
        return replace(diagnosis, happened=[times, *diagnosis.happened])
    happened = [times, *_failed_requests(broken, one, ())]
    return Diagnosis(happened=happened, next_step=application.ADDRESS, evidence=diagnosis.evidence)


def _with_dead_servers(diagnosis: Diagnosis, one: RoundFigures) -> Diagnosis:
    if not (dead := names(one.evidence.dead)):
        return diagnosis
    return replace(
        diagnosis,
        causes=[f"{dead} stopped running, although the fault hit another server.", *diagnosis.causes],
        next_step=f"Read the last log lines of {dead}. A process must survive a lost connection, or be restarted.",
    )


def _missing_server(broken: Verdict, one: RoundFigures, _downtime: Downtime[RoundFigures]) -> Diagnosis:
    return Diagnosis(
        happened=_reason(broken, one),
        causes=[*map(_sentence, one.evidence.obstacles)],
        logged=clues.of_victim(one.recorded),
        next_step="Check that every server has rejoined by now. Its log should show what held it up.",
        alternative=_higher_limit(broken),
        evidence=_logs(one),
    )


def _leader_changes(broken: Verdict, one: RoundFigures, _downtime: Downtime[RoundFigures]) -> Diagnosis:
    return Diagnosis(
        happened=_reason(broken, one),
        logged=clues.most_severe(one.recorded, calm_ms=one.evidence.calm_ms),
        next_step="Find each change in the logs: a short timeout, or an old leader that returns, can cause one.",
        evidence=_file(one, WALL_EVENTS),
    )


_TOPICS = (
    (harms.DATA, _data),
    (harms.SERVICE, _service),
    (harms.LEADERS, _leader_changes),
    (harms.SERVERS, _missing_server),
)
"""The checkers whose promises share a diagnosis, and the function that makes it, the most urgent first."""


def _reason(broken: Verdict, one: RoundFigures) -> list[str]:
    facts = [fact for fact in broken.facts if fact.round == one.recorded.number]
    news = [fact.text for fact in facts if not fact.is_about(*_IN_HEADLINE, What.FIXED_WAIT)]
    return [f"Observed: {'; '.join(news[:NAMED])}."] if news else []


def _failed_requests(broken: Verdict, one: RoundFigures, stages: Sequence[OutageStage]) -> Iterator[str]:
    """Yield the clients' most frequent error, preferably from the time that nothing else explains."""
    unexplained = [each for each in stages if each.unexplained]
    frequency = Counter(
        text for ms, text in one.evidence.errors for at in unexplained if at.start_ms <= ms <= at.end_ms
    )
    if frequency:
        yield f'Clients were told "{frequency.most_common(1)[0][0]}".'
        return
    paths = [one.recorded.named(path) for path in broken.terms.paths]
    quotes = {text for _, text in one.evidence.errors}
    for path, _, reason, count in one.errors:
        if reason and (LOGIN if path == LOCUST else path) in paths:
            frequency[reason] += count
    for reason, count in frequency.most_common(1):
        errors = Errors(count, reason, reason if reason in quotes else "")
        yield f"Of {frequency.total():,} failed requests, {errors.worded(plain=True)}."


def _shorter_waits(stages: Sequence[OutageStage]) -> Iterator[str]:
    """Yield the advice to lower the settings that account for the longest stage, if any do."""
    if (longest := max(stages, key=lambda each: each.ms, default=None)) and longest.settings:
        yield from _lower(longest.settings, longest.limit)


def _lower(settings: Sequence[str], limit: str = "") -> list[str]:
    named = " or ".join(f"`{name}`" for name in settings) or "those timeouts"
    return [f"Lower {named}.", *([f"{limit}."] if limit else []), PRICE]


def _with_fixed_wait(diagnosis: Diagnosis, broken: Verdict, one: RoundFigures, settings: Any) -> Diagnosis:
    """Name a timeout that alone exceeds the limit, unless it already accounts for a stage."""
    least_ms = max((fact.ms or 0 for fact in broken.facts_about(What.FIXED_WAIT)), default=0)
    if not least_ms or PRICE in diagnosis.fixes:
        return diagnosis
    timeouts = [name for wait in one.course.waits if wait.least_ms == least_ms for name in wait.settings]
    own = settings.get(one.recorded.component) if isinstance(settings, dict) else None
    if not timeouts and isinstance(own, dict):  # earlier releases recorded no waits
        timeouts = [name for name, value in own.items() if value == f"{least_ms:.0f}"]
    cause = f"With the servers' timeouts, any failover takes at least {seconds(least_ms)}."
    return replace(diagnosis, causes=[cause, *diagnosis.causes], fixes=[*diagnosis.fixes, *_lower(timeouts)])


def _where_to_look(one: RoundFigures, stages: Sequence[OutageStage], is_single_point: bool) -> str:
    course, victims = one.course, names(victims_of(one.recorded))
    replaced = course.leader_ms is not None and course.leader_ms < (course.undone_ms or float("inf"))
    if one.maintenance:
        return "Find the step of your command that caused it on the report's timeline."
    if stages and course.leader_was_hit and (course.restarted or not replaced):
        return f"No other server took over from {victims}. Check that your failover reacts to this fault in time."
    if is_single_point:
        return f"Add a server that takes over from {victims}, or list it in `accepted_single_points`."
    if stages:
        longest = max(stages, key=lambda each: each.ms)
        span = f"from {longest.start_ms / 1000:.0f} to {longest.end_ms / 1000:.0f} s after the fault"
        step = f"No setting that we know explains the time {span}. Read the servers' logs of that time."
        return step if clues.server_logs(one.recorded) else f"{step} `log:` in your --platform file records them."
    return (
        "Check the timeouts, retries and connection pools of the applications and proxies between users and the data."
    )


def _higher_limit(broken: Verdict) -> str:
    """Name the key that holds the limit, unless no limit would help."""
    if not broken.terms.bound_key or broken.needed_undo or not broken.exceeds_bound:
        return ""
    return f"If that time is acceptable, raise `{broken.terms.bound_key}` in your --platform file."


def _logs(one: RoundFigures) -> str:
    return _file(one, "logs" if clues.server_logs(one.recorded) else WALL_EVENTS)


def _file(one: RoundFigures, *wanted: str) -> str:
    folder = one.recorded.folder
    return "/".join([one.recorded.experiment, folder.name, *[name for name in wanted if (folder / name).exists()][:1]])


def _sentence(clause: str) -> str:
    return f"{clause[:1].upper()}{clause[1:]}."
