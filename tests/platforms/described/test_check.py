"""The check before the first fault, against real servers on loopback that a fake API lists as pods."""

import asyncio
import json
import sys
from contextlib import ExitStack
from dataclasses import replace

import httpx
import pytest

from blinkchamber.local import preflight
from chaosblink.clients import applications, workload
from chaosblink.clients.connections import Attempt
from chaosblink.components import https
from chaosblink.components.server import Known, Page
from chaosblink.experiments import refusals
from chaosblink.history import read_operations
from chaosblink.platforms.file import platform_file
from chaosblink.platforms.kubernetes.api import api_for_context
from chaosblink.platforms.kubernetes.described import DescribedTarget
from chaosblink.products.postgresql import store as postgresql_store
from chaosblink.products.redis.store import Redis
from chaosblink.products.redis.writer import RedisPath
from chaosblink.products.vault.server import Vault
from chaosblink.recording.files import PATIENT_WRITES
from chaosblink.runs import from_file, scratch
from chaosblink.system.child_process import ChildProcess
from chaosblink.waiting import until
from tests.support.claims import free_port
from tests.support.described.checked import cache as cache
from tests.support.described.checked import check as check
from tests.support.described.checked import orders as orders
from tests.support.described.checked import postgresql as postgresql
from tests.support.described.checked import redis_ha as redis_ha
from tests.support.described.checked import start
from tests.support.described.guide import blocks
from tests.support.described.shop import box
from tests.support.kubernetes.fake_api import CONTEXT


def test_a_working_postgresql_tells_how_it_replicates(check, orders):
    assert "2 in service; writes reach the leader and can be removed (replication asynchronous," in check(
        0, postgresql=orders
    )


def test_a_service_that_leads_to_a_standby_is_found(check, orders):
    said = check(2, postgresql=orders | {"service": orders["service"].replace("rw", "ro")})
    assert said.endswith("other servers than orders-rw; name the Service of the primary or of its pooler\n")


def test_a_service_that_keeps_dead_pods_gets_a_warning(check, orders, shop):
    warning = "warning: postgresql: the Service rw includes pods that are not ready"
    assert warning not in check(0, postgresql=orders)
    shop.services[0]["spec"]["publishNotReadyAddresses"] = True
    assert warning in check(0, postgresql=orders)


def test_each_problem_is_one_line_with_its_remedy(check, orders, shop):
    shop.pods[1]["spec"]["nodeName"] = "new"
    agent, database = check(2, postgresql=orders | {"dbname": "absent"}).splitlines()
    assert agent.endswith("no agent is ready on new; run `chaosblink allow` again")
    assert database.endswith("and 1 more; set dbname")


def test_a_commit_that_waits_for_a_missing_standby_is_cancelled(check, orders, postgresql, monkeypatch):
    sql, _ = postgresql
    monkeypatch.setattr(postgresql_store, "COMMIT_WITHIN_S", 0.3)
    try:
        sql("ALTER SYSTEM SET synchronous_standby_names = 'gone'")
        sql("SELECT pg_reload_conf()")
        until(lambda: sql("SHOW synchronous_standby_names") == [("gone",)], 30, "the setting holds")
        sql("CHECKPOINT")  # commits wait only once the checkpointer has read the setting
        assert "check that synchronous_standby_names" in check(2, postgresql=orders)
    finally:
        sql("ALTER SYSTEM RESET synchronous_standby_names")
        sql("SELECT pg_reload_conf()")


@pytest.mark.long
def test_redis_works_with_acl_users_certificates_and_a_service_per_pod(
    check, cache, shop, redis_ha, tmp_path, monkeypatch
):
    monkeypatch.setattr("chaosblink.products.redis.writer.ANSWER_WITHIN_S", 30)
    assert "down-after-milliseconds 60000" in check(0, **cache)
    assert redis_ha[0].dbsize() == 0
    target = DescribedTarget(api_for_context(CONTEXT), "shop", platform_file.read(shop.file), tmp_path)
    told = workload.client_spec(target, "run", tmp_path, workload.focus_paths("redis", 1))
    told = replace(told, instances=[*told.instances, *Redis(told, "redis-1").aliases()])
    assert [path.path for path in workload.allowed_paths(told, told.paths)] == ["redis-1/persistent", "redis-1/fresh"]
    applications.stock_client_factories(told)["redis-1/redis-py+Sentinel"](told)()
    attempt = Attempt("1", 0, 0, 0)

    async def write():
        path = RedisPath(told, told.paths[0])
        await path.operate(attempt)
        await path.close()

    asyncio.run(write())
    assert (attempt.server, redis_ha[0].dbsize(), len(told.instances_of("redis"))) == ("cache-0", 2, 1)
    assert (scratch.remove_data(target, [told]), redis_ha[0].dbsize()) == ([], 0)


@pytest.mark.parametrize(
    ("kind", "change", "remedy"),
    [
        ("redis", {"keys": {"ca.crt": "tls/crt"}}, "tls.crt and tls.key"),
        ("redis", {"username": "stranger"}, "correct the account in its Secret"),
        ("redis", {"username": "keeper"}, "DEL on chaos:* on every server, and save that in their files"),
        ("sentinel", {"username": "stranger"}, "correct the account in its Secret"),
        ("sentinel", {"master": "other"}, "set sentinel.master to mymaster"),
    ],
)
def test_a_wrong_redis_entry_gets_its_remedy_and_leaves_no_key(check, cache, redis_ha, kind, change, remedy):
    [line] = check(2, **cache | {kind: cache[kind] | change}).partition("chaosblink: ")[2].splitlines()
    assert line.endswith(remedy)
    assert redis_ha[0].dbsize() == 0


def test_valkey_is_reported_with_its_own_version(monkeypatch):
    class Valkey(ExitStack):
        def info(self, _section):
            return {"redis_version": "7.2.4", "valkey_version": "8.1.3"}

    monkeypatch.setattr(Redis, "_connect", lambda *_: Valkey())
    assert object.__new__(Redis).version(None) == "Valkey 8.1.3"


@pytest.mark.parametrize(("told", "attached"), [({"leader_address": "http://a:8200"}, True), ({}, False)])
def test_openbao_may_leave_out_what_is_false_or_empty(told, attached):
    answer = Vault.read(Page(200, json.dumps(told).encode()), None, Known(str, str, lambda _: []))
    assert (answer.role, answer.attached) == ("standby", attached)


def test_an_ipv6_address_is_in_brackets():
    assert str(https.plain("fd00::1", 8200).base_url) == "http://[fd00::1]:8200"


def test_vault_is_written_through_its_service_and_cleaned(check, shop, tmp_path):
    port = free_port()
    bao = httpx.Client(base_url=f"http://127.0.0.1:{port}/v1", timeout=60, trust_env=False)
    settings = {
        "storage": {"raft": {"path": str(tmp_path), "performance_multiplier": "1"}},
        "listener": {"tcp": {"address": f"127.0.0.1:{port}", "cluster_address": "127.0.0.1:0", "tls_disable": True}},
        "api_addr": f"http://127.0.0.1:{port}",
        "cluster_addr": f"https://127.0.0.1:{free_port()}",
    }
    (tmp_path / "bao.json").write_text(json.dumps(settings))
    with ExitStack() as stack:
        start(stack, [preflight.openbao_path(), "server", "-config", tmp_path / "bao.json"])
        until(lambda: bao.get("/sys/seal-status"), 60, "it answers")
        made = bao.post("/sys/init", json={"secret_shares": 1, "secret_threshold": 1}).json()
        bao.post("/sys/unseal", json={"key": made["keys"][0]})
        bao.headers["X-Vault-Token"] = made["root_token"]
        until(lambda: bao.post("/sys/mounts/kv", json={"type": "kv-v2"}).is_success, 60, "it leads")
        until(lambda: bao.get("/kv/config").is_success, 60, "the engine is ready")
        bao.post("/sys/policy/chaos", json={"policy": blocks("hcl")})
        shop.secret(
            "vault", token=bao.post("/auth/token/create", json={"policies": ["chaos"]}).json()["auth"]["client_token"]
        )
        shop.pod("vault-0", "StatefulSet vault", {"vault": ""}, box("vault"), address="127.0.0.1")
        shop.service("active", None, {port: port}, "127.0.0.1")
        entry = {"selector": "vault", "port": port, "service": f"active:{port}", "secret": "vault"}
        assert "(storage raft, seal shamir, voters not readable" in check(0, vault=entry | {"mount": "kv"})
        target = DescribedTarget(api_for_context(CONTEXT), "shop", platform_file.read(shop.file), tmp_path)
        told = workload.client_spec(target, "run", tmp_path, [])
        write = applications.stock_client_factories(told)["vault/hvac"](told)
        assert (write(), write(), scratch.remove_data(target, [told]))[2] == []
        assert bao.request("LIST", "/kv/metadata/").status_code == 404
        assert check(2, vault=entry).endswith("and check mount\n")


def test_a_run_starts_with_the_check_and_records_the_settings(check, orders, shop, monkeypatch):
    runs = []
    monkeypatch.setattr(
        from_file, "run_experiments", lambda target, chosen, *_, **__: runs.append((chosen, target)) or 0
    )
    shop.api.objects["/version"] = {"gitVersion": "v1.34.3"}
    assert "set dbname" in check(2, "run", postgresql=orders | {"dbname": "absent"})
    check(0, "run --rounds 1", postgresql=orders)
    [([chosen], target)] = runs
    assert (chosen.name, refusals.why_refused(chosen, target)) == ("postgresql-primary-kill", "")
    assert target.facts()["settings"]["postgresql"]["replication"] == "asynchronous"
    assert target.facts()["versions"]["postgresql"]


def test_patient_writers_and_stock_clients_use_only_the_scratch_tables(check, orders, shop, tmp_path):
    check(0, postgresql=orders)
    target = DescribedTarget(api_for_context(CONTEXT), "shop", platform_file.read(shop.file), tmp_path)
    focus = workload.focus_paths("postgresql", 1)
    patient = workload.patient_paths(workload.client_spec(target, "run", tmp_path, []), focus)
    told = workload.client_spec(target, "run", tmp_path, focus + patient)
    command = [sys.executable, "-m", "chaosblink.clients", str(told.write(tmp_path / "workload.json"))]
    with ChildProcess("clients", command, tmp_path / "log") as writers:
        until(lambda: all(writers.succeeded(path.path) for path in patient), 90, "the patient writers work")
    with ChildProcess(
        "stock", [*command[:2], "chaosblink.clients.applications", command[3]], tmp_path / "log"
    ) as stock:
        until(
            lambda: all(map(stock.succeeded, applications.stock_client_factories(told))), 90, "the stock clients work"
        )
    acknowledged = {(op.path, op.server) for op in read_operations(tmp_path / PATIENT_WRITES) if op.outcome == "ok"}
    assert scratch.remove_data(target, [told]) == []
    assert acknowledged == {("postgresql/patient", "orders-rw"), ("postgresql/patient-direct", "orders-rw")}
