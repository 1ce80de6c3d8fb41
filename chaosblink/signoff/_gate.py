"""The rules by which a run is held against the last run that passed. They read no file."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace

from chaosblink.signoff.comparison import TOO_FEW, UNCLEAR, Change, Comparison, compare
from chaosblink.signoff.snapshot import Snapshot

_WITHOUT_FIGURE = ("unknown", "not timed")


def compared(old: Snapshot, new: Snapshot, known: Collection[str], *, timed: bool, partial: bool = False) -> Comparison:
    """Compare two runs, so that every way of missing a regression is an obstacle.

    `known` names the new run's known failures. Runs that are not `timed` have too few rounds on purpose, and a
    `partial` one leaves out experiments on purpose.
    """
    whole = compare(old, new, partial)
    changes = [Change("rates", UNCLEAR, None, None, whole.other_rates)] if timed and whole.other_rates else []
    left_out = [] if partial else whole.left_out
    for each in whole.changes:
        # A baseline was accepted as it is. If its gaps were obstacles, no run could ever replace it.
        accepted_gap = each.old and each.old.verdict in _WITHOUT_FIGURE
        known_gap = each.new and each.new.verdict in _WITHOUT_FIGURE and each.key in known
        if each.old and each.old.experiment in left_out:
            changes.append(replace(each, word=UNCLEAR, why="the new run lacks its experiment"))
        elif each.word == TOO_FEW and timed:
            changes.append(replace(each, word=UNCLEAR, why=f"it takes {whole.needed} rounds in each run"))
        elif each.word != UNCLEAR or not (accepted_gap or known_gap or (each.ranked and not timed)):
            changes.append(each)
    return replace(whole, changes=changes)
