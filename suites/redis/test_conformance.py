"""Redis, healthy: masters and replicas, working persistence, separate sets, a master that writes alone."""

from __future__ import annotations

import secrets
from functools import partial
from typing import Any

import pytest
from redis.exceptions import AuthenticationError, ReadOnlyError

from blinkchamber.components.redis import Redis
from blinkchamber.conformance.exposure import does_not_apply, instances_or_skip
from chaosblink.conformance.live import apply_rules
from chaosblink.platforms import Instance, Target, server_name_at
from chaosblink.products.redis.server import connect
from chaosblink.recording.rule_results import PASS
from chaosblink.waiting import until

DISTURBED = 3
"""The set that a test stops briefly; identity's cache and the events are on set 1."""

pytestmark = pytest.mark.unaffected_by("events", "storage")


def sets(target: Target) -> list[int]:
    """Return the numbers of the sets; fail if there is none."""
    found = Redis(target).sets()
    assert found
    return found


def master_of(target: Target, number: int) -> Instance:
    """Return the only server of a set that reports to be master; one late answer does not matter."""
    masters = until(lambda: Redis(target).masters()[number], 10, f"set {number} has a master")
    assert len(masters) == 1, f"set {number}: masters {[instance.name for instance in masters]}"
    return masters[0]


def information(target: Target, instance: Instance, section: str) -> dict[str, Any]:
    """Return a section of a server's INFO."""
    with Redis(target).client(instance) as asked:
        answer: Any = asked.info(section)
    return dict(answer)


def configured(target: Target, instance: Instance, name: str) -> str:
    """Return a live setting of a server."""
    with Redis(target).client(instance) as asked:
        answer: Any = asked.config_get(name)
    return str(answer[name])


def demand(target: Target, *rules: str) -> None:
    """Fail unless these conformance rules hold."""
    found = {each.rule: each for each in apply_rules(target, ["redis"])}
    for rule in rules:
        assert found[rule].status == PASS, found[rule].line()


def test_there_are_three_sets_of_at_least_two_servers(target: Target) -> None:
    """There are at least three Redis sets, each with at least two servers."""
    redis = Redis(target)
    sizes = {number: len(redis.members(number)) for number in sets(target)}
    assert len(sizes) >= 3, sizes
    assert min(sizes.values()) >= 2, sizes


def test_every_set_has_one_master_and_its_replicas_are_online(target: Target) -> None:
    """Every Redis set has one master, and its replicas are online."""
    for number in sets(target):
        master = master_of(target, number)
        replicas = {i.name for i in Redis(target).members(number) if i != master}
        state = information(target, master, "replication")
        online = {
            server_name_at(target.instances("redis"), state[f"slave{n}"]["ip"])
            for n in range(state["connected_slaves"])
        }
        assert online == replicas, f"set {number}: {online} of {replicas} are attached"
        assert all(state[f"slave{n}"]["state"] == "online" for n in range(state["connected_slaves"])), state


def test_what_a_master_takes_its_replica_has(target: Target) -> None:
    """A write to a Redis master reaches its replicas."""
    for number in sets(target):
        key, value = f"conformance:{secrets.token_hex(4)}", secrets.token_hex(8)
        master = master_of(target, number)
        with Redis(target).client(master) as client:
            client.set(key, value, ex=60)
            assert client.execute_command("WAIT", 1, 2000) >= 1, f"set {number}"
        for replica in (i for i in Redis(target).members(number) if i != master):
            with Redis(target).client(replica) as client:
                assert client.get(key) == value, replica.name


def test_a_replica_refuses_to_write(target: Target) -> None:
    """Redis replicas refuse writes."""
    for number in sets(target):
        master = master_of(target, number)
        for replica in (i for i in Redis(target).members(number) if i != master):
            with Redis(target).client(replica) as client, pytest.raises(ReadOnlyError):
                client.set("conformance:on-a-replica", "x", ex=5)


def test_persistence_is_on_and_works_on_every_server(target: Target) -> None:
    """Every Redis server saves its data to disk."""
    for instance in instances_or_skip(target, "redis"):
        assert configured(target, instance, "appendfsync") in ("always", "everysec"), instance.name
    demand(target, "redis-persistence", "redis-saving")


def test_a_full_memory_is_an_error_and_never_an_eviction(target: Target) -> None:
    """Redis is set to refuse writes when its memory is full, and never to evict data."""
    for instance in instances_or_skip(target, "redis"):
        assert configured(target, instance, "maxmemory-policy") == "noeviction", instance.name
        assert int(configured(target, instance, "maxmemory")) > 0, instance.name


def test_a_master_needs_a_replica_to_write(target: Target) -> None:
    """A Redis master is set to stop accepting writes when it is cut off.

    Check the live setting, for which the Sentinels' lease counts as a replica. It stops a master that is cut off.
    """
    for instance in instances_or_skip(target, "redis"):
        assert int(configured(target, instance, "min-replicas-max-lag")) <= 5, instance.name
    demand(target, "redis-lone-master")


def test_every_replica_may_be_promoted(target: Target) -> None:
    """Every Redis replica is ready to be promoted.

    A replica refuses that while it lacks writes that its master took alone.
    """
    for number in sets(target):
        master = master_of(target, number)
        for replica in (i for i in Redis(target).members(number) if i != master):
            until(partial(Redis(target).may_lead, replica), 10, f"{replica.name} accepts a promotion")


def test_a_logical_database_sees_nothing_of_another(target: Target) -> None:
    """The logical databases of a Redis server do not share keys."""
    for number in sets(target):
        master, key = master_of(target, number), f"conformance:{secrets.token_hex(4)}"
        with Redis(target).client(master) as client:
            client.select(0)
            client.set(key, "zero", ex=60)
            for other in (1, 2, 15):
                client.select(other)
                assert client.get(key) is None, f"{master.name}: database {other} sees a key of database 0"
                client.set(key, str(other), ex=60)
            client.select(0)
            assert client.get(key) == "zero", f"{master.name}: a write in another database was seen in database 0"


def test_a_set_sees_nothing_of_another(target: Target) -> None:
    """The Redis sets do not share keys."""
    key = f"conformance:{secrets.token_hex(4)}"
    first, *others = sets(target)
    if not others:
        does_not_apply("this platform has only one set")
    with Redis(target).client(master_of(target, first)) as client:
        client.set(key, "first", ex=60)
    for number in others:
        with Redis(target).client(master_of(target, number)) as client:
            assert client.get(key) is None, f"set {number} sees a key of set {first}"


def test_no_server_answers_without_the_right_password(target: Target) -> None:
    """Every Redis server refuses a wrong or missing password."""
    for instance in instances_or_skip(target, "redis"):
        for password in (None, "wrong"):
            with (
                pytest.raises(AuthenticationError),
                connect(instance.address, instance.port, password) as client,
            ):
                client.get("anything")


@pytest.mark.disturbs("redis", "sentinel")  # the set needs every Sentinel to come back
@pytest.mark.only_on("local", "a kubelet restarts ended servers, so a whole set cannot be kept down")
def test_a_set_without_replica_takes_writes_and_comes_back_from_disk(target: Target) -> None:
    """A Redis set accepts writes without its replica, and restores its data from disk after a restart.

    Stop both servers of a set, so that all remaining data comes from disk.
    """
    redis, key, value = Redis(target), f"conformance:{secrets.token_hex(4)}", secrets.token_hex(8)
    master = master_of(target, DISTURBED)
    members = redis.members(DISTURBED)
    before = {instance.name: information(target, instance, "server")["run_id"] for instance in members}
    with redis.client(master) as client:
        client.set(key, value)
        assert client.execute_command("WAIT", 1, 2000) >= 1
    try:
        for replica in (instance for instance in members if instance != master):
            target.stop(replica)
        until(lambda: _writes_alone(target, master, f"{key}:alone"), 10, "the master writes alone", every=0.1)
        target.stop(master)
    finally:
        for instance in members:
            target.start(instance)
        until(lambda: redis.redundant().ok, 60, "every set is complete again", every=0.3)
    after = {instance.name: information(target, instance, "server")["run_id"] for instance in members}
    assert all(after[name] != before[name] for name in before), "a server was not restarted"
    with redis.client(master_of(target, DISTURBED)) as client:
        assert client.get(key) == value
        assert client.delete(key, f"{key}:alone") == 2


def _writes_alone(target: Target, master: Instance, key: str) -> bool:
    """Return whether it takes a write that WAIT does not confirm; ResponseError until it has its lease."""
    with Redis(target).client(master) as client:
        return bool(client.set(key, "x", ex=600)) and client.execute_command("WAIT", 1, 100) == 0
