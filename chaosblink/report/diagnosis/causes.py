"""The one table of what can cause a broken promise, and of what to do about it.

A condition uses only what the round has recorded. The stages and their causes are those of `explanation`, so the
headline and the detail agree.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from math import inf
from typing import Any, NamedTuple

from chaosblink.components.advice import Failure, LikelyCause
from chaosblink.components.waits import LEADER_STAGE
from chaosblink.history import USER_PATH_PREFIX
from chaosblink.judgement.checkers.client_outage import Outage
from chaosblink.judgement.checkers.coverage import LOGIN_PATH
from chaosblink.judgement.checkers.facts import What, format_duration, join_names
from chaosblink.judgement.checkers.leaders import leadership_of
from chaosblink.judgement.checkers.readiness import stores_that_lost_most_data
from chaosblink.judgement.checkers.two_leader_period import TwoLeaderPeriod
from chaosblink.judgement.impact.downtime import (
    Downtime,
    RoundDowntime,
    downtimes_worst_first,
    without_application_verdicts,
)
from chaosblink.judgement.impact.single_points import CHECKER as SINGLE_POINT_CHECKER
from chaosblink.judgement.impact.stages import victims_of
from chaosblink.recording.verdicts import FAIL, Verdict
from chaosblink.report.diagnosis.clues import server_logs
from chaosblink.report.diagnosis.explanation import OutageStage, downtime_of_view, explain_outage
from chaosblink.report.diagnosis.harms import DATA, LEADER, REDUNDANCY, SERVICE
from chaosblink.report.rounds.evidence import as_sentence
from chaosblink.report.rounds.figures import RoundFigures
from chaosblink.report.rounds.losses import Loss
from chaosblink.report.rounds.recovery import BRIEF_STAGE_MS
from chaosblink.report.rounds.turnover import FailedLogins
from chaosblink.report.wording import component_class, component_of_store, store_title

SHORTER_TIMEOUT_CAUTION = "Caution: shorter timeouts make needless failovers more likely."
_TIME_TO_FOLLOW_NS = 10_000_000_000
"""A client that has not found a new leader in this time is not just late."""


@dataclass(frozen=True)
class Case:
    """A broken promise in its worst round. `verdicts` are all of its fault, and `advice` is the products' own."""

    broken: Verdict
    figures: RoundFigures
    verdicts: Sequence[Verdict]
    advice: list[LikelyCause]

    @cached_property
    def downtime(self) -> Downtime[RoundFigures]:
        """That of our own writes, even if the promise is about logins or an application."""
        if self.figures.after_first_ms is not None:
            return downtime_of_view(self.figures, self.broken)
        return downtimes_worst_first(self.verdicts, [self.figures])[0]

    @cached_property
    def by_store(self) -> list[Case]:
        """After several faults, a case for each store whose outage has broken a promise. Otherwise only this one."""
        if not self.figures.by_store:
            return [self]
        cases = []
        late = [each for each in self.verdicts if each.verdict == FAIL and each.checker in SERVICE]
        of_users = [each for each in late if each.is_about_application or LOGIN_PATH in each.terms.paths]
        for view in self.figures.by_store:
            its_own = [each for each in late if each.component == view.recorded.component and each not in of_users]
            exceeded = [each for each in of_users if view.worst_ms() > (each.bound or 0)]
            cases += [replace(self, broken=each, figures=view) for each in [*its_own, *exceeded][:1]]
        return cases

    @property
    def is_single_point(self) -> bool:
        return self.broken.checker == SINGLE_POINT_CHECKER

    @property
    def writes_in_time(self) -> bool:
        return self.downtime.in_time and not self.is_single_point

    @cached_property
    def stages(self) -> list[OutageStage]:
        """Those of the writes' outage. They explain nothing if another client broke the promise."""
        return [] if self.writes_in_time or self.figures.by_store else explain_outage(self.downtime)[1]

    @property
    def longest_stage(self) -> OutageStage | None:
        return max(self.stages, key=lambda stage: stage.ms, default=None)

    @property
    def logins(self) -> FailedLogins | None:
        is_about_logins = self.broken.checker == "logins" or LOGIN_PATH in self.broken.terms.paths
        return self.figures.evidence.logins if is_about_logins and not self.is_single_point else None

    @property
    def split_brain(self) -> TwoLeaderPeriod | None:
        """The longest time with two leaders in which the old one did more than claim to lead."""
        harmful = [each for each in self.figures.overlaps if not each.only_claimed]
        harmful += [loss.two_leaders for loss in losses_under(self.broken, self.figures) if loss.two_leaders]
        return max(harmful, key=lambda each: each.ms, default=None)

    @cached_property
    def late_application(self) -> tuple[Outage, RoundDowntime[RoundFigures]] | None:
        """An application's outage and its store's, if the store was back in time and the application was not."""
        downtime = downtimes_worst_first(without_application_verdicts(self.verdicts), [self.figures])[0]
        store = downtime.worst
        if not store or not store.complete or store.outage.path.startswith(USER_PATH_PREFIX):
            return None
        if downtime.verdict == FAIL and not downtime.in_time:
            return None
        promised = [path for path in self.broken.terms.paths if path.startswith(USER_PATH_PREFIX)]
        outages = (client.outage for client in self.figures.paths if client.path in promised and client.outage)
        return next(((outage, store) for outage in outages if outage.ms >= store.ms + BRIEF_STAGE_MS), None)

    @property
    def application_is_stuck(self) -> bool:
        return self.late_application is not None and not self.late_application[0].ended


def _shorter_wait(case: Case) -> str:
    if not (stage := case.longest_stage) or not stage.settings:
        return ""
    advice = _lower(case, stage.settings, other_ms=sum(each.ms for each in case.stages if each is not stage))
    return f"{advice} {stage.limit}." if stage.limit else advice


def _timeout_beyond_limit(case: Case) -> list[tuple[str, str]]:
    """Return its length and the advice, if no stage names it."""
    fixed_ms = max((fact.ms or 0 for fact in case.broken.facts_about(What.FIXED_WAIT)), default=0)
    if not fixed_ms or any(stage.cause for stage in case.stages):
        return []
    every = case.figures.failover.waits
    waits = [wait for wait in every if wait.least_ms <= fixed_ms <= wait.most_ms and wait.settings]
    if not waits and case.figures.after_first_ms:  # the timeout may be another store's
        return []
    waits = waits or [wait for wait in every if wait.stage == LEADER_STAGE]
    return [(format_duration(fixed_ms), _lower(case, [name for wait in waits for name in wait.settings]))]


def _lower(case: Case, settings: list[str], other_ms: float = 0) -> str:
    """Say what to lower, with a value if the product has a formula. `other_ms` is the rest of the outage."""
    advice = component_class(case.figures.failover.component).advice()
    settings = list(dict.fromkeys(filter(None, settings or [advice.detector])))
    named = " or ".join(f"`{name}`" for name in settings) or "the timeout after which the leader counts as dead"
    if case.downtime.bound and settings == [advice.detector]:
        value = advice.detector_value(case.downtime.bound, other_ms)
        if value:
            return f"Lower {named} to {value}."
        named += ", though that alone cannot meet the limit"
    is_detector = advice.detector in settings or any(
        wait.stage == LEADER_STAGE and {*wait.settings} & {*settings} for wait in case.figures.failover.waits
    )
    return f"Lower {named}." + (" `chaosblink tune` finds the lowest safe value." if is_detector else "")


def _nobody_took_over(case: Case) -> bool:
    failover = case.figures.failover
    led_during_fault = failover.leader_ms is not None and failover.leader_ms < (failover.undone_ms or inf)
    return bool(case.stages) and failover.leader_was_hit and (failover.old_leader_led_again or not led_during_fault)


def _stayed_with_old_leader(case: Case) -> tuple[str, ...]:
    """Return the new leader and the product's advice, if that took writes while a client waited for the partition."""
    failover, recorded = case.figures.failover, case.figures.recorded
    is_cut_off = failover.fault == "isolate" and failover.fault_count == 1 and failover.leader_was_hit
    if not is_cut_off or failover.old_leader_led_again or not recorded.hold_ended_at:
        return ()
    leadership = leadership_of(recorded)
    in_good_time = recorded.hold_ended_at - _TIME_TO_FOLLOW_NS
    took_writes = any(
        op.end < in_good_time for term in leadership.terms if term.server == failover.leader for op in term.writes
    )
    has_led = failover.leader_ms is not None and recorded.fault_at + failover.leader_ms * 1e6 < in_good_time
    writes_name_their_server = any(term.writes for term in leadership.terms[:1])
    could_serve = took_writes or (has_led and not writes_name_their_server)
    down_at_undo = (fact for each in case.verdicts for fact in each.facts_about(What.DOWN_AT_UNDO, What.NO_FAILOVER))
    if not could_serve or not any(fact.round == recorded.number for fact in down_at_undo):
        return ()
    return failover.leader, *component_class(failover.component).advice().if_cut_off


def _unexplained_span(case: Case) -> list[tuple[float, float, str]]:
    hint = "" if server_logs(case.figures.recorded) else " `log:` in your platform file records them."
    return [(stage.start_ms / 1000, stage.end_ms / 1000, hint)] if (stage := case.longest_stage) else []


class Row(NamedTuple):
    """A row applies if its condition returns something, which its sentences call `it`. A list repeats the row."""

    checkers: Collection[str]
    condition: Callable[[Case], object] = lambda _: True
    why: str = ""
    fix: str = ""
    look: str = ""
    """Where to look if no row has a fix. Only the first is shown."""
    is_last: bool = False
    """Whether it rules out the rows below."""
    by_store: bool = False
    """Whether it is tried for each of `Case.by_store`."""


CAUSES = (
    Row(
        DATA,
        lambda case: case.split_brain,
        why="The old leader went on leading: {it.old} and {it.new} both led for {it.duration}.",
        fix="Make sure that the old leader refuses writes before a new one takes over.",
    ),
    Row(
        SERVICE,
        lambda case: join_names(case.figures.evidence.dead),
        why="{it} stopped running, although the fault hit another server.",
        look="Read the last log lines of {it}. A process must survive a lost connection, or be restarted.",
    ),
    Row(
        SERVICE,
        _stayed_with_old_leader,
        why="{it[0]} took over, but clients stayed down while {victims} was cut off. The likely cause is that {it[1]}",
        fix="{it[2]}",
        is_last=True,  # what the old leader's side says, such as that it has no quorum, is no cause
    ),
    Row(DATA | SERVICE | LEADER | REDUNDANCY, lambda case: case.advice, why="{it.cause}", fix="{it.fix}"),
    Row(
        DATA,
        lambda case: any(loss.is_late for loss in losses_under(case.broken, case.figures)),
        look="These writes survived their own fault. Find what removed them: a later fault, a restart or a clean-up.",
    ),
    Row(
        DATA,
        lambda case: losses_under(case.broken, case.figures),
        look="Check that a write is acknowledged only after a second server has stored it.",
    ),
    Row(DATA, look="Run `chaosblink report --verbose` on this run to see the operations, and find them in the logs."),
    Row(
        SERVICE,
        lambda case: case.application_is_stuck,
        look="Check that the application connects through the address that follows a failover, and not to one server. "
        "It must also reconnect after an error.",
        is_last=True,
    ),
    Row(
        SERVICE,
        _timeout_beyond_limit,
        why="With the servers' timeouts, any failover takes at least {it[0]}.",
        fix="{it[1]}",
        by_store=True,
    ),
    Row(SERVICE, lambda case: [stage for stage in case.stages if stage.cause], why="{it.cause}.", by_store=True),
    Row(SERVICE | REDUNDANCY, lambda case: [*map(as_sentence, case.figures.evidence.obstacles)], why="{it}"),
    Row(SERVICE, lambda case: case.logins and case.logins.causes, why="{it}"),
    Row(SERVICE, lambda case: not case.stages and case.logins and case.logins.next_step, look="{it}"),
    Row(SERVICE, lambda case: case.figures.evidence.remedies, fix="{it}"),
    Row(SERVICE, _shorter_wait, fix="{it}", by_store=True),
    Row(
        SERVICE,
        lambda case: any(_timeout_beyond_limit(each) or _shorter_wait(each) for each in case.by_store),
        fix=SHORTER_TIMEOUT_CAUTION,
    ),
    Row(
        SERVICE,
        lambda case: case.figures.maintenance,
        look="Find the step of your command that caused it on the report's timeline.",
    ),
    Row(
        SERVICE,
        _nobody_took_over,
        look="No other server took over from {victims}. Check that your failover reacts to this fault in time.",
        by_store=True,
    ),
    Row(
        [SINGLE_POINT_CHECKER],
        look="Add a server that takes over from {victims}, or list it in `accepted_single_points`.",
    ),
    Row(
        SERVICE,
        _unexplained_span,
        look="No setting that we know explains the time from {it[0]:.0f} to {it[1]:.0f} s after the fault. "
        "Read the servers' logs of that time.{it[2]}",
        by_store=True,
    ),
    Row(
        SERVICE,
        look="Check the timeouts, retries and connection pools of the applications and proxies between users and the "
        "data.",
    ),
    Row(LEADER, look="Find each change in the logs: a short timeout, or an old leader that returns, can cause one."),
    Row(REDUNDANCY, look="Check that every server has rejoined by now. Its log should show what held it up."),
)


def rows_for(whole: Case) -> Iterator[Row]:
    for row in (row for row in CAUSES if whole.broken.checker in row.checkers):
        for case in whole.by_store if row.by_store else [whole]:
            if not (found := row.condition(case)):
                continue
            victims = join_names(victims_of(case.figures.recorded))
            store = (
                f"{store_title(case.figures.recorded.store)}: "
                if row.by_store and len(whole.figures.by_store) > 1
                else ""
            )
            for it in found if isinstance(found, list) else [found]:
                texts = (row.why, row.fix, row.look)
                why, fix, look = (text and store + text.format(it=it, victims=victims) for text in texts)
                yield row._replace(why=why, fix=fix, look=look)
                store = ""
            if row.is_last:
                return


def deciding_rounds(verdict: Verdict, rounds: Sequence[RoundFigures]) -> Sequence[RoundFigures]:
    """Return the rounds that a verdict's facts are about; all rounds if its facts name none."""
    numbers = {fact.round for fact in verdict.facts}
    return [figures for figures in rounds if figures.recorded.number in numbers] or rounds


def losses_under(verdict: Verdict, figures: RoundFigures) -> list[Loss]:
    stores = figures.recorded.about(verdict.component).stores(verdict.terms.stores or "all")
    return [loss for loss in figures.evidence.losses if loss.store in stores]


def advice_on_settings(settings: Any, verdicts: Sequence[Verdict], rounds: Sequence[RoundFigures]) -> list[LikelyCause]:
    readable = settings if isinstance(settings, dict) else {}
    answers = [
        answer if isinstance(answer, LikelyCause) else LikelyCause(answer)
        for verdict in verdicts
        if verdict.verdict == FAIL
        for figures in deciding_rounds(verdict, rounds)
        for component, failure in _suspects(verdict, figures)
        if isinstance(readable.get(component), dict)
        for answer in component_class(component).advice().likely_settings(readable[component], failure)
    ]
    return list(dict.fromkeys(answers))


def _suspects(verdict: Verdict, figures: RoundFigures) -> Iterator[tuple[str, Failure]]:
    failover = figures.failover
    losses = losses_under(verdict, figures)
    errors = [error.said or error.reason for fact in verdict.facts for error in fact.errors]
    quotes = [*errors, *(fact.detail for fact in verdict.facts), *figures.evidence.obstacles]
    lost = max((fact.count or 0 for fact in verdict.facts_about(What.LOST)), default=0)
    if verdict.checker not in SERVICE and all(fact.is_about(What.NOTE) for fact in verdict.facts):
        lost = sum(loss.count for loss in losses)  # a checker need not state facts
    failure = Failure(
        promise=verdict.promise,
        why="; ".join([verdict.why, *errors, *figures.evidence.obstacles]),
        measured=verdict.measured.to_json(),
        bound=verdict.bound,
        experiment=verdict.experiment,
        restarted=failover.old_leader_led_again if failover.leader and failover.leader_was_hit else None,
        lost=lost,
    )
    promised = figures.recorded.about(verdict.component).stores(verdict.terms.stores or "all")
    if not lost:
        suspects = dict.fromkeys(figures.evidence.components, failure)
    elif emptied := [store for store in stores_that_lost_most_data(figures.recorded) if store in promised]:
        # Replication lag cannot lose old data, so a server must have restarted empty.
        suspects = dict.fromkeys(map(component_of_store, emptied), replace(failure, restarted=True))
    else:
        suspects = {component: failure for loss in losses for component in loss.unreplicated}
        for loss in losses:
            if loss.two_leaders and figures.maintenance:
                suspects[component_of_store(loss.store)] = replace(failure, unfenced_ms=loss.two_leaders.ms)
    for component in sorted(suspects):
        yield component, replace(suspects[component], causes=component_class(component).advice().causes_in(quotes))
