"""Finds failures that are too rare for a window, but keep coming after a fault, as those of one stuck worker do.

One or two of them prove nothing, and a pool's stale connections stop failing by themselves. So the run watches until
they have ceased, and only those count that still come when it gives up.

Such a failure after a client's recovery is a *relapse*. A window is about 50 good operations in a row, or 3 to 10 s of
them (`windows`).
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import dataclass
from itertools import dropwhile, takewhile
from typing import Final

from chaosblink.history import OWN_PATH, Operation
from chaosblink.judgement.checkers.failures import commonest_errors
from chaosblink.judgement.checkers.windows import LONGEST_NS, SHORTEST_NS, covered, joined
from chaosblink.recording.clients import TOO_SLOW, Client

IN_DOUBT_SINCE: Final = "in_doubt_since"
"""In round.json, if the run watched for as long as it may: from when (ns) failures count as relapses."""
WATCH_S = 90.0
"""The most seconds that a round goes on because of a doubt."""
LASTING = 3
"""This many separate relapses with the same reason are no accident."""
GAPS = 3
"""Relapses have ceased after this many of their average gaps without one, but at least a window."""
AFTER_A_STRAY_NS, QUIET_NS = 3 * LONGEST_NS, 6 * LONGEST_NS
"""The longest wait for a second relapse, and for any further one."""
IN_A_ROW = 100
"""Good requests that an application owes after its last failure, so that each of as many workers has had its turn."""
LATE_NS = 1_000_000_000
"""A bad operation that takes this long may be the work of a busy machine."""


@dataclass(frozen=True, slots=True)
class Relapses:
    """A client's failures with one reason that have not ceased, on `times` separate occasions."""

    client: Client
    failures: list[Operation]
    times: int
    since: int

    def __str__(self) -> str:
        later = [op for op in self.client.operations if op.start > self.since]
        seconds, errors = (later[-1].end - self.since) / 1e9, commonest_errors(self.failures)
        share = f"{len(self.failures)} of {len(later)} operations in the {seconds:.0f} s after its recovery"
        return f"{self.client.title} failed as it did not before the fault, in {share}{errors}"


def lasting(clients: Collection[Client], begun: int, since: int) -> dict[str, str]:
    """Return a sentence for each path whose relapses after `since` keep coming. The fault began at `begun` (ns)."""
    return {each.client.path: str(each) for each in _unceased(clients, begun, since) if each.times >= LASTING}


def doubts(clients: Collection[Client], begun: int, since: int) -> list[str]:
    """Return the reasons to watch these clients for longer."""
    found = [*map(str, _unceased(clients, begun, since))]
    for client in (each for each in clients if each.path.startswith(OWN_PATH) and each.is_prober):
        after = [op for op in client.operations if op.end > begun]
        good = [*takewhile(lambda op: op.outcome == "ok" or op.reason == TOO_SLOW, reversed(after))]
        if len(good) < min(len(after), IN_A_ROW) and not (good and good[0].end - good[-1].start > QUIET_NS):
            found.append(f"{client.title} has had only {len(good)} good requests since its last failure")
    return found


def _unceased(clients: Collection[Client], begun: int, since: int) -> Iterator[Relapses]:
    """Yield each client's failures after `since` that have a new reason, and have not ceased."""
    bad = [op for each in clients for op in each.operations if op.outcome != "ok" and op.start > since]
    # While our own clients time out, servers time out on each other too, and refuse. An application may hang by itself.
    late = (op for op in bad if op.end - op.start >= LATE_NS and not op.path.startswith(OWN_PATH))
    busy = joined((op.start, op.end + SHORTEST_NS) for op in late)
    for client in clients:
        after_start_up = dropwhile(lambda op: op.outcome != "ok", client.operations)
        old_reasons = {TOO_SLOW, *(op.reason for op in after_start_up if op.end <= begun and op.outcome != "ok")}
        unexplained = [op for op in bad if op.path == client.path and not covered(busy, op.start, op.end + 1)]
        for reason in sorted({op.reason for op in unexplained} - old_reasons):
            failures = [op for op in unexplained if op.reason == reason]
            occasions = len(joined(((op.start, op.start) for op in failures), SHORTEST_NS))
            relapses = Relapses(client, failures, occasions, since)
            if not _have_ceased(relapses):
                yield relapses


def _have_ceased(relapses: Relapses) -> bool:
    """Return whether the client has been free of these failures for long enough."""
    last = relapses.failures[-1].start
    usual_gaps = GAPS * (last - relapses.since) / relapses.times
    needed = min(usual_gaps, QUIET_NS if relapses.times > 1 else AFTER_A_STRAY_NS)
    return relapses.client.operations[-1].start - last >= max(needed, LONGEST_NS)
