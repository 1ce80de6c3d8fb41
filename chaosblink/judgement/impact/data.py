"""Counts the acknowledged writes that a fault lost in all its rounds, including those that no promise covers."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field

from chaosblink.judgement.checkers import checker
from chaosblink.judgement.checkers.durability import DIRECTLY, Tally, way_of
from chaosblink.judgement.checkers.readiness import vanished
from chaosblink.judgement.impact import rulings
from chaosblink.judgement.impact.measured import Measured, has_a_store, total
from chaosblink.judgement.impact.rulings import FAIL, NOT_RUN, UNKNOWN, Judged, Ruling


@dataclass(frozen=True, slots=True, kw_only=True)
class Data:
    """What the stores hold after a fault. Counts of 0 prove nothing unless `promise` was kept."""

    verdict: str
    promise: Ruling | None
    """The worst promise about loss."""
    lost: float | None
    phantom: int
    duplicate: int
    vanished: bool
    """Whether a store lost most of the data that it had before the run."""
    wrong: list[str]
    """What other broken promises say about the data, such as `wrong reads`."""
    ways: dict[str, int]
    """The lost writes by the way that they took."""
    kinds: dict[str, Tally]
    """The `plain` and the `confirmed` writes, if the product tells them apart."""
    only_confirmed: bool
    """Whether the promises cover only the confirmed ones."""
    not_looked_for: dict[str, int] = field(default_factory=dict)
    """The acknowledged writes that `lost` does not cover, by their client's path."""


def data_of(judged: Sequence[Judged], rounds: Sequence[Measured]) -> Data:
    """Return what was lost or wrong."""
    every = [*map(rulings.ruling, judged)]
    if has_a_store(rounds):  # an application that cannot be read casts no doubt on the store, but its losses count
        every = [each for each in every if each.verdict != UNKNOWN or not each.about_application]
    promise = rulings.worst_of(each for each in every if checker(each.checker).is_about_loss)
    broken = sorted((each for each in every if each.verdict == FAIL), key=lambda each: -(each.worst or 0))
    wrong = list(dict.fromkeys(filter(None, (checker(each.checker).wrong_data for each in broken))))
    stores, ways = [store for one in rounds for store in one.stores], Counter[str]()
    for each in stores:
        ways.update({way_of(each.store): (each.lost or 0) - each.lost_directly, DIRECTLY: each.lost_directly})
    counts = total(stores)
    is_unknown = promise is not None and promise.verdict == UNKNOWN and not wrong
    return Data(
        verdict=FAIL if wrong else promise.verdict if promise else NOT_RUN,
        promise=promise,
        lost=promise.worst if promise and checker(promise.checker).counts_losses else counts.lost,
        phantom=0 if is_unknown else counts.phantom,  # every write of a missing recording looks like one
        duplicate=counts.duplicate,
        vanished=any(vanished(one.recorded, beyond_turnover=True) for one in rounds),
        wrong=wrong,
        ways=+ways,
        kinds={kind: _joined(rounds, kind) for one in rounds for kind in one.kinds_of_writes},
        only_confirmed=any(one.only_confirmed for one in rounds),
        not_looked_for=sum((one.not_looked_for for one in rounds), Counter[str]()),
    )


def _joined(rounds: Sequence[Measured], kind: str) -> Tally:
    """Add up one kind of writes over the rounds in which a leader was read."""
    tallies = [one.kinds_of_writes[kind] for one in rounds if kind in one.kinds_of_writes]
    read = [each for each in tallies if each.lost is not None]
    waited_ms = max((each.waited_ms for each in tallies if each.waited_ms is not None), default=None)
    lost = sum(each.lost or 0 for each in read) if read else None
    return Tally(sum(each.acknowledged for each in read), lost, waited_ms)
