"""The rules about the Sentinels themselves: whether they notice a dead master, and can agree on it."""

from __future__ import annotations

import shlex
from collections.abc import Iterator

from chaosblink.components.rules import (
    TAKEOVER,
    Finding,
    Found,
    NotApplicable,
    NotChecked,
    Risk,
    Servers,
    Step,
    Unexamined,
    rule,
)
from chaosblink.instances import Instance, instance_at
from chaosblink.platforms.place_keys import MACHINES
from chaosblink.platforms.platform_file import seconds
from chaosblink.products.redis._failover import is_reached
from chaosblink.products.redis._readings import View, watched
from chaosblink.products.redis._replies import _down_after

_KILL, _ISOLATE = "redis-master-kill", "redis-master-isolate"
_SAFE_TIMEOUT_MS = 5000
"""The shortest `down-after-milliseconds` that a fix proposes; the examples in Redis's manual use it."""
Views = dict[str, View]


def _by_master(servers: Servers) -> Iterator[tuple[str, Views]]:
    """Yield each master's name with the view of each Sentinel that answers."""
    read = servers.each(watched, [one for one, answer in servers.answers.items() if answer.role])
    for name in next(iter(read.values()), ()):
        yield name, {one: views[name] for one, views in read.items()}


def _needed(view: View) -> int:
    """Return the votes for a failover: the quorum, and a majority of all Sentinels that this one has ever seen."""
    return max(int(view.master["quorum"]), (len(view.peers) + 1) // 2 + 1)


def _votes(view: View, views: Views) -> int:
    """Return how many Sentinels would agree with this one. A peer in TILT or without the master never does."""
    deaf = [each for each in views.values() if each is not view and _refused_users(each)]
    idle = sum(not each.master or bool(each.own["sentinel_tilt"]) or each in deaf for each in views.values())
    reached = 1 + sum(map(is_reached, view.peers))
    return min(reached, max(reached, len(views)) - idle)


def _refused_users(view: View) -> tuple[str, ...]:
    return () if isinstance(view.deaf_to, NotChecked) else view.deaf_to


@rule(
    "sentinel-quorum",
    TAKEOVER,
    "Enough Sentinels watch the master to replace it",
    effect="no failover is possible",
    fix="run at least three Sentinels that reach each other, with the same password",
    experiment=_KILL,
    step=Step.NOTICE,
)
def quorum(servers: Servers) -> Found:
    for name, views in _by_master(servers):
        servers.gaps += [view.deaf_to for view in views.values() if isinstance(view.deaf_to, NotChecked)]
        found = [each for one in views if (each := _cannot_lead(servers, name, one, views))]
        yield from found if len(found) == len(views) else (Risk(*each) for each in found)
        if len(views) > 1 and not found and not all(view.peers for view in views.values()):
            yield f"the Sentinels of {name} do not know each other, so each may promote another replica"


def _cannot_lead(servers: Servers, name: str, one: str, views: Views) -> Finding | None:
    """Return why a Sentinel could not lead a failover now."""
    if not (view := views[one]).master:
        fix = "correct sentinel.master, or add the master to that Sentinel's file while it is stopped"
        return Finding(f"{one} does not watch {name}", fix)
    if not is_reached(view.master):
        return Finding(f"{one} cannot reach the master {name}", "check the master, its auth-pass and the network")
    if view.no_quorum:
        return Finding(view.no_quorum, _to_regain_quorum(servers, name, view, views))
    if (votes := _votes(view, views)) >= _needed(view):
        return None
    if view.own["sentinel_tilt"]:
        return Finding(f"{one} is in TILT mode", "it ends 30 s after the last stall or jump of the clock; ask again")
    if users := sorted({user for each in views.values() for user in _refused_users(each)}):
        fix = "give the Sentinels a user of their own with +@all and allchannels, as their sentinel-user"
        return Finding(f"the Sentinels log in to each other as {', '.join(users)}, who may not ask for votes", fix)
    return Finding(f"{one} needs {_needed(view)} votes to replace {name}, but would get {votes}")


def _to_regain_quorum(servers: Servers, name: str, view: View, views: Views) -> str:
    """Return a command if it is safe. After a reset, a Sentinel learns of the replicas only from a live master."""
    known, votes = len(view.peers) + 1, _votes(view, views)
    members = [each for its in views.values() for each in (its.master, *its.replicas)]
    if not servers.is_healthy or servers.gaps or not all(each and is_reached(each) for each in members):
        return "first bring every server and Sentinel into service, then ask again"
    if not all(each["flags"] == "master" or each.get("master-link-status") == "ok" for each in members):
        return "first let every replica follow the master, then ask again"
    if votes < len(views) + servers.unlisted:
        return ""
    if votes > max(1, known // 2):
        return f"on {', '.join(views)}, run `SENTINEL SET {shlex.quote(name)} quorum {known // 2 + 1}`, which is saved"
    if votes < int(view.master["quorum"]):
        return ""
    return (
        f"start the {known - votes} missing Sentinels; if they are gone for good, and only while the master is up, "
        f"run `SENTINEL RESET {shlex.quote(name)}` on {', '.join(views)}, 30 s apart"
    )


@rule(
    "sentinel-placement",
    TAKEOVER,
    "The Sentinels keep their quorum without the master's machine",
    effect="no failover is possible when that machine or pod fails",
    fix="run Sentinels on three machines, with a quorum of 2",
    experiment=_ISOLATE,
    step=Step.NOTICE,
)
def placement(servers: Servers) -> Found:
    in_pods, stores = "selector" in servers.entry, servers.component.neighbour("redis").instances()
    if MACHINES not in servers.entry and not in_pods:
        raise NotApplicable
    for _, views in _by_master(servers):
        for view in (each for each in views.values() if each.master):
            master, votes = instance_at(stores, view.master["ip"], int(view.master["port"])), _votes(view, views)
            for store in stores:
                left = votes - sum(_dies_with(one, store, in_pods) for one in servers.answers if one.name in views)
                if left < _needed(view) <= votes:
                    lost = store.name if in_pods else store.node
                    why = f"{_needed(view)} Sentinels must agree, but {lost} leaves {left}"
                    yield Finding(why) if master in (store, None) else Risk(why)
    if in_pods:
        yield Unexamined("whether the Sentinels keep their quorum without a whole node")


def _dies_with(sentinel: Instance, server: Instance, in_pods: bool) -> bool:
    if in_pods:
        return sentinel.name == server.name
    is_tunnel = server.address.startswith("127.") or server.address == "::1"
    return sentinel.node == server.node or (sentinel.address == server.address and not is_tunnel)


@rule(
    "sentinel-timeout",
    TAKEOVER,
    "The Sentinels miss a dead master in time",
    effect="the outage will be longer than you accept",
    fix="raise back_within",
    experiment=_KILL,
)
def timeout(servers: Servers) -> Found:
    if "redis" not in servers.parts:
        raise NotApplicable
    limit = seconds(servers.parts["redis"].back_within)
    for name, views in _by_master(servers):
        if not (masters := [view.master for view in views.values() if view.master]):
            raise LookupError("no Sentinel watches the master")
        if (waited := _down_after(masters)) >= 1000 * limit:
            fix = (
                f"raise back_within, or run `SENTINEL SET {shlex.quote(name)} down-after-milliseconds {500 * limit}` "
                f"on {', '.join(one for one in views if views[one].master)}, which is saved; "
                "a command that blocks the master for so long then causes a failover"
            )
            is_up = all(is_reached(each) and each["flags"] == each["role-reported"] == "master" for each in masters)
            is_safe = 500 * limit >= _SAFE_TIMEOUT_MS and is_up and not servers.gaps
            why = f"down-after-milliseconds is {waited:.0f}, and back_within is {limit} s"
            yield Finding(why, fix if is_safe else "")
