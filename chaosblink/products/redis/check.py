"""Asks Redis and its Sentinels what the suite's lists and connections would do there, and what Redis has evicted."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Iterator
from itertools import takewhile
from pathlib import Path
from typing import Any

import redis

from chaosblink.clients.stores.store import Concern, Obstacle
from chaosblink.history import Operation
from chaosblink.products.redis.description import ALLOW_COMMANDS_FIX

Fields = dict[str, Any]
"""The fields of INFO, or of a Sentinel's entry for a master."""

ROOM = 4 * 2**20
"""Bytes that must be free below `maxmemory`, for the lists of an experiment and the buffers of its connections."""
CONNECTIONS = 20
"""Connections to the master that the clients may hold at once."""


def of_server(name: str, told: Fields) -> Iterator[Concern]:
    """Yield what a server's INFO says against a run; a replica counts too, because it may lead next."""
    if told.get("cluster_enabled"):
        yield Obstacle(f"{name} runs in cluster mode; only a master with replicas and Sentinels can be tested")
    if "maxclients" in told and (free := told["maxclients"] - told["connected_clients"]) < CONNECTIONS:
        need = f"the clients need {CONNECTIONS} and would lock your applications out"
        step = f"on {name}, run `CONFIG SET maxclients {told['maxclients'] + 2 * CONNECTIONS}` and {how_to_save(told)}"
        yield Obstacle(
            f"maxclients of {name} is {told['maxclients']}, which leaves {free} connections; {need}, so {step}"
        )
    limit, policy = told.get("maxmemory", 0), told.get("maxmemory_policy", "")
    free = max(0, limit - told.get("used_memory", 0) + told.get("mem_not_counted_for_evict", 0))
    if limit and free < ROOM:
        effect = "make it refuse your writes (OOM)" if policy == "noeviction" else f"evict your keys ({policy})"
        full = f"{name} has {free / 2**20:.1f} MiB left below its maxmemory of {told['maxmemory_human']}"
        yield Obstacle(f"{full}, so the scratch data could {effect}; free or add {ROOM // 2**20} MiB")
    elif evicts_any_key(told) and told["role"] == "master":
        yield Concern(f"maxmemory-policy is {policy}: if Redis fills up and evicts the scratch data, loss is unknown")


def how_to_save(*servers: Fields) -> str:
    """Return the step that makes a changed setting outlast a restart."""
    files = [each.get("config_file") for each in servers]
    if not any(files):
        return "add that to the start command"
    return "`CONFIG REWRITE`" + ("" if all(files) else " (a server without a file needs that in its start command)")


def of_provider(told: Fields) -> Iterator[Concern]:
    """Yield a warning for each limit that a managed service leaves out of INFO."""
    for field, what in (("maxmemory", "free memory, and whether keys are evicted"), ("maxclients", "free connections")):
        if field not in told:
            yield Concern(f"not checked: {what} (INFO has no {field})")


def evicts_any_key(told: Fields) -> bool:
    """Return whether a full server also evicts keys without an expiry, as the suite's are."""
    return bool(told.get("maxmemory")) and str(told.get("maxmemory_policy")).startswith("allkeys")


def of_commands(name: str, link: redis.Redis, key: str) -> Iterator[Concern]:
    """Try the writers' commands without an effect: `key` does not exist, and RPUSH gets no element."""
    for words in (("LRANGE", key, 0, 0), ("DEL", key), ("RPUSH", key)):
        try:
            link.execute_command(*words)
        except redis.ReadOnlyError:  # a replica checks the command's name and the account's rights first
            continue
        except redis.ResponseError as error:
            said = str(error).partition(", with args beginning")[0]
            if isinstance(error, redis.exceptions.NoPermissionError):
                yield Obstacle(f"{name} answers: {said}; {ALLOW_COMMANDS_FIX}")
            elif "unknown command" in said:
                yield Obstacle(f"{name} answers: {said}; the clients need it, so test on servers that do not rename it")
            elif "wrong number of arguments" in said:
                continue
            else:
                yield Obstacle(f"{name} answers {words[0]} with: {said}")
            return


def no_quorum(sentinel: redis.Redis, master: str, must_answer: bool = False) -> str:
    """Return a Sentinel's words if it could not start a failover now. A refusal is raised only if it `must_answer`."""
    try:
        sentinel.execute_command("SENTINEL", "CKQUORUM", master)
    except redis.ResponseError as error:
        if str(error).startswith("NOQUORUM"):
            return f'SENTINEL CKQUORUM {master} answers "{error}"'
        if must_answer:
            raise
    return ""


EVICTIONS = "evictions.jsonl"
"""Samples of the servers' counters in a round's folder, because a killed master takes its counter with it."""


def sample(folder: Path, told: Fields) -> None:
    """Record a server's count of evicted keys, if its policy may evict the suite's."""
    if evicts_any_key(told):
        fields = {name: told[name] for name in ("run_id", "evicted_keys", "maxmemory_policy", "maxmemory_human")}
        with (folder / EVICTIONS).open("a", encoding="utf-8") as lines:
            lines.write(json.dumps(fields) + "\n")


def evicted(folder: Path, written: list[Operation], held: set[str]) -> tuple[list[str], str]:
    """Return the acknowledged ids that were evicted, and the evidence.

    Redis evicts a whole key, so an evicted list lacks its beginning, while a failover cuts out the writes around the
    fault. A master that restarts empty also loses the beginning, so a server must have counted evictions too.
    """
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
    evidence = f"Redis evicted {keys} keys during the round ({policy}), and with them {len(gone)} of the suite's writes"
    return gone, evidence
