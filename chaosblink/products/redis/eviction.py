"""Tells the writes that Redis evicted from those that a failover lost.

Redis evicts a whole key, so an evicted list lacks its beginning, while a failover cuts out the writes around the fault.
A master that restarts empty also loses the beginning, so a server must have counted evictions during the round too.
"""

from __future__ import annotations

import json
from collections import defaultdict
from itertools import takewhile
from pathlib import Path

from chaosblink.history import Operation
from chaosblink.products.redis.check import Told, evicts_any_key

EVICTIONS = "evictions.jsonl"
"""Samples of the servers' counters in a round's folder, because a killed master takes its counter with it."""


def sample(folder: Path, told: Told) -> None:
    """Record a server's count of evicted keys, if its policy may evict the suite's."""
    if evicts_any_key(told):
        fields = {name: told[name] for name in ("run_id", "evicted_keys", "maxmemory_policy", "maxmemory_human")}
        with (folder / EVICTIONS).open("a", encoding="utf-8") as lines:
            lines.write(json.dumps(fields) + "\n")


def evicted(folder: Path, written: list[Operation], held: set[str]) -> tuple[list[str], str]:
    """Return the acknowledged ids that were evicted, and the evidence."""
    file = folder / EVICTIONS
    samples = [json.loads(line) for line in file.read_text(encoding="utf-8").splitlines()] if file.exists() else []
    counts, lists = defaultdict(list), defaultdict(list)
    for each in samples:
        counts[each["run_id"]].append(each["evicted_keys"])
    for op in sorted(written, key=lambda op: op.end):
        if op.outcome == "ok":
            lists[op.path].append(op.id)
    keys = sum(max(seen) - min(seen) for seen in counts.values())
    gone = [one for ids in lists.values() for one in takewhile(lambda one: one not in held, ids)]
    if not keys or not gone:
        return [], ""
    policy = f"maxmemory {samples[-1]['maxmemory_human']}, {samples[-1]['maxmemory_policy']}"
    return (
        gone,
        f"Redis evicted {keys} keys during the round ({policy}), and with them {len(gone)} of the suite's writes",
    )
