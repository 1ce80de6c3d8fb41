"""Works out what users noticed of one fault over all its rounds: writes, logins, data, and their own applications.

Each of these parts gets the worst verdict of the promises that it rests on, and never a better one.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Generic

from chaosblink.history import USER_PATH_PREFIX, store_of
from chaosblink.judgement import attempts
from chaosblink.judgement.checkers import checker
from chaosblink.judgement.checkers.durability import DIRECTLY, Tally, way_of
from chaosblink.judgement.checkers.readiness import vanished
from chaosblink.judgement.impact.downtime import Downtime, R, downtimes, of_servers
from chaosblink.judgement.impact.measured import MeasuredRound, Total, has_a_store, total
from chaosblink.judgement.impact.served import LockedOut, Served
from chaosblink.judgement.impact.service import (
    Aftermath,
    LoginImpact,
    OutageTime,
    WriteImpact,
    aftermath,
    is_about_logins,
    logins_of,
    time_without_service,
    worst_of,
    writes_of,
)
from chaosblink.recording.verdicts import FAIL, NOT_RUN, UNKNOWN, Verdict, worst_word


@dataclass(frozen=True, slots=True)
class Impact(Generic[R]):
    """The figures of one fault's row."""

    writes: WriteImpact
    logins: LoginImpact
    data: DataImpact
    applications: list[ApplicationImpact]
    downtime: Downtime[R]
    """The worst time of any writer, including the user's applications."""
    to_explain: Downtime[R]
    """The same, unless an application stayed down: that says nothing about its store."""


def impact_of(verdicts: Sequence[Verdict], rounds: Sequence[R]) -> Impact[R]:
    """Return the impact of an experiment with these rounds, and these verdicts on its promises."""
    rounds = _with_valid_times(verdicts, rounds)
    downtime = downtimes(verdicts, rounds)[0]
    stays_down = downtime.worst and not downtime.worst.complete
    return Impact(
        writes=writes_of(verdicts, rounds),
        logins=logins_of(verdicts, rounds),
        data=data_of(verdicts, rounds),
        applications=applications_of(verdicts, rounds),
        downtime=downtime,
        to_explain=downtimes(of_servers(verdicts), rounds)[0] if stays_down else downtime,
    )


def _with_valid_times(verdicts: Sequence[Verdict], rounds: Sequence[R]) -> list[R]:
    """Remove the times of each attempt that does not count, unless it proves that a time was late."""
    late = [each for each in verdicts if each.verdict == FAIL and checker(each.checker).TIMING]
    proving = {fact.round for each in late for fact in each.facts}
    left_out = attempts.left_out([*filter(is_about_logins, verdicts)], [one.recorded for one in rounds]) - proving
    return [_without_times(one) if one.recorded.number in left_out else one for one in rounds]


def _without_times(one: R) -> R:
    """Keep the stores' figures. An untimed attempt also keeps its outage, which is shown as one that did not count."""
    paths = [] if "own_trouble" in one.recorded.settings else one.paths
    return replace(
        one, paths=paths, logins=None, served=Served(), people=Counter(), libraries={}, locked_out=LockedOut()
    )


# Data


@dataclass(frozen=True, slots=True, kw_only=True)
class DataImpact:
    """What the stores hold after a fault. Counts of 0 prove nothing unless `promise` was kept."""

    verdict: str
    promise: Verdict | None
    """The worst verdict about loss."""
    lost: float | None
    phantom: int
    """The writes that were stored although they were refused or never sent."""
    duplicate: int
    vanished: bool
    """Whether a store lost most of the data that it had before the run."""
    wrong: list[str]
    """What other broken promises say about the data, such as `wrong reads`."""
    ways: dict[str, int]
    """The lost writes by the way that they took: through the service, or straight to a server."""
    kinds: dict[str, Tally]
    """The `plain` writes and those that a replica `confirmed`, if the product tells them apart."""
    only_confirmed: bool
    """Whether the promises cover only the confirmed ones."""
    not_looked_for: dict[str, int] = field(default_factory=dict)
    """The acknowledged writes that `lost` does not cover, by their client's path."""


def data_of(verdicts: Sequence[Verdict], rounds: Sequence[MeasuredRound]) -> DataImpact:
    """Count the acknowledged writes that were lost or wrong in all rounds, including those that no promise covers."""
    if has_a_store(rounds):  # an application that cannot be read casts no doubt on the store, but its losses count
        verdicts = [each for each in verdicts if each.verdict != UNKNOWN or not each.is_about_application]
    promise = worst_of(each for each in verdicts if checker(each.checker).is_about_loss)
    word = promise.verdict if promise else NOT_RUN
    broken = sorted((each for each in verdicts if each.verdict == FAIL), key=lambda each: -(each.worst or 0))
    wrong = list(dict.fromkeys(filter(None, (checker(each.checker).wrong_data for each in broken))))

    stores, ways = [store for one in rounds for store in one.stores], Counter[str]()
    for each in stores:
        ways.update({way_of(each.store): (each.lost or 0) - each.lost_directly, DIRECTLY: each.lost_directly})
    counts = total(stores)
    return DataImpact(
        verdict=FAIL if wrong else word,
        promise=promise,
        lost=promise.worst if promise and checker(promise.checker).counts_losses else counts.lost,
        phantom=0 if word == UNKNOWN and not wrong else counts.phantom,  # any write of a lost recording looks like one
        duplicate=counts.duplicate,
        vanished=any(vanished(one.recorded, beyond_turnover=True) for one in rounds),
        wrong=wrong,
        ways={way: count for way, count in ways.items() if count > 0},
        kinds={kind: _tally_of(kind, rounds) for one in rounds for kind in one.kinds_of_writes},
        only_confirmed=any(one.only_confirmed for one in rounds),
        not_looked_for=sum((one.not_looked_for for one in rounds), Counter[str]()),
    )


def _tally_of(kind: str, rounds: Sequence[MeasuredRound]) -> Tally:
    """Add up one kind of writes over the rounds in which a leader was read."""
    tallies = [one.kinds_of_writes[kind] for one in rounds if kind in one.kinds_of_writes]
    read = [each for each in tallies if each.lost is not None]
    waited_ms = max((each.waited_ms for each in tallies if each.waited_ms is not None), default=None)
    lost = sum(each.lost or 0 for each in read) if read else None
    return Tally(sum(each.acknowledged for each in read), lost, waited_ms)


# The user's applications


@dataclass(frozen=True, slots=True)
class ApplicationImpact:
    """One of the user's paths, or the locustfile, with its worst verdicts about service and about loss."""

    path: str
    service: Verdict | None
    time: OutageTime
    after: Aftermath
    loss: Verdict | None
    writes: Total

    @property
    def service_verdict(self) -> str:
        """The verdict on its outage and on what followed."""
        return worst_word(self.service.verdict if self.service else NOT_RUN, self.after.verdict)


def applications_of(verdicts: Sequence[Verdict], rounds: Sequence[MeasuredRound]) -> list[ApplicationImpact]:
    """Return the impact on each of the user's paths."""
    readable = [one.recorded for one in rounds if isinstance(one.recorded.settings.get("paths"), dict)]
    paths = dict.fromkeys(path for recorded in readable for path in recorded.paths())
    return [_application(path, verdicts, rounds) for path in paths if path.startswith(USER_PATH_PREFIX)]


def _application(path: str, verdicts: Sequence[Verdict], rounds: Sequence[MeasuredRound]) -> ApplicationImpact:
    store = store_of(path)
    service = worst_of(each for each in verdicts if path in each.terms.paths)
    counted = [one for one in rounds if not service or service.counts_round(one.recorded.number)]
    measured = ((one.recorded, each) for one in counted for each in one.paths if each.path == path)
    outages = [(recorded, each.outage) for recorded, each in measured if each.outage]
    return ApplicationImpact(
        path,
        service=service,
        time=time_without_service(service, outages),
        after=aftermath(verdicts, rounds, lambda other: other == path),
        loss=worst_of(each for each in verdicts if each.terms.stores == store),
        writes=total([each for one in rounds for each in one.stores if each.store == store]),
    )
