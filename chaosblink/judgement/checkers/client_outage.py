"""Measures for how long one client was without service. Every checker, table and graph takes its figure from here."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from math import inf
from statistics import median

from chaosblink.history import LOCUST_PATH, Operation
from chaosblink.judgement.checkers.failures import Failures, failures_after, spans_of_bad_operations, spans_to_ms_after
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.spans import Span, merge_spans
from chaosblink.recording.clients import Client

MIN_HOLD_NS, MIN_HOLD_LATENCIES = 1_000_000_000, 3
"""A wait without a failure is an outage from this time on, if it is also this many times the usual latency."""
STALL_INTERVALS = 3
"""A steady prober has stalled if nothing succeeds for this many intervals, and for a third of the shortest outage."""
MAX_STEADY_INTERVAL_MS = 400
"""A prober with at most this interval stands for a stream of requests, so a hold counts from the last success."""
LUCKY_NS, LUCKY_OPERATIONS = 1_000_000_000, 2
"""Successes that last less than this time, or are no more than this many, may be luck and do not end an outage."""


@dataclass(frozen=True, slots=True)
class Outage:
    """When one path was down after t0."""

    path: str
    spans: tuple[tuple[float, float], ...]
    """Start and end of each interruption, in ms after t0."""
    failures: Failures

    @property
    def ms(self) -> float:
        """The time without service. It is only a lower bound unless the outage has `ended`."""
        return round(sum((end - start for start, end in self.spans), 0.0), 1)

    @property
    def longest_ms(self) -> float:
        """The longest interruption."""
        return round(max((end - start for start, end in self.spans), default=0.0), 1)

    @property
    def ended(self) -> bool:
        """Whether the path was seen to recover, and was up at the end."""
        return self.failures.recovered and not self.down_at_end

    @property
    def down_at_end(self) -> bool:
        """Whether the path's last operation was bad."""
        return self.failures.down_at_end

    @property
    def failed(self) -> int:
        """How many of its `operations` were bad."""
        return self.failures.failed

    @property
    def operations(self) -> int:
        """How many operations the path had after t0."""
        return self.failures.operations

    def judged_ms(self, recorded: Round, bound: float) -> float:
        """Return the time that a bound on the whole outage is compared with."""
        return ms_to_judge(recorded, bound, self.ms, self.failures.unsteady_ms)

    def judged_longest_ms(self, recorded: Round, bound: float) -> float:
        """Return the time that a bound on each interruption is compared with."""
        return ms_to_judge(recorded, bound, self.longest_ms, max(self.failures.lengths_ms, default=0.0))


def ms_to_judge(recorded: Round, bound: float, outage_ms: float, failing_ms: float) -> float:
    """Return the time to compare with a bound: the outage, or else the time for which operations kept failing.

    A short outage does not keep a promise if failures go on for longer. Only failures count in older rounds, and
    against a bound of 0, which promises that nothing fails.
    """
    if not recorded.rules.counts_held_requests or not bound or outage_ms <= bound < failing_ms:
        return failing_ms
    return outage_ms


def outage_of(client: Client, t0: int) -> Outage:
    """Measure the outage of any client after `t0` (ns)."""
    known: dict[int, Outage] = client.outages
    if t0 not in known:
        known[t0] = Outage(
            client.path, spans_to_ms_after(_interruption_spans(client, t0), t0), failures_after(client, t0)
        )
    return known[t0]


def _interruption_spans(client: Client, t0: int) -> list[Span]:
    """Return when a client's operations failed or were held (ns), without the gaps that only luck has left."""
    # A request in flight may die with its server while all others succeed. A stock client has no others.
    has_others = client.is_prober or client.path == LOCUST_PATH
    after = [op for op in client.operations if (op.start if has_others else op.end) > t0]
    down = merge_spans(
        (max(start, t0), end) for start, end in [*spans_of_bad_operations(client, after), *_long_waits(client, t0)]
    )
    successes = sorted(op.end for op in after if op.outcome == "ok")

    spans: list[Span] = []
    for start, end in down:
        up_since = spans[-1][1] if spans else t0
        succeeded = bisect_right(successes, start) - bisect_left(successes, up_since)
        if spans and (start - up_since < LUCKY_NS or succeeded <= LUCKY_OPERATIONS):
            spans[-1] = (spans[-1][0], end)
        else:  # if nothing has succeeded since the fault, the outage began with it
            spans.append((start if succeeded else t0, end))
    return spans


def _long_waits(client: Client, t0: int) -> Iterator[Span]:
    """Yield each unusually long time (ns) in which requests were waiting, up to a success after `t0`.

    A request that hangs although a later one has succeeded does not keep the client down. Stalls with only a lucky
    success between them are one wait.
    """
    operations = client.operations
    interval_ns = round(client.interval_ms * 1e6) if client.interval_ms <= MAX_STEADY_INTERVAL_MS else 0
    is_steady = interval_ns > 0
    shortest_ns = {request: _shortest_wait_ns(alike, t0, is_steady) for request, alike in client.by_request().items()}
    # An excused operation stands for one that was answered at once.
    ends = [op.start if op.id in client.excused else op.end for op in operations]
    successes = sorted((ends[position], position) for position, op in enumerate(operations) if op.outcome == "ok")

    previous_success, waiting = -inf, 0  # `waiting` is the position of the oldest operation that still counts
    stalled_since, successes_since_stall = 0, inf
    for success, position in successes:
        while waiting < len(operations) and ends[waiting] <= previous_success:
            waiting += 1
        if waiting < len(operations):
            oldest = operations[waiting]
            since = oldest.start - interval_ns if oldest.outcome == "ok" else oldest.start
            start = int(max(previous_success, since))
            is_stall = success - start >= max(STALL_INTERVALS * interval_ns, shortest_ns[oldest.request] / 3)
            if is_steady and is_stall:
                if successes_since_stall <= LUCKY_OPERATIONS:
                    start = stalled_since
                stalled_since, successes_since_stall = start, 0
            if success > t0 and success - start >= shortest_ns[oldest.request]:
                yield start, success
        successes_since_stall += 1
        previous_success, waiting = success, max(waiting, position + 1)


def _shortest_wait_ns(operations: Sequence[Operation], t0: int, is_steady: bool) -> float:
    """Return the shortest wait that is an outage, for a kind of request with these operations."""
    latencies = [op.end - op.start for op in operations if op.outcome == "ok" and op.end <= t0]
    usual_ns = median(latencies or [0])
    unusual_ns = MIN_HOLD_LATENCIES * usual_ns
    if is_steady:  # its requests overlap, so even slow ones succeed at short intervals
        unusual_ns = min(unusual_ns, usual_ns + MIN_HOLD_NS)
    return max(MIN_HOLD_NS, unusual_ns)
