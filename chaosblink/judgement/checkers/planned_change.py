"""Checks that a planned switchover costs less downtime than a crash of the same leader in the same run.

Unlike other checkers, it reads all rounds of both experiments, and compares their medians. A time is "not timed" if it
missed its bound, but our own machine was too slow to blame the platform.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cache
from pathlib import Path
from statistics import median

from chaosblink.judgement.checkers.coverage import disturbance, stalls
from chaosblink.judgement.checkers.facts import Fact, What
from chaosblink.judgement.checkers.failures import on_the_clock
from chaosblink.judgement.checkers.finding import Finding, Kind, checks, milliseconds, unknown
from chaosblink.judgement.checkers.outage import outage_of
from chaosblink.judgement.checkers.rounds import T0, Round, superseded
from chaosblink.judgement.checkers.slowness import FULL, TOO_SMALL, extended, full_before, starved, untimed
from chaosblink.judgement.checkers.windows import overlap, total_ms
from chaosblink.recording.files import HISTORY, TIMELINE
from chaosblink.recording.round_folder import load

CHEAP_MS = 1500.0
"""A planned change that takes at most this long passes, however quick the crash is."""


@checks(HISTORY, TIMELINE, T0, kind=Kind.COMPARISON, sampled=False)
def cheaper_than(recorded: Round, bound: float, paths: Sequence[str], crash: str) -> Finding:
    """Check that the median outage of writes is at most 1.5 s, or `bound` % of that in the experiment `crash`."""
    run = recorded.folder.parent.parent
    if not (run / crash).is_dir():
        return Finding("not run", None, f"nothing to compare with: {crash} is not part of the run")
    switchovers, crashes = (_rounds(run / name, tuple(paths)) for name in (recorded.folder.parent.name, crash))
    # A stall of our clients lengthens a crash, which would make the planned change look cheap.
    on_time = [each for each in crashes if not each.late_clients]
    crashes = on_time or [replace(each, ms=each.ms - each.stalled_ms) for each in crashes]
    if not switchovers or not crashes:
        return unknown(f"no outage was measured in {crash if switchovers else recorded.experiment}")
    planned, crashed = (median(each.ms for each in found) for found in (switchovers, crashes))
    share = round(100 * planned / max(crashed, 1), 1)
    summary = f"{planned / 1000:.1f} s (median), {share:g} % of the {crashed / 1000:.1f} s of {crash}"
    if share <= bound or planned <= CHEAP_MS:
        return Finding("pass", share, summary)
    summary += f" (allowed: {bound:g} % or {CHEAP_MS / 1000:g} s)"
    allowed = max(crashed * bound / 100, CHEAP_MS)
    fact = Fact(What.SHARE_OF_CRASH, ms=planned, was_ms=crashed, limit_ms=allowed, detail=summary)
    if planned <= extended(allowed, median(each.untimed_ms for each in switchovers)):
        return Finding.of("not timed", share, fact, "the machine was slow meanwhile")
    if all(each.starved for each in switchovers if each.ms >= planned):
        return Finding("not timed", share, too_small=True).plus(fact, TOO_SMALL)
    if all(each.full_before for each in switchovers if each.ms >= planned):
        return Finding.of("not timed", share, fact, FULL)
    return Finding.of("fail", share, fact)


@dataclass(frozen=True, slots=True)
class _Cost:
    """The downtime of the worst path in one round, and how much of it does not count."""

    ms: float
    untimed_ms: float
    """The part of it in which the machine was slow, or our clients stood still."""
    stalled_ms: float
    """The part of it in which our clients stood still."""
    late_clients: bool
    starved: bool
    """Whether the machine was slow and had no idle CPU meanwhile."""
    full_before: bool
    """Whether its cores were full before the fault."""
    outline: Round
    """The round without its recordings."""


def _rounds(experiment: Path, paths: tuple[str, ...]) -> list[_Cost]:
    found = [cost for folder in sorted(experiment.glob("round-*")) if (cost := _cost(folder, paths))]
    left_out = superseded(each.outline for each in found)
    return [_timed_attempt(each, found) for each in found if each.outline.number not in left_out]


def _timed_attempt(last: _Cost, every: list[_Cost]) -> _Cost:
    """Return an earlier attempt in place of a repeat, if only the repeat's outage fell on a slow machine."""
    repeat = last.outline
    if not (repeat.rules.held_is_down and repeat.settings.get("retimes") and last.untimed_ms):
        return last
    attempts = (each for each in every if (each.outline.repeats or each.outline.number) == repeat.repeats)
    return next((each for each in attempts if not (each.untimed_ms or "own_trouble" in each.outline.settings)), last)


@cache
def _cost(folder: Path, paths: tuple[str, ...]) -> _Cost | None:
    """Return a round's downtime; None if it was not measured."""
    recorded = load(folder)
    if recorded.t0 is None or recorded.lacks(HISTORY, TIMELINE):
        return None
    found = [outage_of(recorded.users_of(recorded.named(path))[0], recorded.t0) for path in paths]
    if not all(path.failures.recovered for path in found):
        return None
    by_path = [path.spans if recorded.rules.held_is_down else path.failures.spans for path in found]
    spans = max((on_the_clock(each, recorded.t0) for each in by_path), key=total_ms)
    slow_ms, stalled_ms = (milliseconds(overlap(each, spans)) for each in (untimed(recorded), stalls(recorded)))
    return _Cost(
        total_ms(spans),
        slow_ms,
        stalled_ms,
        late_clients=bool(disturbance(recorded)),
        starved=starved(recorded, spans),
        full_before=full_before(recorded),
        outline=recorded.outline(),
    )
