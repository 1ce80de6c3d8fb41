"""The warnings of `check` about Vault's seal and quorum, which conformance rules have replaced."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from chaosblink.clients.stores.store import Concern, Demand


def of_failover(seal: dict[str, Any], servers: int, demand: Demand, is_helped: bool = False) -> Iterator[Concern]:
    """Yield the settings with which Vault cannot keep its bounds; `is_helped` if a command runs after a start."""
    if servers == 2:
        yield Concern(f"one of 2 servers is no quorum, so back_within ({demand.back_within_s:g} s) cannot hold")
    if seal["type"] == "shamir" and not is_helped:
        remedy = "outside a cluster, after_start can name a command for that"
        yield Concern(f"the seal is shamir, so a killed server stays sealed until you unseal it; {remedy}")
