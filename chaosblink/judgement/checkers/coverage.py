"""Decides whether a round counts: our clients must have recorded enough operations, and must have been on time.

Otherwise an outage could have gone unseen. A path is one client's route to one store, such as `vault/fresh`. A prober
is a client that starts operations at a fixed rate, without waiting for earlier ones. t0 is the moment at which the
fault took effect.

The second half of the module measures our own machine. The clients' process has a watchdog, which records a `tick`
event with how `late` (ns) it woke up. The clients *stalled* for that long. Further samples show how much CPU other
programs took.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import groupby, pairwise
from math import inf
from statistics import fmean

from chaosblink.history import LOCUST_PATH, OTHER_PROGRAMS, STOLEN_CPU_EVENT, USER_LOCUSTFILE_PATH, Event
from chaosblink.judgement.checkers.facts import Fact, What
from chaosblink.judgement.checkers.finding import milliseconds
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.sent_load import missing_arrivals, shortfall
from chaosblink.judgement.checkers.windows import FEWEST, SHORTEST_NS, Span, covered, joined
from chaosblink.recording.clients import SPARSE_MS, Client
from chaosblink.recording.round_folder import end_of

LOGIN = "login"
ISSUED_SHARE = 0.80
"""A prober must start this share of the operations that are due."""


@dataclass(frozen=True, slots=True)
class Coverage:
    """Counts for one path: operations due, operations issued, successes before t0, and successes after the recovery."""

    path: str
    due: int
    issued: int
    ok_before: int
    ok_after: int

    @property
    def issued_share(self) -> float:
        """Issued operations as a share of those due, 0 to 1."""
        return min(self.issued / self.due, 1.0) if self.due else 0.0


def coverage(recorded: Round, path: str, recovered_at: int | None) -> Coverage:
    """Count the operations of one path. One is due at every interval, from the first until the clients stop.

    `recovered_at` (ns) is None if the path never recovered.
    """
    operations = recorded.users_of(path)[0].operations
    t0 = recorded.t0 or 0
    ok = [op for op in operations if op.outcome == "ok"]
    before = sum(1 for op in ok if op.end <= t0)
    after = 0 if recovered_at is None else sum(1 for op in ok if op.end >= max(recovered_at, t0))
    return Coverage(path, _operations_due(recorded, path), len(operations), before, after)


def too_thin(recorded: Round, path: str, recovered_at: int | None) -> str:
    """Return why this path's recording is too thin to count; empty if it counts."""
    client = recorded.users_of(path)[0]
    waits_for_answers = bool(client.pause_ms)  # so it has no fixed rate to compare with
    if waits_for_answers:
        return silent(recorded, client)
    if path not in recorded.paths():
        return f"round.json does not name the path {path}"
    counts = coverage(recorded, path, recovered_at)
    if not counts.issued:
        return f"no operation on {path}"
    if counts.issued_share < ISSUED_SHARE:
        share = f"{100 * counts.issued_share:.0f} %"
        return f"only {share} of the {counts.due} operations due on {path} were issued ({ISSUED_SHARE:.0%} needed)"
    if counts.ok_before < FEWEST:
        return f"only {counts.ok_before} operations on {path} succeeded before the fault ({FEWEST} needed)"
    if counts.ok_after < FEWEST:
        return f"only {counts.ok_after} operations on {path} succeeded after recovery ({FEWEST} needed)"
    watched_ns = client.operations[-1].end - (recorded.t0 or 0)
    if watched_ns < SHORTEST_NS:
        return f"{path} was recorded for only {milliseconds(watched_ns):g} ms after the fault"
    return ""


def _operations_due(recorded: Round, path: str) -> int:
    """Return how many operations a prober should have started."""
    operations = recorded.on(path)
    interval_ms = recorded.settings.get("paths", {}).get(path, {}).get("interval_ms", 0)
    if not operations or not interval_ms:
        return 0
    first = operations[0].due
    last = max(operations[-1].due, _clients_stopped_at(recorded))
    # If round.json has `control`, the run dropped its load at that time, and the probers went on at a low rate.
    load_dropped_at = min(last, recorded.settings.get("control", {}).get("at", last))
    at_full_rate = (load_dropped_at - first) / (interval_ms * 1e6)
    at_lightest_rate = (last - load_dropped_at) / (max(interval_ms, SPARSE_MS) * 1e6)
    return int(at_full_rate + at_lightest_rate) + 1


def _clients_stopped_at(recorded: Round) -> int:
    """Return the time (ns) until which every client must be active. The writers set it, as they stop before logins."""
    last_due = {path: recorded.on(path)[-1].due for path in recorded.recorded_paths if path != USER_LOCUSTFILE_PATH}
    of_writers = [due for path, due in last_due.items() if path != LOGIN]
    return max(of_writers, default=last_due.get(LOGIN, 0))


def silent(recorded: Round, client: Client) -> str:
    """Return why a client that waits for its answers may have missed an outage; empty if it was active throughout."""
    t0, operations = recorded.hit_at, client.operations
    if not any(op.outcome == "ok" and op.end <= t0 for op in operations):
        return f"{client.title} had no successful operation before the fault"
    if operations[-1].end <= t0:
        return f"{client.title} recorded nothing after the fault"
    end = max(t0, _clients_stopped_at(recorded))
    busy = [(op.start, op.end) for op in operations if op.end > t0]
    active = joined([(t0, t0), (end, end), *busy])  # the two empty spans reveal a gap at either end
    stalled = stalls(recorded)
    for (_, stopped), (resumed, _) in pairwise(active):
        idle_ms = milliseconds(resumed - stopped - covered(stalled, stopped, resumed))
        if idle_ms > client.pause_ms:
            return f"{client.title} stopped for {idle_ms:g} ms after the fault, or waited for an answer to the end"
    return ""


def load_gap(recorded: Round) -> Fact | str:
    """Return why the round was not under its stated load until its end; empty if it was."""
    if recorded.load is None:
        return "the load generator's logins.jsonl is missing" if recorded.settings.get("under_load") else ""
    served = [request["end"] for request in recorded.load if request["ok"]]
    if not served or not min(served) < recorded.hit_at < max(served):
        return "the load generator had no successful request before the fault, or none after it"
    if stopped := silent(recorded, recorded.clients[LOCUST_PATH]):
        return stopped
    if why := shortfall(recorded):
        return Fact(What.TOO_LITTLE_LOAD, detail=why)
    return missing_arrivals(recorded)


def truncated_files(recorded: Round) -> Iterator[str]:
    """Yield a sentence for each recording that has lost its end since the round, as in a copy that broke off."""
    for name, (lines_then, ending_then) in recorded.settings.get("ends", {}).items():
        lines_now, ending_now = end_of(recorded.folder / name)
        if lines_now < lines_then and ending_now != ending_then:
            yield f"{name} ends early, with {lines_now} of {lines_then} lines"


LATE_TICK_MS = 250.0
LATE_START_MS = 50.0
LATE_STARTS_SHARE = 0.05
"""The clients are late if a watchdog tick is over 250 ms late, or over 5 % of the probes start over 50 ms late."""
WATCHED_NS = 10_000_000_000
"""For how long after the fault we watch for late clients and other programs (10 s).

Every round lasts that long. Watching until the round ends would give a slow recovery more chances to be excused.
"""


def stalls(recorded: Round) -> list[Span]:
    """Return the spans in which our own clients stalled, in order."""
    return joined((event.at - event.data.get("late", 0), event.at) for event in recorded.events if event.kind == "tick")


def disturbance(recorded: Round) -> str:
    """Return `disturbed: ` and how late our clients were; empty if they were on time."""
    late = lateness(recorded)
    return f"disturbed: {late}" if late else ""


def lateness(recorded: Round) -> str:
    """Return a clause on how late our clients were; empty if they were on time."""
    threshold = float(recorded.settings.get("disturbed_threshold") or LATE_TICK_MS)
    ticks = [(event.at, event.data.get("late", 0)) for event in recorded.events if event.kind == "tick"]
    delays = [late for at, late in ticks if at - late <= _watched_until(recorded)]
    longest_ms = milliseconds(max(delays, default=0))
    if longest_ms > threshold:
        return f"a watchdog tick came {longest_ms:g} ms late (allowed: {threshold:g} ms)"
    share = late_starts(recorded)
    if share > LATE_STARTS_SHARE:
        return f"{share:.1%} of the probes started over {LATE_START_MS:g} ms late"
    return ""


def late_starts(recorded: Round) -> float:
    """Return the share of operations that started over 50 ms after they were due."""
    until = _watched_until(recorded)
    late = [op.start - op.due > LATE_START_MS * 1e6 for op in recorded.operations if op.due <= until]
    return sum(late) / len(late) if late else 0.0


def others_share(recorded: Round) -> float:
    """Return the share of the CPU that other programs or a hypervisor took in the 10 s after t0, 0 to 1."""
    t0 = recorded.t0 or 0
    taken_ns = 0.0
    for previous, sample in pairwise(_samples_of_others(recorded)):  # a sample covers the time since the previous one
        watched_ns = min(sample.at, t0 + WATCHED_NS) - max(previous.at, t0)
        taken_ns += max(0, watched_ns) * sample.data["percent"] / 100 / sample.data["cores"]
    return min(1.0, taken_ns / WATCHED_NS)


def highest_others_share(recorded: Round) -> float:
    """Return the CPU share of other programs in the round's worst 10 s. It is only reported, and excuses nothing."""
    periods = groupby(_samples_of_others(recorded), key=lambda event: event.at // WATCHED_NS)
    shares = (fmean(event.data["percent"] / 100 / event.data["cores"] for event in period) for _, period in periods)
    return min(1.0, max(shares, default=0.0))


def sees_others(recorded: Round) -> bool:
    """Return whether other programs could be measured; a pod sees only the time that a hypervisor steals."""
    return not any(map(_is_recorded_only_in_a_pod, recorded.events))


def _is_recorded_only_in_a_pod(event: Event) -> bool:
    return event.kind == STOLEN_CPU_EVENT or (event.kind == "cpu" and "component" in event.data)


def _samples_of_others(recorded: Round) -> list[Event]:
    return [event for event in recorded.events if about_others(event)]


def about_others(event: Event) -> bool:
    """Return whether an event is a sample of the CPU that other programs or a hypervisor took."""
    return event.kind == STOLEN_CPU_EVENT or (event.kind == "cpu" and event.data.get("instance") == OTHER_PROGRAMS)


def _watched_until(recorded: Round) -> float:
    return inf if recorded.t0 is None else recorded.t0 + WATCHED_NS
