"""Sentinel, healthy: all know each other, agree on each set's master, and have a majority to replace it."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from blinkchamber.components.redis import Redis, Sentinel
from blinkchamber.conformance.exposure import instances_or_skip
from chaosblink.platforms import Instance, Target, server_name_at
from chaosblink.products.redis.check import why_no_quorum
from chaosblink.waiting import Timeout, until

DOWN = {"s_down", "o_down", "disconnected"}
MOMENT_S = 40.0
"""In a cluster, a replaced pod has a new address, and CoreDNS returns the old one for up to 30 s."""


def sets(target: Target) -> list[str]:
    """Return the Sentinels' names of the sets."""
    return [f"set-{number}" for number in Redis(target).sets()]


def asked(target: Target, instance: Instance, *words: str) -> list[Any]:
    """Run a SENTINEL command and return its raw answer, with lists of pairs as dictionaries."""
    with Sentinel(target).client(instance) as client:
        client.response_callbacks.clear()
        answer = list(client.execute_command("SENTINEL", *words))
    return [dict(zip(entry[::2], entry[1::2], strict=True)) if isinstance(entry, list) else entry for entry in answer]


def runid(target: Target, instance: Instance) -> str:
    """Return a Sentinel's id."""
    with Sentinel(target).client(instance) as client:
        return str(client.execute_command("SENTINEL", "MYID"))


def test_there_are_at_least_three(target: Target) -> None:
    """There are at least three Sentinels."""
    assert len(target.instances("sentinel")) >= 3


def test_every_sentinel_watches_every_set(target: Target) -> None:
    """Every Sentinel watches every Redis set."""
    for instance in instances_or_skip(target, "sentinel"):
        assert set(Sentinel(target).masters(instance)) == set(sets(target)), instance.name


def test_sentinels_know_each_other(target: Target) -> None:
    """Every Sentinel knows all the others."""
    known = {instance.name: runid(target, instance) for instance in target.instances("sentinel")}
    assert len(set(known.values())) == len(known), "two Sentinels have the same identity"
    for instance in instances_or_skip(target, "sentinel"):
        others = {identity for name, identity in known.items() if name != instance.name}
        for name in sets(target):
            seen = {other["runid"] for other in asked(target, instance, "SENTINELS", name)}
            assert seen == others, f"{instance.name}, {name}"


def test_sentinels_agree_with_each_other_and_with_the_master_itself(target: Target) -> None:
    """All Sentinels name the real master of every Redis set."""
    real = {f"set-{n}": [i.name for i in masters] for n, masters in Redis(target).masters().items()}
    for instance in instances_or_skip(target, "sentinel"):
        masters = Sentinel(target).masters(instance)
        seen = {name: [server_name_at(target.instances("redis"), master["ip"])] for name, master in masters.items()}
        assert seen == real, instance.name


def called_down(target: Target) -> list[tuple[str, str, str]]:
    """Return each Sentinel with the servers that it reports as down (objectively or subjectively) and their flags."""
    return [
        (instance.name, one["name"], one["flags"])
        for instance in target.instances("sentinel")
        for name in sets(target)
        for one in [
            *asked(target, instance, "MASTERS"),
            *asked(target, instance, "REPLICAS", name),
            *asked(target, instance, "SENTINELS", name),
        ]
        if DOWN & set(one["flags"].split(","))
    ]


def test_sentinels_call_nothing_down(target: Target) -> None:
    """No Sentinel reports a server as down.

    Allow for a delay: a replaced server is reported as down until its name resolves to the new address.
    """
    with suppress(Timeout):
        until(lambda: not called_down(target), MOMENT_S, "no server is called down")
    assert called_down(target) == []


def test_sentinels_know_the_replicas_of_every_set(target: Target) -> None:
    """Every Sentinel knows the replicas of every Redis set."""
    redis = Redis(target)
    for instance in instances_or_skip(target, "sentinel"):
        for number in redis.sets():
            masters = redis.masters()[number]
            replicas = {i.name for i in redis.members(number) if i not in masters}
            seen = {
                server_name_at(target.instances("redis"), one["ip"])
                for one in asked(target, instance, "REPLICAS", f"set-{number}")
            }
            assert seen == replicas, instance.name


def test_a_majority_is_needed_and_there_is_one(target: Target) -> None:
    """A Redis failover needs a majority of the Sentinels, and that majority is available."""
    majority = len(target.instances("sentinel")) // 2 + 1
    for instance in instances_or_skip(target, "sentinel"):
        masters = Sentinel(target).masters(instance)
        assert masters, f"{instance.name} watches no set"
        for name, master in masters.items():
            assert int(master["quorum"]) == majority, f"{instance.name}, {name}: quorum {master['quorum']}"
            with Sentinel(target).client(instance) as client:
                assert why_no_quorum(client, name, must_answer=True) == ""
