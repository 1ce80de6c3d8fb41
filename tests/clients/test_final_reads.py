"""What is read after a round: the leader's copy, and each follower's own once it has caught up."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
import redis

from blinkchamber.conformance.scratch import ScratchVault, scratch_vaults
from chaosblink.clients.final_reads import read_all_stores
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.components import asking
from chaosblink.instances import Instance
from chaosblink.products.redis.route import RedisRoute
from chaosblink.products.redis.writer import list_key
from chaosblink.products.vault.route import VaultRoute
from chaosblink.products.vault.server import HOST
from chaosblink.products.vault.store import Vault
from chaosblink.products.vault.writer import secrets_folder
from chaosblink.waiting import until
from tests.support.servers.loopback import HERE, PASSWORD, start_redis

IDS = ["a", "b", "c"]


@pytest.fixture(scope="module")
def pair() -> Iterator[tuple[ScratchVault, ScratchVault]]:
    """A leader and a standby of one Vault, with certificates for the platform's name."""
    with scratch_vaults() as scratch:
        leader = scratch.make("vault-0", b"k" * 32)
        standby = scratch.make("vault-1", b"k" * 32)
        for one in (leader, standby):
            scratch._authority.issue(one.folder / "tls", [one.address], [one.name, HOST])
        peers = {one.name: one.address for one in (leader, standby)}
        leader.start(peers).initialise()
        leader.mount_secrets()
        standby.start(peers)
        until(lambda: standby.ask("GET", "sys/health").status_code == 429, 60, "it stands by")
        yield leader, standby


def route(vault: ScratchVault, secrets: Path) -> VaultRoute:
    """A way to the Vault with an AppRole that may do everything with the run's secrets."""
    rule = 'path "secret/*" { capabilities = ["create", "read", "list"] }'
    vault.ask("PUT", "sys/policies/acl/chaos", {"policy": rule}).raise_for_status()
    vault.ask("POST", "sys/auth/approle", {"type": "approle"})
    vault.ask("POST", "auth/approle/role/chaos", {"token_policies": "chaos"}).raise_for_status()
    role = vault.ask("GET", "auth/approle/role/chaos/role-id").json()["data"]["role_id"]
    secret = vault.ask("POST", "auth/approle/role/chaos/secret-id", {}).json()["data"]["secret_id"]
    (secrets / "role").write_text(role)
    (secrets / "secret").write_text(secret)
    return VaultRoute(vault.address, 8200, str(vault.ca_file), str(secrets / "role"), str(secrets / "secret"))


@pytest.mark.long
def test_a_standby_of_vault_shows_its_own_copy(pair: tuple[ScratchVault, ScratchVault], tmp_path: Path) -> None:
    leader = pair[0]
    for identity in IDS:
        place = f"secret/data/{secrets_folder('run')}/{identity}"
        leader.ask("POST", place, {"data": {"chaos": "1"}}).raise_for_status()
    instances = [Instance(one.name, "vault", number, one.address, 8200, "") for number, one in enumerate(pair)]
    instances.append(Instance("vault-2", "vault", 2, HERE, 1, ""))
    spec = Spec("run", str(tmp_path), [PathSpec("vault/fresh", 1, 1)], instances).using(route(leader, tmp_path))
    held = {read.instance: (read.role, read.ids, read.complete) for read in read_all_stores(spec)}
    assert held["vault-0"] == ("leader", IDS, True)
    assert held["vault-1"] == ("standby", IDS, True)
    assert held["vault-2"] == ("", [], False)


def test_a_standby_that_cannot_be_read_must_have_applied_the_log(
    pair: tuple[ScratchVault, ScratchVault], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    pair[0].ask("POST", f"secret/data/{secrets_folder('log')}/a", {"data": {"chaos": "1"}}).raise_for_status()
    instances = [Instance(one.name, "vault", number, one.address, 8200, "") for number, one in enumerate(pair)]
    vault = replace(route(pair[0], tmp_path), standby_reads=False)
    spec = Spec("log", str(tmp_path), [PathSpec("vault/fresh", 1, 1)], instances).using(vault)
    assert [(read.ids, read.inferred) for read in read_all_stores(spec)] == [(["a"], False), (["a"], True)]
    monkeypatch.setattr(Vault, "_applied_index", lambda _, instance: 9 - instance.ordinal)
    _, behind = read_all_stores(replace(spec, final_read_deadline_s=0.1))
    assert not behind.complete
    assert "Raft index 9" in behind.why


def test_a_replica_of_redis_is_read_once_it_has_caught_up(tmp_path: Path, password_file: Path) -> None:
    master, replica = start_redis(), start_redis()
    try:
        with redis.Redis(HERE, replica.port, password=PASSWORD) as link:
            link.config_set("masterauth", PASSWORD)
            link.replicaof(HERE, str(master.port))
        with redis.Redis(HERE, master.port, password=PASSWORD) as link:
            link.rpush(list_key("run", "redis-1/fresh"), *IDS)
        instances = [
            Instance("redis-master-0", "redis", 0, HERE, master.port, ""),
            Instance("redis-replica-0", "redis", 0, HERE, replica.port, ""),
        ]
        paths = [PathSpec("redis-1/fresh", 1, 1)]
        spec = Spec("run", str(tmp_path), paths, instances, secrets=str(password_file.parent))
        reads = read_all_stores(spec.using(RedisRoute(str(password_file))))
        assert [(read.role, read.ids) for read in reads] == [("master", IDS), ("replica", IDS)]
    finally:
        master.end()
        replica.end()


@pytest.mark.parametrize(("missed", "complete"), [(3, True), (4, False)])
def test_a_server_that_misses_a_question_is_asked_again(
    missed: int, complete: bool, tmp_path: Path, password_file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    silences, reply_once = [None] * missed, asking.reply_or_none
    monkeypatch.setattr(asking, "reply_or_none", lambda *asked: silences.pop() if silences else reply_once(*asked))
    master = start_redis()
    try:
        instances = [Instance("redis-master-0", "redis", 0, HERE, master.port, "")]
        spec = Spec(
            "run", str(tmp_path), [PathSpec("redis-1/fresh", 1, 1)], instances, secrets=str(password_file.parent)
        )
        assert [read.complete for read in read_all_stores(spec.using(RedisRoute(str(password_file))))] == [complete]
    finally:
        master.end()


@pytest.mark.parametrize(("steps_down", "second"), [(True, ("replica", IDS)), (False, ("master", []))])
def test_a_returned_master_gets_time_to_step_down(steps_down, second, tmp_path, password_file, monkeypatch):
    new, old = start_redis(), start_redis()
    answer = asking.ask_for_role

    def answer_then_follow(kind, instance, *rest):
        said = answer(kind, instance, *rest)
        if steps_down and instance.port == old.port:
            with redis.Redis(HERE, old.port, password=PASSWORD) as link:
                link.config_set("masterauth", PASSWORD)
                link.replicaof(HERE, str(new.port))
        return said

    monkeypatch.setattr(asking, "ask_for_role", answer_then_follow)
    try:
        with redis.Redis(HERE, new.port, password=PASSWORD) as link:
            link.config_set("repl-diskless-sync-delay", 0)
            link.rpush(list_key("run", "redis-1/fresh"), *IDS)
        instances = [Instance(f"redis-{each.port}", "redis", 0, HERE, each.port, "") for each in (new, old)]
        paths = [PathSpec("redis-1/fresh", 1, 1)]
        spec = Spec("run", str(tmp_path), paths, instances, secrets=str(password_file.parent))
        spec = replace(spec, final_read_deadline_s=30 if steps_down else 0.1)
        reads = read_all_stores(spec.using(RedisRoute(str(password_file))))
        assert [(read.role, read.ids) for read in reads] == [("master", IDS), second]
    finally:
        new.end()
        old.end()
