"""The Sentinels as the chart runs them, without a password."""

from __future__ import annotations

from blinkchamber.components.deployed import Deployed, Group, LocalPlan
from chaosblink.instances import Instance
from chaosblink.products.redis import sentinel


class Sentinel(sentinel.Sentinel, Deployed):
    """They watch every set."""

    groups = (Group("sentinel", 80, "redis.sentinel.replicaCount", "redis.sentinel.env", ("redis-password",), "redis"),)

    @classmethod
    def variables(cls, layout: LocalPlan, _instance: Instance) -> dict[str, str]:
        """The initial master of each set."""
        masters = [i for i in layout.instances("redis") if i.name.startswith("redis-master")]
        return {"MASTERS": " ".join(f"set-{i.ordinal + 1}={i.address}" for i in masters)}
