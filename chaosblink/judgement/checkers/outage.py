"""Measures how long a path was unavailable after the fault (rule 5), and compares that with a bound."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import groupby, pairwise

from chaosblink.history import Operation
from chaosblink.judgement.checkers.coverage import too_thin
from chaosblink.judgement.checkers.finding import Finding, Judgement, checks, milliseconds, unknown
from chaosblink.judgement.checkers.rounds import HISTORY, T0, TIMELINE, Round

STAYS_UP_NS = 3_000_000_000
STAYS_UP_SUCCESSES = 50
STAYS_UP_SLOW_NS = 10_000_000_000
"""A path is back when it then stays up for 3 s and 50 successes, or for 10 s: measuring rule 5."""


@dataclass(frozen=True, slots=True)
class Outage:
    """One path after t0; times in ms, `recovered_at` in ns of the run's clock.

    `ms` is None when the path never came back or the history ends too early; then `at_least_ms` is what is certain
    and `why` says which of the two it was. `failed` counts every operation that is not `ok`.
    """

    path: str
    ms: float | None
    at_least_ms: float
    downtime_ms: float = 0.0
    longest_downtime_ms: float = 0.0
    longest_gap_ms: float = 0.0
    failed: int = 0
    operations: int = 0
    interruptions: int = 0
    availability: float | None = None
    recovered_at: int | None = None
    why: str = ""
    down_at_end: bool = False
    spans: tuple[tuple[float, float], ...] = ()
    """Start and end of each interruption, in ms after t0."""

    @property
    def whole_ms(self) -> float | None:
        """The time without service over all outages of the round; None unless the path is back at the end."""
        return None if self.ms is None or self.down_at_end else self.whole_at_least_ms

    @property
    def whole_at_least_ms(self) -> float:
        """What is certain of that time: until the first recovery, or the sum of all outages if that is longer."""
        return max(self.at_least_ms, self.downtime_ms) if self.ms is not None else self.at_least_ms


@checks(HISTORY, TIMELINE, T0, timing=True)
def check(recorded: Round, bound: float, paths: Sequence[str]) -> Finding:
    """Every one of `paths` is back within `bound` ms and is not down for longer than that in total."""
    outages = [outage(recorded.on(recorded.named(path)), recorded.hit_at, recorded.named(path)) for path in paths]
    return worst([_judge(recorded, found, bound) for found in outages])


def worst(findings: Sequence[Finding]) -> Finding:
    """Return one finding for several paths: the worst verdict, the largest value, every reason."""
    order: tuple[Judgement, ...] = ("fail", "unknown", "pass")
    verdict: Judgement = min((finding.verdict for finding in findings), key=order.index, default="unknown")
    measured = [finding.measured for finding in findings]
    known = [value for value in measured if value is not None]
    why = "; ".join(finding.why for finding in findings if finding.verdict == verdict and finding.why)
    return Finding(verdict, max(known) if known and len(known) == len(measured) else None, why)


def outage(operations: Iterable[Operation], t0: int, path: str = "") -> Outage:
    """Measure one path's outage from the operations invoked after `t0` (ns)."""
    after = sorted((op for op in operations if op.start > t0), key=lambda op: op.start)
    path = path or (after[0].path if after else "")
    if not after:
        return Outage(path, None, 0.0, why=f"no operation on {path} after the fault")
    recovered_at, why = _recovery(after, path)
    spans = _interruptions(after)
    downtimes = [end - start for start, end in spans]
    failures = [op for op in after if op.outcome != "ok"]
    ms: float | None = None
    if recovered_at is not None:
        ms = milliseconds(recovered_at - t0) if failures and failures[0].start < recovered_at else 0.0
    return Outage(
        path=path,
        ms=ms,
        at_least_ms=ms if ms is not None else milliseconds(failures[-1].start - t0 if failures else 0),
        downtime_ms=milliseconds(sum(downtimes)),
        longest_downtime_ms=milliseconds(max(downtimes, default=0)),
        longest_gap_ms=milliseconds(_longest_gap(after, t0)),
        failed=len(failures),
        operations=len(after),
        interruptions=len(downtimes),
        availability=1 - len(failures) / len(after),
        recovered_at=recovered_at,
        why=why or (f"{path} was back but failed again until the end" if after[-1].outcome != "ok" else ""),
        down_at_end=after[-1].outcome != "ok",
        spans=tuple((milliseconds(start - t0), milliseconds(end - t0)) for start, end in spans),
    )


def _judge(recorded: Round, found: Outage, bound: float, since: str = "") -> Finding:
    """Compare a path's whole time without service with the bound; `since` names its start, unless that is t0."""
    whole = found.whole_ms
    if whole is None:
        why = f"{found.why} (unavailable for at least {found.whole_at_least_ms:g} ms){_errors(recorded, found.path)}"
        return Finding("fail" if found.whole_at_least_ms > bound else "unknown", None, why)
    if whole <= bound and (thin := too_thin(recorded, found.path, found.recovered_at)):
        return unknown(thin)
    told = f"was back {found.ms:g} ms after {since}" if since else f"was back after {found.ms:g} ms"
    if whole != found.ms:
        told += f" but failed again: unavailable for {whole:g} ms in total"
    elif whole > bound and not since:
        told = f"was unavailable for {whole:g} ms"
    if whole > bound:
        return Finding("fail", whole, f"{found.path} {told} (allowed: {bound:g} ms)")
    return Finding("pass", whole, f"{found.path} {told}")


def _errors(recorded: Round, path: str) -> str:
    """Return a path's commonest errors after the fault, as the end of a sentence."""
    failed = [op for op in recorded.on(path) if op.start > recorded.hit_at and op.outcome != "ok" and op.reason]
    told = ", ".join(f"{count} x {reason}" for reason, count in Counter(op.reason for op in failed).most_common(3))
    return told and f": {told}"


def _recovery(after: list[Operation], path: str) -> tuple[int | None, str]:
    """Return the start (ns) of the first series of successes that is long enough (rule 5), or why there is none."""
    up_ns, successes = 0, 0
    for first, last in _series(after):
        successes, ends_at = last - first, after[last].start if last < len(after) else after[-1].start
        up_ns = ends_at - after[first].start if successes else 0
        often = up_ns >= STAYS_UP_NS and successes >= STAYS_UP_SUCCESSES
        if often or up_ns >= STAYS_UP_SLOW_NS:
            return min(op.end for op in after[first:last]), ""
    if after[-1].outcome != "ok":
        return None, f"{path} did not recover"
    seconds = up_ns / 1e9
    return None, f"the recording ends too soon after {path} was back ({seconds:.1f} s, {successes} successes)"


def _series(after: list[Operation]) -> list[tuple[int, int]]:
    """Return unbroken series of successes in order of start, as half-open ranges of positions."""
    ranges, position = [], 0
    for up, group in groupby(after, key=lambda op: op.outcome == "ok"):
        length = sum(1 for _ in group)
        if up:
            ranges.append((position, position + length))
        position += length
    return ranges


def _interruptions(after: list[Operation]) -> list[tuple[int, int]]:
    """Return start and end (ns) of each interruption: from the first failure's start to the next success.

    Queued operations end late, so that these times can overlap; overlapping ones count as one.
    """
    series = [list(group) for _, group in groupby(after, key=lambda op: op.outcome == "ok")]
    away: list[tuple[int, int]] = []
    back = None
    for group in reversed(series):
        if group[0].outcome == "ok":
            back = min(*(op.end for op in group), back or group[0].end)
            continue
        end = back or max(op.end for op in group)
        while away and away[-1][0] <= end:
            end = max(end, away.pop()[1])
        away.append((group[0].start, max(end, group[0].start)))
    return away[::-1]


def _longest_gap(after: list[Operation], t0: int) -> int:
    """Return the longest time (ns) without a success from t0 to the last operation, which also shows plain stalls."""
    moments = [t0, *sorted(op.end for op in after if op.outcome == "ok"), max(op.start for op in after)]
    return max(later - earlier for earlier, later in pairwise(sorted(moments)))


@checks(HISTORY, TIMELINE, T0, timing=True)
def each_outage(recorded: Round, bound: float, paths: Sequence[str]) -> Finding:
    """After t0 none of `paths` is down for longer than `bound` ms at a time, and each is back at the end."""
    return worst([_each(recorded, recorded.named(path), recorded.hit_at, bound) for path in paths])


def _each(recorded: Round, path: str, t0: int, bound: float) -> Finding:
    found = outage(recorded.on(path), t0, path)
    longest = found.longest_downtime_ms
    if longest > bound:
        return Finding("fail", longest, f"{path} was unavailable for {longest:g} ms at a time (allowed: {bound:g} ms)")
    if found.ms is None:
        return unknown(found.why)
    if found.down_at_end:
        return unknown(f"the recording of {path} ends while it is unavailable")
    if thin := too_thin(recorded, found.path, found.recovered_at):
        return unknown(thin)
    times = f"{found.interruptions} times, for up to {longest:g} ms" if found.interruptions else "at no time"
    return Finding("pass", longest, f"{found.path} was unavailable {times}")


@checks(HISTORY, TIMELINE, T0, timing=True)
def after_heal(recorded: Round, bound: float, paths: Sequence[str]) -> Finding:
    """Every one of `paths` is back within `bound` ms of the fault's end; 0 for one that was back before."""
    healed = recorded.reverted
    if healed is None:
        return unknown("the end of the fault was not recorded")
    outages = [outage(recorded.on(recorded.named(path)), healed, recorded.named(path)) for path in paths]
    return worst([_judge(recorded, found, bound, "the fault ended") for found in outages])


@checks()
def configured(recorded: Round, bound: float) -> Finding:
    """The component's formula, filled with the live settings, gives at most `bound` ms."""
    ms = configured_ms(recorded)
    if ms is None:
        return unknown(f"round.json has no configured bound for {recorded.component}")
    formula = recorded.settings["bounds"][recorded.component].get("formula", "")
    told = f"the current settings allow an outage of {ms:g} ms"
    if ms > bound:
        return Finding("fail", ms, f"{told}, but {bound:g} ms are promised ({formula})")
    return Finding("pass", ms, f"{told} ({formula})")


def configured_ms(recorded: Round) -> float | None:
    """Return the configured bound of the component under fault in ms, None if round.json has none."""
    try:
        return float(recorded.settings["bounds"][recorded.component]["ms"])
    except (LookupError, TypeError, ValueError):
        return None


@checks(HISTORY, TIMELINE, timing=True)
def below_configured(recorded: Round, bound: float | None, paths: Sequence[str]) -> Finding:
    """Every one of `paths` is back within `bound`; without one, within what the live settings allow."""
    allowed = configured_ms(recorded) if bound is None else bound
    if allowed is None:
        return unknown(recorded.lacks() or f"round.json has no configured bound for {recorded.component}")
    return check(recorded, allowed, paths=paths)
