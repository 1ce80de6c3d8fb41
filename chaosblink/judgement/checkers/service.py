"""Checks that a round begins and ends in normal service, by the errors and the latency of each client.

It compares a client's last window with its last one before the fault. A window is about 50 operations, and lasts 3 to
10 s. An operation is bad if it fails or is too slow. In this module, `begun` is when the fault's injection began, and
`calm` is when every client had recovered (both in ns). A prober is a client that starts operations at a fixed rate.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from itertools import dropwhile
from statistics import median

from chaosblink.history import Operation
from chaosblink.judgement.checkers import relapses
from chaosblink.judgement.checkers.coverage import too_thin
from chaosblink.judgement.checkers.facts import Fact, What, errors_of, names
from chaosblink.judgement.checkers.failures import described, failures_of
from chaosblink.judgement.checkers.finding import Finding, Kind, checks, milliseconds, unknown
from chaosblink.judgement.checkers.outage import outage_of
from chaosblink.judgement.checkers.rounds import T0, Round
from chaosblink.judgement.checkers.windows import SHORTEST_NS, fills_a_window, last_window
from chaosblink.recording.clients import Client
from chaosblink.recording.files import APPLICATIONS, HISTORY, TIMELINE


@dataclass(frozen=True, slots=True)
class Tolerance:
    """How much slower a quantile of the latency may be after a fault: by a factor, plus a time."""

    name: str
    quantile: float
    factor: float
    plus_ms: float
    fewest: int
    """The fewest operations that the later window needs for this comparison."""


TOLERANCES = (
    Tolerance("median", quantile=0.5, factor=3, plus_ms=100, fewest=5),
    Tolerance("90th percentile", quantile=0.9, factor=3, plus_ms=750, fewest=1),
)
STRAYS = 1
"""How many bad operations a window may have. The run waits for a clean window, but one may fail before it stops."""
RECENT = 3
"""A rare kind of request is compared by its last three operations, even if they precede the last window."""


@checks(HISTORY, APPLICATIONS, TIMELINE, T0, kind=Kind.LATENCY)
def normal_service(recorded: Round, bound: float, margin: float = 1.0) -> Finding:
    """Check that at most `bound` clients have more errors or higher latency at the round's end than before the fault.

    A client also counts if it was without service for over 3 s between the previous round and the fault.
    `margin` is a factor on the tolerances for latency.
    """
    clients = list(recorded.clients.values())
    begun = fault_begun(recorded)
    calm = calm_since(clients, fault_over=max(recorded.hit_at, recorded.reverted or 0))
    rare_failures = {path: Fact(What.RELAPSES, [path], detail=why) for path, why in still_failing(recorded).items()}

    def trouble(client: Client) -> Fact | None:
        return down_before(client, begun) or abnormal(client, begun, calm, margin) or rare_failures.get(client.path)

    worse = [fact for client in clients if (fact := trouble(client))]
    if len(worse) > bound:
        first_few = names([str(fact) for fact in worse])
        return replace(Finding.of("fail", len(worse), *worse), why=first_few)
    if failed_baseline := [str(fact) for client in clients if (fact := failing(until(client, begun)))]:
        return unknown(f"before the fault, {names(failed_baseline)}")
    if thin := [why for each in clients if (why := _too_short(recorded, each, begun))]:
        return unknown(names(thin))
    return Finding("pass", len(worse), f"{len(clients)} clients were served as well as before the fault")


def still_failing(recorded: Round) -> dict[str, str]:
    """Return a sentence for each path whose rare failures went on for as long as the run watched."""
    since = recorded.settings.get(relapses.IN_DOUBT_SINCE)
    return relapses.lasting(recorded.clients.values(), fault_begun(recorded), since) if since else {}


def fault_begun(recorded: Round) -> int:
    """Return when the injection of the round's first fault began (ns). Its effect may show from then on."""
    return min([recorded.hit_at, *(event.at for event in recorded.faults("injecting"))])


def until(client: Client, moment: int) -> Client:
    """Return the client with only the operations that had ended by `moment`, ignoring failures at its start-up."""
    ended = (op for op in client.operations if op.end <= moment)
    return replace(client, operations=list(dropwhile(lambda op: op.outcome != "ok", ended)))


def calm_since(clients: Iterable[Client], fault_over: int) -> int:
    """Return the time (ns) by which the fault was over and every client had recovered once."""
    return max([fault_over, *(outage_of(each, fault_over).failures.recovered_at or 0 for each in clients)])


def _too_short(recorded: Round, client: Client, begun: int) -> str:
    """Return why a client's recording is too thin. A prober also needs a whole window before and after the fault."""
    if thin := too_thin(recorded, client.path, recorded.hit_at):
        return thin
    after = [op for op in client.operations if op.start > recorded.hit_at]
    for side, operations in {"before": until(client, begun).operations, "after": after}.items():
        ns = operations[-1].start - operations[0].start if operations else 0
        if client.is_prober and not fills_a_window(len(operations), ns):
            return f"{client.title} was recorded for only {milliseconds(ns):g} ms {side} the fault"
    return ""


def down_before(client: Client, begun: int) -> Fact | None:
    """Return for how long a client was without service before `begun` (ns); None if it was at most 3 s."""
    before = until(client, begun)
    if sum(op.outcome != "ok" for op in before.operations) <= STRAYS:
        return None
    first_success = before.operations[0].end
    down_ms = round(sum(failures_of(before, first_success).lengths_ms), 1)
    if down_ms <= milliseconds(SHORTEST_NS):
        return None
    return Fact(What.DOWN_BEFORE, [client.title], ms=down_ms, errors=errors_of(before.operations))


def failing(client: Client, strays: int = STRAYS) -> Fact | None:
    """Return the errors in a client's last window; None if at most `strays` operations were bad."""
    window = last_window(client.operations)
    if (bad := sum(op.outcome != "ok" for op in window)) <= strays:
        return None
    return Fact(What.FAILING, [client.title], count=bad, of=len(window), errors=errors_of(window))


def abnormal(client: Client, begun: int, calm: int, margin: float = 1.0) -> Fact | None:
    """Return how a client's final service is worse than it was before `begun` (ns); None if it is not.

    Operations before `calm` belong to the outage. With a `margin` below 1, only that share of each tolerance applies.
    """
    if errors := failing(client):
        return errors
    before = until(client, begun)
    window = last_window(client.operations)
    # A client that waits for its answers is compared by kind of request. A prober has one kind, without a name.
    waits_for_answers = bool(client.pause_ms)
    baselines = before.by_request() if waits_for_answers else {"": last_window(before.operations)}
    for request, operations in client.by_request().items():
        name = described(client, request)
        latest = latest_operations(operations, window[0].start, calm)
        if len(latest) > STRAYS and all(op.outcome != "ok" for op in latest):
            return Fact(What.FAILED_TO_THE_END, [name], errors=errors_of(latest))
        if slowdown := _slower(name, baselines.get(request, ()), latest, margin):
            return slowdown
    return None


def latest_operations(operations: Sequence[Operation], since: int, calm: int) -> list[Operation]:
    """Return the operations from `since` (ns) on or, if they are rare, the last ones after `calm`."""
    later = [op for op in operations if op.start >= since]
    return later if len(later) >= RECENT else [op for op in operations[-RECENT:] if op.start > calm]


def _slower(name: str, earlier: Sequence[Operation], later: Sequence[Operation], margin: float) -> Fact | None:
    """Return how the later latencies exceed a tolerance over the earlier ones; None if they do not."""
    before = _latencies(earlier)
    after = _latencies(later)
    for tolerance in TOLERANCES:
        if not before or len(after) < tolerance.fewest:
            continue
        was = quantile(before, tolerance.quantile)
        now = quantile(after, tolerance.quantile)
        tolerated_rise = (tolerance.factor - 1) * was + tolerance.plus_ms
        allowed = was + margin * tolerated_rise
        if now > allowed:
            return Fact(What.STAYED_SLOW, [name], ms=now, was_ms=was, limit_ms=round(allowed), detail=tolerance.name)
    return None


def _latencies(operations: Iterable[Operation]) -> list[float]:
    return sorted(milliseconds(op.end - op.start) for op in operations if op.outcome == "ok")


def quantile(ordered: Sequence[float], share: float) -> float:
    """Return the measured value at or below this quantile, so that one outlier among few does not decide."""
    return ordered[int(share * (len(ordered) - 1))]


@dataclass(frozen=True, slots=True)
class Phase:
    """A client's operations in one part of a round. Rate and latencies cover only the good operations."""

    operations: int
    bad: int
    per_second: float | None
    median_ms: float | None
    p99_ms: float | None


def phases(recorded: Round, path: str) -> dict[str, Phase] | None:
    """Return how a client was served before, during and after the fault; None if that was not recorded.

    `during` lasts until the fault is undone, the client has recovered and redundancy is back.
    """
    client = recorded.clients.get(path)
    if recorded.t0 is None or client is None or not client.operations:
        return None
    t0 = recorded.t0
    operations = client.operations
    last = operations[-1].start
    outage = outage_of(client, t0)
    recovered_at = t0 + int(outage.failures.recovery_ms * 1e6) if outage.ended else last
    redundant_at = t0 + int((recorded.settings.get("redundant_ms") or 0) * 1e6)
    over = max(recovered_at, recorded.reverted or t0, redundant_at)
    return {
        "before": _phase([op for op in operations if op.end <= t0], t0 - operations[0].start),
        "during": _phase([op for op in operations if op.end > t0 and op.start <= over], min(over, last) - t0),
        "after": _phase([op for op in operations if op.start > over], last - over),
    }


def _phase(operations: Sequence[Operation], length_ns: int) -> Phase:
    good = _latencies(operations)
    return Phase(
        operations=len(operations),
        bad=len(operations) - len(good),
        per_second=round(len(good) / (length_ns / 1e9), 1) if length_ns > 0 else None,
        median_ms=round(median(good), 1) if good else None,
        p99_ms=good[len(good) * 99 // 100] if good else None,
    )
