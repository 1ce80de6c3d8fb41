"""The conformance rules of Redis and Sentinel (docs/reference/rules.md)."""

from __future__ import annotations

from hashlib import sha256

from chaosblink.components.rules import (
    LOSS,
    SILENT,
    SUCCESSOR,
    TAKEOVER,
    Finding,
    Found,
    NotApplicable,
    NotChecked,
    Servers,
    differences,
    rule,
)
from chaosblink.platforms.place_keys import MACHINES
from chaosblink.platforms.platform_file import seconds
from chaosblink.products.redis._readings import State, quorums, state, watched
from chaosblink.products.redis.description import _TO_PERSIST, _TO_REGAIN_QUORUM
from chaosblink.products.redis.server import _down_after

_KILL, _ISOLATE = "redis-master-kill", "redis-master-isolate"
_MIN_REPLICAS = "min-replicas-to-write"
_SAVES = ("rdb_last_bgsave_status", "aof_last_write_status", "aof_last_bgrewrite_status")
_PROVIDERS = "the provider decides how a master is stopped and replaced"


@rule(
    "redis-candidate",
    TAKEOVER,
    "A replica may be promoted",
    effect="no replica will take over",
    fix="keep a replica whose replica-priority is above 0",
    experiment=_KILL,
)
def candidate(servers: Servers) -> Found:
    replicas = [one for one in servers.followers if not servers.answers[one].trouble]
    if all(servers.read(state, one).info.get("slave_priority") == 0 for one in replicas):
        servers.need_all_listed()
        yield "replica-priority is 0 on every replica" if replicas else f"{servers.leader.name} has no working replica"
    if not servers.component.neighbour("sentinel").instances():
        raise NotChecked("the platform file names no Sentinels", "add the entry `sentinel`")


@rule(
    "sentinel-quorum",
    TAKEOVER,
    "Enough Sentinels watch the master to replace it",
    effect="no failover is possible",
    fix="start more Sentinels, or lower the quorum",
    experiment=_KILL,
)
def quorum(servers: Servers) -> Found:
    forgotten = 0
    for one, masters in servers.each(watched).items():
        for name, seen in masters.items():
            if not seen:
                yield Finding(f"{one} does not watch {name}", "correct sentinel.master, or run SENTINEL MONITOR")
                continue
            if "s_down" in seen["flags"]:
                yield Finding(f"{one} cannot reach the master {name}", "check its auth-pass and the network")
            forgotten = max(forgotten, int(seen["num-other-sentinels"]) + 1 - len(servers.answers) - servers.unlisted)
    reset = f"they count {forgotten} more than the file, so {_TO_REGAIN_QUORUM}"
    yield from (Finding(said, reset if forgotten else "") for each in servers.each(quorums).values() for said in each)


@rule(
    "sentinel-placement",
    TAKEOVER,
    "The Sentinels keep their quorum without the master's machine",
    effect="no failover is possible when that machine fails",
    fix="run Sentinels on three machines, with a quorum of 2",
    experiment=_ISOLATE,
)
def placement(servers: Servers) -> Found:
    if MACHINES not in servers.entry:
        raise NotApplicable
    for seen in filter(None, (seen for masters in servers.each(watched).values() for seen in masters.values())):
        known = int(seen["num-other-sentinels"]) + 1
        needed = max(int(seen["quorum"]), known // 2 + 1)
        for machine in (one.node for one in servers.component.neighbour("redis").instances()):
            if (left := known - sum(one.node == machine for one in servers.answers)) < needed <= known:
                yield f"{needed} Sentinels must agree, but {machine} leaves {left}"


@rule(
    "sentinel-timeout",
    TAKEOVER,
    "The Sentinels miss a dead master in time",
    effect="the outage will be longer than you accept",
    fix="lower it, or raise back_within",
    experiment=_KILL,
)
def timeout(servers: Servers) -> Found:
    if "redis" not in servers.parts:
        raise NotApplicable
    views = [seen for masters in servers.each(watched).values() for seen in masters.values() if seen]
    if not views and not servers.gaps:
        raise LookupError("no Sentinel watches the master")
    if views and (waited := _down_after(views)) >= 1000 * (limit := seconds(servers.parts["redis"].back_within)):
        yield f"down-after-milliseconds is {waited:.0f}, and back_within is {limit} s"


@rule(
    "redis-lone-master",
    LOSS,
    "A master without replicas stops taking writes",
    effect="a master that is cut off will confirm writes, and then lose them all",
    fix="set it to 1 and keep two replicas, or accept the loss with may_lose",
    experiment=_ISOLATE,
)
def lone_master(servers: Servers) -> Found:
    if "may_lose" in servers.entry:
        raise NotApplicable
    if servers.is_endpoint:
        raise NotChecked(_PROVIDERS)
    for name in (_MIN_REPLICAS, "min-replicas-max-lag"):
        if unlimited := [one for one, its in servers.each(state).items() if its.settings[name] == "0"]:
            yield f"{name} is 0 on {', '.join(unlimited)}"


@rule(
    "redis-persistence",
    LOSS,
    "A server that restarts still has its data",
    effect="a master that restarts before a failover will lose writes, and its replicas will copy that",
    fix=f"{_TO_PERSIST}; change it with CONFIG SET first, because a restart alone can lose the data",
    experiment="redis-master-restart",
)
def persistence(servers: Servers) -> Found:
    if servers.is_endpoint:
        raise NotChecked(_PROVIDERS)
    if forgetful := [one for one, its in servers.each(state).items() if not its.info["aof_enabled"]]:
        yield f"appendonly is no on {', '.join(forgetful)}"


@rule(
    "redis-masterauth",
    SUCCESSOR,
    "Every server can log in to every other",
    effect="that server cannot follow the next master",
    fix="set masterauth on every server, also on the master",
    experiment=_KILL,
)
def masterauth(servers: Servers) -> Found:
    states = servers.compared(state)
    for one, its in states.items():
        user, password = its.settings.get("masteruser") or "default", its.settings["masterauth"]
        if refusing := [other for other in states if other != one and not _admits(states[other], user, password)]:
            yield f"masterauth of {one} is {'wrong for ' + ', '.join(refusing) if password else 'empty'}"


def _admits(server: State, user: str, password: str) -> bool:
    try:
        return bool(server.users.get(user, frozenset()) & {"nopass", f"#{sha256(password.encode()).hexdigest()}"})
    except NotChecked:
        if user != "default" or not server.settings["requirepass"]:
            raise
        return server.settings["requirepass"] == password


@rule(
    "redis-spare-replica",
    SUCCESSOR,
    "A new master has enough replicas to take writes",
    effect="it will refuse writes until the old master is back",
    fix=f"add a replica, or lower {_MIN_REPLICAS}",
    experiment=_KILL,
)
def spare_replica(servers: Servers) -> Found:
    left = len(servers.followers) + servers.unlisted - 1
    for its in servers.compared(state).values():
        if (needed := int(its.settings[_MIN_REPLICAS])) > left:
            yield f"{_MIN_REPLICAS} is {needed}, but a new master has {left} {'replica' if left == 1 else 'replicas'}"


@rule(
    "redis-same-settings",
    SUCCESSOR,
    "All servers have the same version, modules and limits",
    effect="applications will meet other limits or behaviour after a failover",
    fix="give all servers the same value",
    experiment=_KILL,
)
def same_settings(servers: Servers) -> Found:
    states = servers.compared(state)
    told = {one: its.info | {"modules": _modules(its)} for one, its in states.items()}
    yield from differences(told, ("redis_version", "valkey_version", "modules", "maxmemory", "maxmemory_policy"))
    names = ("databases", "maxclients", "notify-keyspace-events")
    yield from differences({one: its.settings for one, its in states.items()}, names)


def _modules(server: State) -> str:
    return ",".join(sorted(str(each["name"]) for each in server.info.get("modules", ())))


@rule(
    "redis-users",
    SUCCESSOR,
    "All servers have the same users and passwords",
    effect="that user cannot log in after a failover",
    fix="run ACL SETUSER on every server, because users are not replicated",
    experiment=_KILL,
)
def users(servers: Servers) -> Found:
    known = {one: its.users for one, its in servers.compared(state).items()}
    for user in sorted(set().union(*known.values())):
        if lacking := [one for one in known if user not in known[one]]:
            yield f"the user {user} is missing on {', '.join(lacking)}"
        elif len({each[user] for each in known.values()}) > 1:
            yield f"the passwords of the user {user} differ between the servers"


@rule(
    "redis-saving",
    SILENT,
    "The last snapshot and log were saved",
    effect="its data on disk is out of date, and as master it may refuse writes",
    fix="check the space and the permissions of its `dir`; the server's log has the error",
    experiment="redis-all-kill",
)
def saving(servers: Servers) -> Found:
    for one, its in servers.each(state).items():
        if not its.info.keys() & _SAVES:
            raise NotChecked("INFO does not tell whether saving works")
        yield from (f"{name} of {one} is {its.info[name]}" for name in _SAVES if its.info.get(name, "ok") != "ok")
