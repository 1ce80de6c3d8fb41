"""Defines an outage, and compares it with a bound. Every checker, table and graph takes its figure from here.

A client is down while its requests are waiting and none succeeds, whether they fail or are held. A path is one client's
route to one store, such as `vault/fresh`. t0 is the moment at which the fault took effect. A prober is a client that
starts operations at a fixed rate, without waiting for earlier ones.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from math import inf
from statistics import median

from chaosblink.history import LOCUST_PATH, Operation
from chaosblink.judgement.checkers.coverage import too_thin
from chaosblink.judgement.checkers.facts import ONLY_AFTER_UNDO, Fact, What, errors_of
from chaosblink.judgement.checkers.failures import Failures, after_t0, bad_series, failures_of
from chaosblink.judgement.checkers.finding import Finding, Kind, checks, unknown
from chaosblink.judgement.checkers.rounds import T0, Round
from chaosblink.judgement.checkers.unaided import waited_for_undo
from chaosblink.judgement.checkers.windows import Span, joined
from chaosblink.recording.clients import Client
from chaosblink.recording.files import HISTORY, TIMELINE
from chaosblink.recording.verdicts import WORST_FIRST, Judgement

HELD_NS, HELD_LATENCIES = 1_000_000_000, 3
"""A wait without a failure is an outage from this time on, if it is also this many times the usual latency."""
STALL_INTERVALS = 3
"""A steady prober has stalled if nothing succeeds for this many intervals, and for a third of the shortest outage."""
STEADY_INTERVAL_MS = 400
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
        return deciding_ms(recorded, bound, self.ms, self.failures.unsteady_ms)

    def judged_longest_ms(self, recorded: Round, bound: float) -> float:
        """Return the time that a bound on each interruption is compared with."""
        return deciding_ms(recorded, bound, self.longest_ms, max(self.failures.lengths_ms, default=0.0))


def deciding_ms(recorded: Round, bound: float, outage_ms: float, failing_ms: float) -> float:
    """Return the time to compare with a bound: the outage, or else the time for which operations kept failing.

    A short outage does not keep a promise if failures go on for longer. Only failures count in older rounds, and
    against a bound of 0, which promises that nothing fails.
    """
    if not recorded.rules.held_is_down or not bound or outage_ms <= bound < failing_ms:
        return failing_ms
    return outage_ms


def outage_of(client: Client, t0: int) -> Outage:
    """Measure the outage of any client after `t0` (ns)."""
    known: dict[int, Outage] = client.outages
    if t0 not in known:
        known[t0] = Outage(client.path, after_t0(_interruptions(client, t0), t0), failures_of(client, t0))
    return known[t0]


def _interruptions(client: Client, t0: int) -> list[Span]:
    """Return when a client's operations failed or were held (ns), without the gaps that only luck has left."""
    # A request in flight may die with its server while all others succeed. A stock client has no others.
    has_others = client.is_prober or client.path == LOCUST_PATH
    after = [op for op in client.operations if (op.start if has_others else op.end) > t0]
    down = joined((max(start, t0), end) for start, end in [*bad_series(client, after), *_waits(client, t0)])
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


def _waits(client: Client, t0: int) -> Iterator[Span]:
    """Yield each unusually long time (ns) in which requests were waiting, up to a success after `t0`.

    A request that hangs although a later one has succeeded does not keep the client down. Stalls with only a lucky
    success between them are one wait.
    """
    operations = client.operations
    interval_ns = round(client.interval_ms * 1e6) if client.interval_ms <= STEADY_INTERVAL_MS else 0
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
    unusual_ns = HELD_LATENCIES * usual_ns
    if is_steady:  # its requests overlap, so even slow ones succeed at short intervals
        unusual_ns = min(unusual_ns, usual_ns + HELD_NS)
    return max(HELD_NS, unusual_ns)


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


def judged(recorded: Round, client: Client, bound: float, healed: int | None = None) -> Finding:
    """Compare a client's outage with the bound, counting from `healed` (ns) if given, else from t0."""
    since = recorded.hit_at if healed is None else healed
    found = outage_of(client, since)
    ms, errors = found.judged_ms(recorded, bound), errors_of(op for op in client.operations if op.end > since)
    fact = partial(Fact, clients=[client.title], ms=ms, limit_ms=bound, errors=errors)
    if not found.ended:
        return Finding.of("fail" if ms > bound else "unknown", None, fact(What.NOT_BACK, detail=found.failures.why))
    if healed is None and (aided := waited_for_undo(recorded, client)):
        return Finding.of("fail", ms, fact(What.DOWN_AT_UNDO, needed_undo=aided == ONLY_AFTER_UNDO))
    if found.ms <= bound < ms:
        return within(client, ms, bound, fact(What.UNSTEADY, was_ms=found.ms))

    back, back_ms = What.BACK if healed is None else What.BACK_AFTER_END, found.failures.recovery_ms
    if recorded.rules.held_is_down and bound:
        back_ms = next((end for start, end in found.spans if start == 0), 0.0)
    if ms > bound:
        what = What.UNAVAILABLE if healed is None and ms == back_ms else back
        return within(client, ms, bound, fact(what, was_ms=back_ms))
    if thin := too_thin(recorded, client.path, found.failures.recovered_at):
        return unknown(thin)
    if recorded.rules.held_is_down and healed is None and ms != back_ms:
        back = What.UNAVAILABLE
    return within(client, ms, bound, Fact(back, [client.title], ms=ms, was_ms=back_ms))


def within(client: Client, ms: float, bound: float, fact: Fact | str) -> Finding:
    """Compare a time without service with its bound; not timed if the prober's interval could hide the difference."""
    if ms - client.blind_ms > bound:
        return Finding.of("fail", ms, fact)
    if max(ms, client.blind_ms) > bound:
        return Finding.of("not timed", ms, fact, Fact(What.SPARSE, ms=client.blind_ms, detail="its operations"))
    return Finding.of("pass", ms, fact)


@checks(HISTORY, TIMELINE, T0, kind=Kind.OUTAGE)
def each_outage(recorded: Round, bound: float, paths: Sequence[str]) -> Finding:
    """Check that no outage of `paths` after t0 lasts longer than `bound` ms, and that each path is back at the end."""
    return worst([_each(recorded, client, bound) for client in _clients(recorded, paths)])


def _each(recorded: Round, client: Client, bound: float) -> Finding:
    """Compare a client's longest interruption with the bound."""
    found, path = outage_of(client, recorded.hit_at), client.title
    longest = found.judged_longest_ms(recorded, bound)
    if longest > bound:
        return within(client, longest, bound, Fact(What.INTERRUPTED, [path], ms=longest, limit_ms=bound))
    if not found.failures.recovered:
        return unknown(found.failures.why)
    if found.down_at_end:
        return unknown(f"the recording of {path} ends while it is unavailable")
    if thin := too_thin(recorded, found.path, found.failures.recovered_at):
        return unknown(thin)
    times = f"{len(found.spans)} times, for up to {longest:g} ms" if longest else "at no time"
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
