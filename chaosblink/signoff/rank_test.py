"""The Mann-Whitney rank test, exact for few rounds and for ties, with effect sizes and Holm's correction."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from itertools import count
from math import comb, sqrt
from statistics import NormalDist, mean, median, variance

ALPHA = 0.05
"""The greatest chance that a comparison of two equal platforms finds any figure worse."""
EXACT_PAIRS = 900
"""Up to this many pairs of an old and a new round, p is exact; beyond, the normal approximation is used."""


@dataclass(frozen=True, slots=True)
class Ranked:
    """New rounds against old ones; each p is one-sided."""

    p_greater: float
    p_less: float
    delta: float
    """Cliff's delta: 1 if every new round is above every old one, -1 if below."""
    shift: float
    """Hodges-Lehmann estimate: the median difference between a new and an old round."""


def rank_test(old: Sequence[float], new: Sequence[float]) -> Ranked:
    """Test whether the new values tend to be greater or less than the old ones; neither may be empty."""
    if len(new) > len(old):  # counting is quicker for the smaller group
        swapped = rank_test(new, old)
        return Ranked(swapped.p_less, swapped.p_greater, 0 - swapped.delta, 0 - swapped.shift)
    pooled = sorted([*old, *new])
    # Twice the mid-rank, which is a whole number even for ties.
    rank = {value: bisect_left(pooled, value) + bisect_right(pooled, value) for value in pooled}
    ranks, observed = tuple(rank[value] for value in pooled), sum(rank[value] for value in new)
    differences = [after - before for before in old for after in new]
    if len(differences) <= EXACT_PAIRS or len(rank) == 1:
        sums = _sums(ranks, len(new))
        greater = sum(ways for total, ways in sums.items() if total >= observed) / sums.total()
        less = sum(ways for total, ways in sums.items() if total <= observed) / sums.total()
    else:
        normal = NormalDist(len(new) * mean(ranks), sqrt(variance(ranks) * len(differences) / len(ranks)))
        greater, less = 1 - normal.cdf(observed - 1), normal.cdf(observed + 1)
    signs = [1 if each > 0 else -1 if each < 0 else 0 for each in differences]
    return Ranked(greater, less, mean(signs), median(differences))


@lru_cache(maxsize=16)
def _sums(ranks: tuple[int, ...], drawn: int) -> Counter[int]:
    """Count the ways in which `drawn` of the ranks give each sum."""
    ways = [Counter({0: 1}), *(Counter[int]() for _ in range(drawn))]
    for rank in ranks:
        for size in range(drawn, 0, -1):
            ways[size].update({total + rank: number for total, number in ways[size - 1].items()})
    return ways[drawn]


def holm(p_values: Mapping[str, float]) -> dict[str, float]:
    """Return the p-values corrected for their number; this is valid however the figures depend on each other."""
    corrected, highest = {}, 0.0
    for position, name in enumerate(sorted(p_values, key=p_values.__getitem__)):
        highest = corrected[name] = min(1.0, max(highest, (len(p_values) - position) * p_values[name]))
    return corrected


def can_tell(old_rounds: int, new_rounds: int, figures: int) -> bool:
    """Return whether one of so many figures would be found worse if all its new rounds were above all old ones."""
    return figures / comb(old_rounds + new_rounds, new_rounds) <= ALPHA


def rounds_needed(figures: int) -> int:
    """Return the fewest rounds in each of two runs that can show a change in one of so many figures."""
    return next(rounds for rounds in count(1) if can_tell(rounds, rounds, max(figures, 1)))
