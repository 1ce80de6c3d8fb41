"""The rules, beside the rank test, by which a comparison calls a time worse or blames the machine for it.

A `Figure` holds one promise's value in every round of a run. An `Experiment` holds the machine's state in that run.
"""

from __future__ import annotations

from math import comb
from statistics import median

from chaosblink.recording.snapshot import Experiment, Figure
from chaosblink.signoff.rank_test import Ranked

LEAST_SHARE, LEAST_MS = 0.1, 250.0
"""A change counts from 10 % of the old median and, for times, from 250 ms: the interval of the stock clients."""
ROUNDS_FOR_DOUBLING = 3
"""With this many rounds in each run, a time that has doubled is worse even without the rank test."""
QUEUEING = 2
"""Times grow with this power of the machine's slowness: each piece of work takes longer, and waits longer for a CPU."""
_CLEAR_RISE_MS = 1000.0
"""A doubled time must also be this far above the worst old round, because short times double by chance."""
_TAIL_ROUNDS, _TAIL_CHANCE = 3, 0.1
"""A slow tail has at least three rounds. The chance that so many of the slowest rounds are all new is at most 10 %."""
_SATURATED = 0.5
"""Times are not compared if other programs used more than this share of the machine in the median round."""


def matters(old: Figure, test: Ranked) -> bool:
    """Return whether the rank test's shift, up or down, is large enough to count."""
    least = max(LEAST_SHARE * median(old.known), LEAST_MS if old.is_in_ms else 0)
    return test.shift != 0 and abs(test.shift) >= least


def has_doubled(old: Figure, new: Figure) -> bool:
    """Return whether every new round is slower than every old one, and the median has doubled."""
    if not new.is_time or min(len(old.known), len(new.known)) < ROUNDS_FOR_DOUBLING:
        return False
    worst = max(old.known)
    return min(new.known) > worst and median(new.known) > max(2 * median(old.known), worst + _CLEAR_RISE_MS)


def slow_tail(old: Figure, new: Figure) -> list[float]:
    """Return the new rounds that took over twice as long as the worst old one, if they are too many for chance.

    The rank test misses them, because it ignores by how much a round is slower.
    """
    worst = max(old.known)
    slow = [ms for ms in new.known if ms > max(2 * worst, worst + _CLEAR_RISE_MS)]
    usual = median([ms for ms in new.known if ms not in slow] or [0])
    slow = [ms for ms in slow if ms > 2 * usual]  # or else the old run may just have been lucky
    chance = comb(len(new.known), len(slow)) / comb(len(old.known) + len(new.known), len(slow))
    return slow if new.is_in_ms and len(slow) >= _TAIL_ROUNDS and chance <= _TAIL_CHANCE else []


def saturation(old: Experiment, new: Experiment) -> str:
    """Say in which run other programs saturated the machine; empty if they did in neither."""
    for which, experiment in (("new", new), ("old", old)):
        if (experiment.others or 0) > _SATURATED:
            return f"the machine was saturated: other programs used {experiment.others:.0%} of it in the {which} run"
    return ""


def machine_slowdown(old: Experiment, new: Experiment) -> float | None:
    """Return how many times as long the same work took in the new run; None if a run did not measure that.

    The platform's own use of the CPU is left out: a platform that needs more than before has regressed.
    """
    if not old.pace or not new.pace:
        return None
    return new.pace / old.pace * (1 - (old.others or 0)) / (1 - (new.others or 0))
