"""Checks that every ZITADEL node used its Redis cache before the fault, and uses it again soon after.

Logins also succeed without the cache, so they cannot show this. The round has sampled which nodes were using it.
"""

from __future__ import annotations

from itertools import pairwise

from chaosblink.history import Event, HistoryError, read_events
from chaosblink.judgement.checkers.facts import Fact, Wording
from chaosblink.judgement.checkers.finding import Finding, checks, milliseconds, unknown
from chaosblink.judgement.checkers.rounds import T0, Round
from chaosblink.recording.files import CACHE_USE, TIMELINE

PAUSE_NS = 2_000_000_000
"""How long a node that uses the cache may go unseen after a login is due: Redis counts idle time in whole seconds."""


class _What(Wording):
    CACHE_UNUSED_BEFORE = "{clients} did not use Redis before the fault, so its loss proves nothing"
    CACHE_UNUSED = "{clients} did not use Redis again until the round ended, {ms} after the fault"
    CACHE_BACK = "every node used Redis before the fault, and again {ms} after it"


@checks(CACHE_USE, TIMELINE, T0, timing=True)
def cache_in_use(recorded: Round, bound: float) -> Finding:
    """Check that every node used the cache just before the fault, and without a pause from `bound` ms after it."""
    try:
        samples = read_events(recorded.folder / CACHE_USE)
    except (HistoryError, OSError) as error:
        return unknown(f"the use of the cache was not recorded: {error}")
    t0, pause = recorded.hit_at, _longest_pause(recorded)
    if not samples or not samples[0].at < t0 < samples[-1].at - pause:
        return unknown("the use of the cache was not recorded both before and after the fault")
    used = {node: _times(samples, node) for node in samples[0].data["nodes"]}
    if idle := [node for node, times in used.items() if not any(t0 - pause <= at <= t0 for at in times)]:
        return Finding.of("fail", None, Fact(_What.CACHE_UNUSED_BEFORE, idle))
    if gone := [node for node, times in used.items() if times[-1] < samples[-1].at - pause]:
        waited = milliseconds(samples[-1].at - t0)
        return Finding.of("fail" if waited > bound else "unknown", None, Fact(_What.CACHE_UNUSED, gone, ms=waited))
    ends = [after for times in used.values() for before, after in pairwise(times) if after - before > pause]
    back = milliseconds(max([t0, *ends]) - t0)
    steady = f"every node used Redis before the fault, and never paused for more than {pause / 1e9:g} s after it"
    return Finding.of("pass" if back <= bound else "fail", back, Fact(_What.CACHE_BACK, ms=back) if back else steady)


def _times(looks: list[Event], node: str) -> list[int]:
    return [look.at for look in looks if node in look.data["using"]]


def _longest_pause(recorded: Round) -> int:
    """Return the ns after which an unseen node has stopped using the cache. Between two logins it has no need to."""
    return PAUSE_NS + int(recorded.settings.get("paths", {}).get("login", {}).get("interval_ms", 0) * 1e6)
