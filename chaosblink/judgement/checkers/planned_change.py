"""Does a planned change of leader cost less than a crash of the same component in the same run?"""

from __future__ import annotations

from collections.abc import Sequence
from functools import cache
from pathlib import Path
from statistics import median

from chaosblink.judgement.checkers.coverage import disturbance
from chaosblink.judgement.checkers.finding import Finding, checks, unknown
from chaosblink.judgement.checkers.outage import outage
from chaosblink.judgement.checkers.rounds import HISTORY, T0, TIMELINE, Round, load

CHEAP_MS = 1500.0
"""A planned change that takes no longer is cheap, however quick the crash is."""


@checks(HISTORY, TIMELINE, T0, timing=True)
def cheaper_than(recorded: Round, bound: float, paths: Sequence[str], crash: str) -> Finding:
    """The median outage of writes is at most `bound` % of that in the experiment `crash`, or 1.5 s."""
    run = recorded.folder.parent.parent
    if not (run / crash).is_dir():
        return Finding("not run", None, f"nothing to compare with: {crash} is not part of the run")
    planned, crashed = (
        _median(run / name, tuple(paths), name == crash) for name in (recorded.folder.parent.name, crash)
    )
    if planned is None or crashed is None:
        return unknown(f"no outage was measured in {recorded.experiment if planned is None else crash}")
    share = round(100 * planned / max(crashed, 1), 1)
    told = f"{planned / 1000:.1f} s (median), {share:g} % of the {crashed / 1000:.1f} s of {crash}"
    if share > bound and planned > CHEAP_MS:
        return Finding("fail", share, f"{told} (allowed: {bound:g} % or {CHEAP_MS / 1000:g} s)")
    return Finding("pass", share, told)


def _median(experiment: Path, paths: tuple[str, ...], crash: bool) -> float | None:
    found = [_longest(folder, paths, crash) for folder in sorted(experiment.glob("round-*"))]
    return median(known) if (known := [ms for ms in found if ms is not None]) else None


@cache
def _longest(folder: Path, paths: tuple[str, ...], crash: bool) -> float | None:
    """Return the longest outage (ms) of `paths` in a round; None if it was not measured.

    It begins with the first failed write, since a leader that must hand over keeps serving for a moment. A crash
    with late clients is left out, because it would make the planned change look cheap.
    """
    recorded = load(folder)
    if recorded.t0 is None or recorded.lacks(HISTORY, TIMELINE) or (crash and disturbance(recorded)):
        return None
    found = [outage(recorded.on(path), recorded.t0, path) for path in map(recorded.named, paths)]
    return None if any(path.ms is None for path in found) else max(path.downtime_ms for path in found)
