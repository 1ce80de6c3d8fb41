"""The warnings of `check` about Sentinel, which conformance rules have replaced."""

from __future__ import annotations

from collections.abc import Iterator

import redis

from chaosblink.clients.stores.store import Concern, Demand
from chaosblink.products.redis.check import Told, no_quorum


def of_failover(watched: Told, replicas: list[Told], needed: str, demand: Demand) -> Iterator[Concern]:
    """Yield the settings with which a failover cannot keep the bound; `needed` is `min-replicas-to-write`."""
    cannot = f"so back_within ({demand.back_within_s:g} s) cannot hold when the master dies"
    if (waited := int(watched["down-after-milliseconds"])) >= 1000 * demand.back_within_s:
        yield Concern(f"down-after-milliseconds is {waited}, {cannot}; lower it, or raise back_within")
    if (quorum := int(watched["quorum"])) > (sentinels := int(watched["num-other-sentinels"]) + 1):
        yield Concern(f"the quorum is {quorum} of {sentinels} Sentinels, {cannot}")
    if replicas and all(each.get("slave_priority") == 0 for each in replicas):
        yield Concern(f"replica-priority is 0 on every replica, {cannot}")
    if replicas and needed.isdecimal() and int(needed) >= len(replicas):
        yield Concern(f"min-replicas-to-write is {needed}, but a new master has {len(replicas) - 1} replicas, {cannot}")


def of_quorum(sentinel: redis.Redis, master: str, unlisted: int) -> Iterator[Concern]:
    """Yield a warning if a Sentinel says that no failover is possible. It knows `unlisted` more peers than the file."""
    if said := no_quorum(sentinel, master):
        step = f"; it counts {unlisted} more than the file, so start those or run SENTINEL RESET on each Sentinel"
        yield Concern(f"no failover is possible: {said}{step if unlisted > 0 else ''}")
