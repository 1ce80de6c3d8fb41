"""Words the commands that change a running Redis, and withholds those that its present state makes unsafe."""

from __future__ import annotations

import shlex
from collections.abc import Mapping
from contextlib import suppress

from chaosblink.components.rules import NotChecked, Servers
from chaosblink.products.redis._readings import State
from chaosblink.products.redis.check import _saved

SAVES = ("rdb_last_bgsave_status", "aof_last_write_status", "aof_last_bgrewrite_status")
MIN_REPLICAS, MAX_LAG = "min-replicas-to-write", "min-replicas-max-lag"
RESTARTS = (
    "that needs a restart: take one replica at a time, and the master only after a switchover; "
    f"writes stop while fewer than {MIN_REPLICAS} replicas follow"
)


def to_set(states: Mapping[str, State], *settings: str) -> str:
    """Return the commands that change and save settings. Redis 6 takes only one at a time."""
    commands = ", ".join(f"`CONFIG SET {each}`" for each in settings)
    return f"on {', '.join(states)}, run {commands} and {_saved(*(its.info for its in states.values()))}"


def to_grant(name: str, server: State, user: str, rights: list[str]) -> str:
    """Return the commands that give a user further rights."""
    return f"on {name}, run `ACL SETUSER {shlex.quote(user)} {' '.join(rights)}` and {users_saved(server)}"


def users_saved(server: State) -> str:
    """Return the step that makes changed users outlast a restart."""
    with suppress(NotChecked):
        return "`ACL SAVE`" if server.settings.get("aclfile") else _saved(server.info)
    return "save that in the server's files"


def to_need_a_replica(servers: Servers, states: Mapping[str, State]) -> str:
    """Return how to fence a lone master. With fewer than two replicas, that stops writes now or after a failover."""
    if not servers.is_healthy or servers.gaps or states[servers.leader.name].replicas < 2:
        return "first let two replicas follow the master, then ask again; or accept the loss with may_lose"
    return (
        f"{to_set(states, f'{MIN_REPLICAS} 1', f'{MAX_LAG} 3')}; writes then stop if no replica has answered for 3 s, "
        "and those until then can still be lost, so put may_lose: 6s into a platform file"
    )


def to_append(servers: Servers, states: Mapping[str, State]) -> str:
    """Return how to turn the append-only file on. A server that cannot write that file refuses all writes."""
    if any(its.info.get(name, "ok") != "ok" for its in states.values() for name in SAVES):
        return "first repair the disk on which saving fails, then ask again"
    return servers.if_healthy(
        f"on {', '.join(states)}, one at a time, run `CONFIG SET appendonly yes`, wait until INFO shows no rewrite "
        f"scheduled, in progress or failed, and then {_saved(*(its.info for its in states.values()))}; this forks "
        "the server and writes all data to its disk; never just restart with the new setting, which can lose all data"
    )


def to_align(servers: Servers, states: Mapping[str, State], name: str) -> str:
    """Return how to make a setting equal. A lower limit or another policy on the master would hit its clients now.

    A master also keeps having a limit, or a cache would stop evicting and fill its machine.
    """
    if not servers.is_healthy or servers.gaps:
        return "first bring every server into service, then ask again"
    values = {one: its.settings[name] for one, its in states.items()}
    wanted, caution = values[servers.leader.name], ""
    if name in ("maxmemory", "maxclients"):
        wanted = max(values.values(), key=int) if int(wanted) else wanted
        caution = ", if the machine has room" + ("" if int(wanted) else "; 0 means no limit")
    differing = {one: its for one, its in states.items() if values[one] != wanted}
    return to_set(differing, f"{name} {shlex.quote(wanted)}") + caution
