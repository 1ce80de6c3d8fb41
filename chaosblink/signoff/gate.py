"""The stricter comparison of a gate, which is a run that CI repeats every night (`run --gate`, or `make nightly`).

A gate holds each run against the last one that passed, and must not pass if it could have missed a regression. It also
holds it against its first run, because many small rises add up to a drift. These rules read no file.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from statistics import median

from chaosblink.recording.snapshot import Snapshot
from chaosblink.signoff.comparison import NO_FIGURE, TOO_FEW, UNCLEAR, WORSE, Change, Comparison, compare

_DRIFT = 0.25
"""A figure has drifted once it is this share above that of the first baseline."""
_DRIFT_ALPHA = 0.005
"""The most that the search for a drift adds to the chance of a false alarm."""


def compared(old: Snapshot, new: Snapshot, known: Collection[str], *, timed: bool, partial: bool = False) -> Comparison:
    """Compare two runs, so that every way of missing a regression makes a change `not comparable`.

    `known` names the new run's known failures. Runs that are not `timed` have too few rounds on purpose, and a
    `partial` one leaves out experiments on purpose.
    """
    plain = compare(old, new, partial)
    changes = [Change("rates", UNCLEAR, None, None, plain.other_rates)] if timed and plain.other_rates else []
    left_out = [] if partial else plain.left_out
    for change in plain.changes:
        # A baseline was accepted as it is. If its gaps were obstacles, no run could ever replace it.
        accepted_gap = change.old and change.old.verdict in NO_FIGURE
        known_gap = change.new and change.new.verdict in NO_FIGURE and change.key in known
        is_excused = accepted_gap or known_gap or (change.ranked and not timed)
        if change.old and change.old.experiment in left_out:
            changes.append(replace(change, word=UNCLEAR, why="the new run lacks its experiment"))
        elif change.word == TOO_FEW and timed:
            changes.append(replace(change, word=UNCLEAR, why=f"it takes {plain.needed} rounds in each run"))
        elif change.word != UNCLEAR or not is_excused:
            changes.append(change)
    return replace(plain, changes=changes)


def drift(first: Snapshot, last: Snapshot, new: Snapshot) -> Comparison:
    """Return the figures that have grown clearly worse since the `first` baseline, in steps too small to notice.

    The rounds of the `last` baseline count as new ones too, because six rounds cannot reach so small a p.
    """
    both = {
        key: replace(figure, rounds=[*before.rounds, *figure.rounds])
        for key, figure in new.figures.items()
        if (before := last.figures.get(key)) and (before.unit, before.counts_held) == (figure.unit, figure.counts_held)
    }
    whole = compare(first, replace(new, figures=both), partial=True)
    return replace(whole, changes=[*filter(_has_drifted, whole.of(WORSE))])


def _has_drifted(change: Change) -> bool:
    if not (change.old and change.ranked and change.p is not None):
        return False
    return change.p <= _DRIFT_ALPHA and change.ranked.shift >= _DRIFT * median(change.old.known)


def with_new_figures(first: Snapshot, new: Snapshot) -> Snapshot:
    """Return the first baseline with the figures that it lacks, so that those cannot drift either.

    An outage that the new run measures in another way starts anew too.
    """
    measured = {
        key: figure
        for key, figure in first.figures.items()
        if figure.known and figure.counts_held == new.figures.get(key, figure).counts_held
    }
    return replace(first, figures=new.figures | measured, experiments=new.experiments | first.experiments)
