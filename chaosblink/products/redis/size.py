"""Estimates from a master's INFO how much data it holds, and how much of that may vanish by itself.

The engine compares the size before and after a fault. Keys that expire, are evicted or are consumed from a queue are
the *turnover*, and must not count as lost.
"""

from __future__ import annotations

import re

from chaosblink.products.redis.replies import info_fields
from chaosblink.recording.readiness import Size

_REMOVAL_COUNTERS = re.compile(r"(?m)^cmdstat_(?:del|getdel|unlink|\w*pop\w*):calls=(\d+)")
"""Finds how often each command that can remove a key has run. A queue may consume ten times as many in a round."""
_LONG_TTL_MS = 2 * 3600 * 1000
"""Keys with a longer average time to live are expected to outlast a round."""


def size_of_master(info_text: str) -> Size | None:
    """Return the size that a reply to INFO shows; None if it comes from a replica."""
    info = info_fields(info_text)
    if info["role"] != "master":
        return None
    databases = re.findall(r"(?m)^db\d+:keys=(\d+),expires=(\d+)(?:,avg_ttl=(\d+))?", info_text)
    expiring_soon = sum(int(expires) for _, expires, ttl_ms in databases if int(ttl_ms or 0) < _LONG_TTL_MS)
    total_keys = sum(int(keys) for keys, _, _ in databases)
    keys_with_expiry = sum(int(expires) for _, expires, _ in databases)
    removals = sum(map(int, _REMOVAL_COUNTERS.findall(info_text)))
    is_cache = int(info.get("maxmemory", 0)) and info.get("maxmemory_policy", "").startswith("allkeys")
    turnover = total_keys if is_cache else min(keys_with_expiry + 10 * removals, total_keys)
    return Size(int(info["used_memory"]), total_keys, expiring_soon, turnover=turnover)
