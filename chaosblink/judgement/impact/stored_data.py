"""Counts the writes that a fault lost or damaged, over all rounds of its experiment, for its row in the report.

An experiment injects one fault in several rounds, and a `MeasuredRound` has the figures of one. A `Verdict` is the
result of one promise (a checker function with a bound) over all rounds. A store is one replicated database.
"""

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
from chaosblink.judgement.impact.store_figures import StoreFigures, sum_stores
from chaosblink.recording.verdicts import FAIL, NOT_RUN, UNKNOWN, Verdict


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
    on_loss = worst_verdict(each for each in verdicts if get_checker(each.checker).is_about_loss)
    judgement_on_loss = on_loss.verdict if on_loss else NOT_RUN
    other_damage = _other_damage(verdicts)
    stores = [store for each in rounds for store in each.stores]
    totals = sum_stores(stores)
    # If the clients' recording is lost, every stored write looks like a phantom.
    phantoms_are_doubtful = judgement_on_loss == UNKNOWN and not other_damage
    return DataImpact(
        verdict=FAIL if other_damage else judgement_on_loss,
        promise=on_loss,
        lost=on_loss.worst if on_loss and get_checker(on_loss.checker).counts_losses else totals.lost,
        phantom=0 if phantoms_are_doubtful else totals.phantom,
        duplicate=totals.duplicate,
        vanished=any(stores_that_lost_most_data(each.recorded, beyond_turnover=True) for each in rounds),
        wrong=other_damage,
        ways=_lost_by_route(stores),
        kinds={kind: _tally_of(kind, rounds) for each in rounds for kind in each.kinds_of_writes},
        only_confirmed=any(each.only_confirmed for each in rounds),
        not_looked_for=sum((each.not_looked_for for each in rounds), Counter[str]()),
    )


def _other_damage(verdicts: Sequence[Verdict]) -> list[str]:
    """Return what the broken promises say about the data, such as `wrong reads`; the highest figure comes first."""
    broken = sorted((each for each in verdicts if each.verdict == FAIL), key=lambda each: -(each.worst or 0))
    damage = (get_checker(each.checker).wrong_data for each in broken)
    return list(dict.fromkeys(filter(None, damage)))


def _lost_by_route(stores: Sequence[StoreFigures]) -> dict[str, int]:
    lost: Counter[str] = Counter()
    for figures in stores:
        lost[describe_route(figures.store)] += (figures.lost or 0) - figures.lost_directly
        lost[BY_DIRECT_WRITER] += figures.lost_directly
    return {route: count for route, count in lost.items() if count > 0}


def _tally_of(kind: str, rounds: Sequence[MeasuredRound]) -> WriteTally:
    """Add up one kind of writes over the rounds in which a leader was read."""
    tallies = [
        measured_round.kinds_of_writes[kind] for measured_round in rounds if kind in measured_round.kinds_of_writes
    ]
    read = [each for each in tallies if each.lost is not None]
    waited_ms = max((each.waited_ms for each in tallies if each.waited_ms is not None), default=None)
    lost = sum(each.lost or 0 for each in read) if read else None
    return WriteTally(sum(each.acknowledged for each in read), lost, waited_ms)
