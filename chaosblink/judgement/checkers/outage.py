"""Measures how long a path was unavailable after the fault, and compares that with a bound.

A path is one client's route to one store, such as `vault/fresh`. t0 is the moment at which the fault took effect. A
path has recovered once it has had a window: about 50 good operations in a row (`windows`). A prober is a client that
starts operations at a fixed rate, without waiting for earlier ones. Other clients wait for each answer.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import pairwise

from chaosblink.history import Operation
from chaosblink.judgement.checkers.coverage import too_thin
from chaosblink.judgement.checkers.facts import ONLY_AFTER_UNDO, Fact, What, errors_of
from chaosblink.judgement.checkers.finding import Finding, Kind, checks, milliseconds, unknown
from chaosblink.judgement.checkers.rounds import T0, Round
from chaosblink.judgement.checkers.unaided import waited_for_undo
from chaosblink.judgement.checkers.windows import (
    SHORTEST_NS,
    Span,
    by_outcome,
    fills_a_window,
    joined,
    overlap,
)
from chaosblink.recording.clients import TOO_SLOW, Client
from chaosblink.recording.files import HISTORY, TIMELINE
from chaosblink.recording.verdicts import WORST_FIRST, Judgement

RETRY_NS = 1_100_000_000
"""A client that tries again within this time after a failure is still waiting; stock clients pause for up to 1 s."""
_LUCKY_NS, _LUCKY_OPERATIONS = 1_000_000_000, 2
"""Successes that last less than this time, or are no more than this many, may be luck and are no service."""


@dataclass(frozen=True, slots=True)
class Outage:
    """The outage of one path after t0. Times are in ms, except `recovered_at`, which is in ns of the run's clock.

    `ms` is None if the path never recovered or the history ends too early. Then `why` says which, and `at_least_ms` is
    a lower bound. `failed` counts every bad operation.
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
    served_ms: float = 0.0
    """The part of `whole_at_least_ms` in which the path worked, but for less than a window. Promises ignore it."""
    down_spans: tuple[tuple[float, float], ...] = ()
    """The stretches that make up `down_ms`, in ms after t0."""

    @property
    def down_ms(self) -> float:
        """The time for which users really had no service. One late failure is not an outage since the fault."""
        return round(self.whole_at_least_ms - self.served_ms, 1)

    @property
    def whole_ms(self) -> float | None:
        """The time without service over all outages of the round; None unless the path is back at the end."""
        return None if self.ms is None or self.down_at_end else self.whole_at_least_ms

    @property
    def whole_at_least_ms(self) -> float:
        """A lower bound on `whole_ms`: the time until the first recovery, plus every later interruption."""
        if self.ms is None:
            return self.at_least_ms
        return round(self.ms + sum(max(0.0, end - max(start, self.ms)) for start, end in self.spans), 1)


@checks(HISTORY, TIMELINE, T0, kind=Kind.OUTAGE, has_formula=True)
def check(recorded: Round, bound: float, paths: Sequence[str]) -> Finding:
    """Check that each of `paths` recovers within `bound` ms, and is down for no longer than that in total."""
    return worst([judged(recorded, client, bound) for client in _clients(recorded, paths)])


def _clients(recorded: Round, paths: Sequence[str]) -> list[Client]:
    return [client for path in paths for client in recorded.users_of(recorded.named(path))]


def worst(findings: Sequence[Finding]) -> Finding:
    """Return one finding for several paths: the worst verdict, the largest value, every reason."""
    verdict: Judgement = min((finding.verdict for finding in findings), key=WORST_FIRST.index, default="unknown")
    measured = [finding.measured for finding in findings]
    known = [value for value in measured if value is not None]
    why = "; ".join(finding.why for finding in findings if finding.verdict == verdict and finding.why)
    facts = [fact for finding in findings if finding.verdict == verdict for fact in finding.stated]
    return Finding(verdict, max(known) if known and len(known) == len(measured) else None, why, facts=facts)


def outage(operations: Iterable[Operation], t0: int, path: str = "") -> Outage:
    """Measure one path's outage from the operations invoked after `t0` (ns)."""
    after = sorted((op for op in operations if op.start > t0), key=lambda op: op.start)
    path = path or (after[0].path if after else "")
    if not after:
        return Outage(path, None, 0.0, why=f"no operation on {path} after the fault")
    recovered_at, why = _recovery(after, path)
    failures = [op for op in after if op.outcome != "ok"]
    ms: float | None = None
    if recovered_at is not None:
        ms = milliseconds(recovered_at - t0) if failures and failures[0].start < recovered_at else 0.0
    at_least_ms = ms if ms is not None else milliseconds(failures[-1].start - t0 if failures else 0)
    down = after[-1].outcome != "ok"
    if down and not why:
        why = f"{path} was back but failed again until the end"
    found = Outage(path, ms, at_least_ms, recovered_at=recovered_at, why=why, down_at_end=down)
    interruptions = _interruptions(after)
    return _with_service(_with_counts(found, after, interruptions, t0), after, interruptions, t0)


def _with_counts(found: Outage, after: list[Operation], interruptions: list[Span], t0: int) -> Outage:
    """Add the figures that follow from the operations after t0 and from their interruptions."""
    downtimes = [end - start for start, end in interruptions]
    failed = sum(op.outcome != "ok" for op in after)
    return replace(
        found,
        downtime_ms=milliseconds(sum(downtimes)),
        longest_downtime_ms=milliseconds(max(downtimes, default=0)),
        longest_gap_ms=milliseconds(_longest_gap(after, t0)),
        failed=failed,
        operations=len(after),
        interruptions=len(interruptions),
        availability=1 - failed / len(after),
        spans=tuple((milliseconds(start - t0), milliseconds(end - t0)) for start, end in interruptions),
    )


def _with_service(found: Outage, after: list[Operation], interruptions: list[Span], t0: int) -> Outage:
    """Add how much of the time that counts as outage really had service, and the stretches that had none."""
    spans_ms = [(0.0, found.at_least_ms), *(found.spans if found.ms is not None else ())]
    counted = joined((t0 + round(start * 1e6), t0 + round(end * 1e6)) for start, end in spans_ms)
    served = _served_between(after, interruptions, t0)
    down = _minus(counted, served)
    return replace(
        found,
        served_ms=milliseconds(overlap(counted, served)),
        down_spans=tuple((milliseconds(start - t0), milliseconds(end - t0)) for start, end in down if start < end),
    )


def _served_between(after: list[Operation], interruptions: list[Span], t0: int) -> list[Span]:
    """Return the stretches of service before and between the interruptions.

    Steady successes are service if they last 3 s, or longer than one of the interruptions beside them.
    """
    success_times = sorted(op.end for op in after if op.outcome == "ok")
    served = []
    for (previous_start, start), (end, next_end) in pairwise([(t0 - SHORTEST_NS, t0), *interruptions]):
        successes = success_times[bisect_left(success_times, start) : bisect_right(success_times, end)]
        is_long = end - start >= max(_LUCKY_NS, min(SHORTEST_NS, start - previous_start, next_end - end))
        is_steady = all(later - earlier < SHORTEST_NS for earlier, later in pairwise([start, *successes, end]))
        if is_long and is_steady and len(successes) > _LUCKY_OPERATIONS:
            served.append((start, end))
    return served


def _minus(spans: list[Span], removed: list[Span]) -> list[Span]:
    """Return the parts of `spans` that lie outside all of `removed`."""
    for start, end in removed:
        parts = [part for first, last in spans for part in ((first, min(last, start)), (max(first, end), last))]
        spans = [(first, last) for first, last in parts if first < last]
    return spans


def outage_of(client: Client, t0: int) -> Outage:
    """Measure the outage of any client after `t0` (ns). Every checker and the report get the same result."""
    known: dict[int, Outage] = client.outages
    if t0 not in known:
        known[t0] = outage(client.operations, t0, client.path) if client.is_prober else _of_waiting(client, t0)
    return known[t0]


def _of_waiting(client: Client, t0: int) -> Outage:
    """Measure the outage of a client that waits for each answer. Its pauses prove neither service nor an outage.

    Each kind of request is measured alone, and is unavailable during each series of bad operations. Good service after
    `t0` or between two interruptions counts only if it lasts 3 s.
    """
    by_request = {name: [op for op in ops if op.end > t0] for name, ops in client.by_request().items()}
    after = [op for ops in by_request.values() for op in ops]
    if not after:
        return Outage(client.path, None, 0.0, why=f"no operation of {client.title} after the fault")
    away = [(max(start, t0), end) for ops in by_request.values() for start, end in _bad_series(ops, client.arrives)]
    spans = joined([(t0, t0), *away], SHORTEST_NS)
    down = [name for name, ops in by_request.items() if ops and ops[-1].outcome != "ok"]
    back, watched = spans[0][1], max(op.end for op in after) - spans[0][1]
    why = f"{described(client, down[0])} did not recover" if down else ""
    if not why and watched < SHORTEST_NS:
        why = f"the recording ends too soon after {client.title} was back ({watched / 1e9:.1f} s)"
    ms = milliseconds(back - t0) if watched >= SHORTEST_NS else None
    found = Outage(client.path, ms, milliseconds(back - t0), recovered_at=back, why=why, down_at_end=bool(down))
    found = _with_counts(found, after, [(start, end) for start, end in spans if end > start], t0)
    return _with_service(found, after, joined(away), t0)


def _bad_series(operations: list[Operation], arrives: bool) -> list[Span]:
    """Return the span of each series of bad operations, including a prompt retry after its last failure.

    If people keep arriving, a later person's success ends the span, as for a prober, although earlier ones still wait.
    """
    spans: list[Span] = []
    last_bad = None
    for series in by_outcome(operations):
        if series[0].outcome != "ok":
            spans.append((series[0].start, max(op.end for op in series)))
            last_bad = series[-1]
        elif last_bad and arrives and (served := min(op.end for op in series)) < spans[-1][1]:
            spans[-1] = (spans[-1][0], served)
        elif last_bad and last_bad.reason != TOO_SLOW and series[0].start - last_bad.end <= RETRY_NS:
            spans[-1] = (spans[-1][0], max(spans[-1][1], series[0].end))
    return spans


def described(client: Client, request: str) -> str:
    """Return a client's name in a sentence, with the kind of request if it has several."""
    return f"{client.title} ({request})" if request else client.title


def judged(recorded: Round, client: Client, bound: float, healed: int | None = None) -> Finding:
    """Compare a client's total time without service with the bound, counting from `healed` (ns) if given, else t0."""
    since = recorded.hit_at if healed is None else healed
    found = outage_of(client, since)
    whole, errors = found.whole_ms, errors_of(op for op in client.operations if op.end > since)
    fact = partial(Fact, clients=[client.title], ms=found.whole_at_least_ms, limit_ms=bound, errors=errors)
    if whole is None:
        late = found.whole_at_least_ms > bound
        return Finding.of("fail" if late else "unknown", None, fact(What.NOT_BACK, detail=found.why))
    if healed is None and (aided := waited_for_undo(recorded, client)):
        return Finding.of("fail", whole, fact(What.DOWN_AT_UNDO, needed_undo=aided == ONLY_AFTER_UNDO))
    back = What.BACK if healed is None else What.BACK_AFTER_END
    if whole > bound and found.served_ms:
        return within(client, whole, bound, fact(What.UNSTEADY, was_ms=found.down_ms))
    if whole > bound:
        what = What.UNAVAILABLE if healed is None and whole == found.ms else back
        return within(client, whole, bound, fact(what, was_ms=found.ms))
    if thin := too_thin(recorded, client.path, found.recovered_at):
        return unknown(thin)
    return within(client, whole, bound, Fact(back, [client.title], ms=whole, was_ms=found.ms))


def within(client: Client, ms: float, bound: float, fact: Fact | str) -> Finding:
    """Compare a time without service with its bound; not timed if the prober's interval could hide the difference."""
    if ms - client.blind_ms > bound:
        return Finding.of("fail", ms, fact)
    if max(ms, client.blind_ms) > bound:
        return Finding.of("not timed", ms, fact, Fact(What.SPARSE, ms=client.blind_ms, detail="its operations"))
    return Finding.of("pass", ms, fact)


def commonest_errors(operations: Iterable[Operation]) -> str:
    """Return the commonest reasons of bad operations, as the end of a sentence."""
    reasons = ", ".join(each.worded(plain=False) for each in errors_of(operations))
    return reasons and f": {reasons}"


def _recovery(after: list[Operation], path: str) -> tuple[int | None, str]:
    """Return the start (ns) of the first series of successes that fills a window, or why there is none."""
    every = by_outcome(after)
    for series, following in pairwise([*every, after[-1:]]):
        if series[0].outcome == "ok" and fills_a_window(len(series), following[0].start - series[0].start):
            return min(op.end for op in series), ""
    last = every[-1]
    if last[0].outcome != "ok":
        return None, f"{path} did not recover"
    seconds = (last[-1].start - last[0].start) / 1e9
    return None, f"the recording ends too soon after {path} was back ({seconds:.1f} s, {len(last)} successes)"


def _interruptions(after: list[Operation]) -> list[tuple[int, int]]:
    """Return start and end (ns) of each interruption: from the first failure's start to the next success.

    Queued operations end late, so that these times can overlap; overlapping ones count as one.
    """
    away: list[tuple[int, int]] = []
    back = None
    for group in reversed(by_outcome(after)):
        if group[0].outcome == "ok":
            back = min(*(op.end for op in group), back or group[0].end)
            continue
        end = back or max(op.end for op in group)
        away.append((group[0].start, max(end, group[0].start)))
    return joined(away)


def _longest_gap(after: list[Operation], t0: int) -> int:
    """Return the longest time (ns) without a success from t0 to the last operation. It shows stalls without errors."""
    moments = [t0, *sorted(op.end for op in after if op.outcome == "ok"), max(op.start for op in after)]
    return max(later - earlier for earlier, later in pairwise(sorted(moments)))


@checks(HISTORY, TIMELINE, T0, kind=Kind.OUTAGE)
def each_outage(recorded: Round, bound: float, paths: Sequence[str]) -> Finding:
    """Check that no outage of `paths` after t0 lasts longer than `bound` ms, and that each path is back at the end."""
    return worst([_each(recorded, client, bound) for client in _clients(recorded, paths)])


def _each(recorded: Round, client: Client, bound: float) -> Finding:
    """Compare a client's longest interruption with the bound."""
    found, path = outage_of(client, recorded.hit_at), client.title
    longest = found.longest_downtime_ms
    if longest > bound:
        return within(client, longest, bound, Fact(What.INTERRUPTED, [path], ms=longest, limit_ms=bound))
    if found.ms is None:
        return unknown(found.why)
    if found.down_at_end:
        return unknown(f"the recording of {path} ends while it is unavailable")
    if thin := too_thin(recorded, found.path, found.recovered_at):
        return unknown(thin)
    times = f"{found.interruptions} times, for up to {longest:g} ms" if found.interruptions else "at no time"
    return within(client, longest, bound, f"{path} was unavailable {times}")


@checks(HISTORY, TIMELINE, T0, kind=Kind.RECOVERY)
def after_heal(recorded: Round, bound: float, paths: Sequence[str]) -> Finding:
    """Check that each of `paths` is back within `bound` ms after the fault ends. A path that was back before has 0."""
    healed = recorded.reverted
    if healed is None:
        return unknown("the end of the fault was not recorded")
    return worst([judged(recorded, client, bound, healed) for client in _clients(recorded, paths)])


@checks(kind=Kind.SETTINGS, has_formula=True, sampled=False)
def configured(recorded: Round, bound: float) -> Finding:
    """Check that the component's outage formula, filled in with the live settings, gives at most `bound` ms."""
    ms = configured_ms(recorded)
    if ms is None:
        return unknown(f"round.json has no configured bound for {recorded.component}")
    formula = recorded.settings["bounds"][recorded.component].get("formula", "")
    if ms > bound:
        return Finding.of("fail", ms, Fact(What.SETTINGS_TOO_SLOW, ms=ms, limit_ms=bound, detail=formula))
    return Finding("pass", ms, f"the current settings allow an outage of {ms:g} ms ({formula})")


def configured_ms(recorded: Round) -> float | None:
    """Return the configured bound of the component under fault in ms, None if round.json has none."""
    try:
        return float(recorded.settings["bounds"][recorded.component]["ms"])
    except (LookupError, TypeError, ValueError):
        return None


@checks(HISTORY, TIMELINE, kind=Kind.OUTAGE, has_formula=True, sampled=False)
def below_configured(recorded: Round, bound: float | None, paths: Sequence[str]) -> Finding:
    """Check that each of `paths` is back within `bound` ms or, without a bound, within what the live settings allow."""
    allowed = configured_ms(recorded) if bound is None else bound
    if allowed is None:
        return unknown(recorded.lacks() or f"round.json has no configured bound for {recorded.component}")
    return check(recorded, allowed, paths=paths)
