"""Checks before a run that our lists and connections fit on a user's Redis, and tells evicted writes from lost ones.

Our writers append unique ids to scratch lists, one list for each *path* (way of writing). An `Obstacle` forbids the
run, such as a server so full that our data would evict the user's keys. A `Concern` is only a warning. During a run,
`record_evictions` records the servers' evictions in the round's `folder`, so that `find_evicted_writes` can excuse
those writes.
"""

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
from chaosblink.recording.files import EVICTIONS

Fields = dict[str, Any]
"""The fields of INFO, or of a Sentinel's entry for a master."""

MIN_FREE_BYTES = 4 * 2**20
"""Bytes that must be free below `maxmemory`, for the lists of an experiment and the buffers of its connections."""
NEEDED_CONNECTIONS = 20
"""Connections to the master that the clients may hold at once."""


def concerns_from_info(name: str, info: Fields) -> Iterator[Concern]:
    """Yield what a server's INFO says against a run; a replica counts too, because it may lead next."""
    if info.get("cluster_enabled"):
        yield Obstacle(f"{name} runs in cluster mode; only a master with replicas and Sentinels can be tested")
    if "maxclients" in info and (free := info["maxclients"] - info["connected_clients"]) < NEEDED_CONNECTIONS:
        need = f"the clients need {NEEDED_CONNECTIONS} and would lock your applications out"
        enough = info["maxclients"] + 2 * NEEDED_CONNECTIONS
        step = f"on {name}, run `CONFIG SET maxclients {enough}` and {how_to_save(info)}"
        yield Obstacle(
            f"maxclients of {name} is {info['maxclients']}, which leaves {free} connections; {need}, so {step}"
        )
    limit = info.get("maxmemory", 0)
    policy = info.get("maxmemory_policy", "")
    used = info.get("used_memory", 0) - info.get("mem_not_counted_for_evict", 0)
    free = max(0, limit - used)
    if limit and free < MIN_FREE_BYTES:
        effect = "make it refuse your writes (OOM)" if policy == "noeviction" else f"evict your keys ({policy})"
        full = f"{name} has {free / 2**20:.1f} MiB left below its maxmemory of {info['maxmemory_human']}"
        yield Obstacle(f"{full}, so the scratch data could {effect}; free or add {MIN_FREE_BYTES // 2**20} MiB")
    elif evicts_any_key(info) and info["role"] == "master":
        yield Concern(f"maxmemory-policy is {policy}: if Redis fills up and evicts the scratch data, loss is unknown")


def how_to_save(*servers: Fields) -> str:
    """Return the step that makes a changed setting outlast a restart."""
    files = [each.get("config_file") for each in servers]
    if not any(files):
        return "add that to the start command"
    return "`CONFIG REWRITE`" + ("" if all(files) else " (a server without a file needs that in its start command)")


def warn_of_hidden_limits(info: Fields) -> Iterator[Concern]:
    """Yield a warning for each limit that a managed service leaves out of INFO."""
    for field, what in (("maxmemory", "free memory, and whether keys are evicted"), ("maxclients", "free connections")):
        if field not in info:
            yield Concern(f"not checked: {what} (INFO has no {field})")


def evicts_any_key(info: Fields) -> bool:
    """Return whether a full server also evicts keys without an expiry, as the suite's are."""
    return bool(info.get("maxmemory")) and str(info.get("maxmemory_policy")).startswith("allkeys")


def try_writer_commands(name: str, link: redis.Redis, key: str) -> Iterator[Concern]:
    """Try the writers' commands without an effect: `key` does not exist, and RPUSH gets no element."""
    for words in (("LRANGE", key, 0, 0), ("DEL", key), ("RPUSH", key)):
        try:
            link.execute_command(*words)
        except redis.ReadOnlyError:  # a replica checks the command's name and the account's rights first
            continue
        except redis.ResponseError as error:
            reply = str(error).partition(", with args beginning")[0]
            if isinstance(error, redis.exceptions.NoPermissionError):
                yield Obstacle(f"{name} answers: {reply}; {ALLOW_COMMANDS_FIX}")
            elif "unknown command" in reply:
                yield Obstacle(
                    f"{name} answers: {reply}; the clients need it, so test on servers that do not rename it"
                )
            elif "wrong number of arguments" in reply:  # our RPUSH without an element was allowed
                continue
            else:
                yield Obstacle(f"{name} answers {words[0]} with: {reply}")
            return


def why_no_quorum(sentinel: redis.Redis, master: str, must_answer: bool = False) -> str:
    """Return why a Sentinel could not start a failover now; empty if it could.

    If it refuses the question itself, that is raised only if it `must_answer`.
    """
    try:
        sentinel.execute_command("SENTINEL", "CKQUORUM", master)
    except redis.ResponseError as error:
        if str(error).startswith("NOQUORUM"):
            return f'SENTINEL CKQUORUM {master} answers "{error}"'
        if must_answer:
            raise
    return ""


def record_evictions(folder: Path, info: Fields) -> None:
    """Record a server's count of evicted keys, if its policy may evict the suite's."""
    if evicts_any_key(info):
        fields = {name: info[name] for name in ("run_id", "evicted_keys", "maxmemory_policy", "maxmemory_human")}
        with (folder / EVICTIONS).open("a", encoding="utf-8") as lines:
            lines.write(json.dumps(fields) + "\n")


def find_evicted_writes(folder: Path, written: list[Operation], held: set[str]) -> tuple[list[str], str]:
    """Return the acknowledged ids that were evicted, and a sentence with the evidence. `held` are the ids still there.

    Redis evicts a whole key, so an evicted list lacks its beginning, while a failover cuts out the writes around the
    fault. A master that restarts empty also loses the beginning, so a server must have counted evictions too.
    """
    file = folder / EVICTIONS
    samples = [json.loads(line) for line in file.read_text(encoding="utf-8").splitlines()] if file.exists() else []
    counters_by_server = defaultdict(list)
    for each in samples:
        counters_by_server[each["run_id"]].append(each["evicted_keys"])
    keys = sum(max(counters) - min(counters) for counters in counters_by_server.values())
    ids_by_list = defaultdict(list)
    for op in sorted(written, key=lambda op: op.end):
        if op.outcome == "ok":
            ids_by_list[op.path].append(op.id)
    missing: list[str] = []
    for ids in ids_by_list.values():
        missing += takewhile(lambda written_id: written_id not in held, ids)  # only the list's beginning
    if not keys or not missing:
        return [], ""
    policy = f"maxmemory {samples[-1]['maxmemory_human']}, {samples[-1]['maxmemory_policy']}"
    evidence = (
        f"Redis evicted {keys} keys during the round ({policy}), and with them {len(missing)} of the suite's writes"
    )
    return missing, evidence
