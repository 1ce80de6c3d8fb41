"""Counts the writes that a fault lost or damaged, over all rounds of its experiment."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field

from chaosblink.judgement.checkers import get_checker
from chaosblink.judgement.checkers.readiness import stores_that_lost_most_data
from chaosblink.judgement.checkers.server_copies import BY_DIRECT_WRITER, WriteTally, describe_route
from chaosblink.judgement.impact.measured import MeasuredRound, wrote_to_a_store
from chaosblink.judgement.impact.service import (
    worst_verdict,
)
from chaosblink.judgement.impact.store_figures import sum_stores
from chaosblink.recording.verdicts import FAIL, NOT_RUN, UNKNOWN, Verdict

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
    kinds: dict[str, WriteTally]
    """The `plain` writes and those that a replica `confirmed`, if the product tells them apart."""
    only_confirmed: bool
    """Whether the promises cover only the confirmed ones."""
    not_looked_for: dict[str, int] = field(default_factory=dict)
    """The acknowledged writes that `lost` does not cover, by their client's path."""


def data_impact(verdicts: Sequence[Verdict], rounds: Sequence[MeasuredRound]) -> DataImpact:
    """Count the acknowledged writes that were lost or wrong in all rounds, including those that no promise covers."""
    if wrote_to_a_store(rounds):  # an application that cannot be read casts no doubt on the store, but its losses count
        verdicts = [each for each in verdicts if each.verdict != UNKNOWN or not each.is_about_application]
    promise = worst_verdict(each for each in verdicts if get_checker(each.checker).is_about_loss)
    word = promise.verdict if promise else NOT_RUN
    broken = sorted((each for each in verdicts if each.verdict == FAIL), key=lambda each: -(each.worst or 0))
    wrong = list(dict.fromkeys(filter(None, (get_checker(each.checker).wrong_data for each in broken))))

    stores, ways = [store for one in rounds for store in one.stores], Counter[str]()
    for each in stores:
        ways.update(
            {describe_route(each.store): (each.lost or 0) - each.lost_directly, BY_DIRECT_WRITER: each.lost_directly}
        )
    counts = sum_stores(stores)
    return DataImpact(
        verdict=FAIL if wrong else word,
        promise=promise,
        lost=promise.worst if promise and get_checker(promise.checker).counts_losses else counts.lost,
        phantom=0 if word == UNKNOWN and not wrong else counts.phantom,  # any write of a lost recording looks like one
        duplicate=counts.duplicate,
        vanished=any(stores_that_lost_most_data(one.recorded, beyond_turnover=True) for one in rounds),
        wrong=wrong,
        ways={way: count for way, count in ways.items() if count > 0},
        kinds={kind: _tally_of(kind, rounds) for one in rounds for kind in one.kinds_of_writes},
        only_confirmed=any(one.only_confirmed for one in rounds),
        not_looked_for=sum((one.not_looked_for for one in rounds), Counter[str]()),
    )


def _tally_of(kind: str, rounds: Sequence[MeasuredRound]) -> WriteTally:
    """Add up one kind of writes over the rounds in which a leader was read."""
    tallies = [one.kinds_of_writes[kind] for one in rounds if kind in one.kinds_of_writes]
    read = [each for each in tallies if each.lost is not None]
    waited_ms = max((each.waited_ms for each in tallies if each.waited_ms is not None), default=None)
    lost = sum(each.lost or 0 for each in read) if read else None
    return WriteTally(sum(each.acknowledged for each in read), lost, waited_ms)
