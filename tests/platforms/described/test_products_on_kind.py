"""Real products on kind go from `describe` to a report; each test continues where the last one ended."""

from __future__ import annotations

import json
import os
import sys
from pathlib import Path

import pytest
import yaml

from chaosblink.history import read_requests
from tests.support.described import products
from tests.support.described.cluster import call, kubectl
from tests.support.described.guide import ROOT
from tests.support.described.terminal import Run, allow, typed
from tests.support.described.terminal import mine as mine

pytestmark = [pytest.mark.kind, pytest.mark.usefixtures("mine")]
KILL, FREEZE, ISOLATE, DELETE = (f"postgresql-primary-{fault}" for fault in ("kill", "freeze", "isolate", "pod-delete"))
LOCUSTFILE = """
from locust import HttpUser, constant, task

class Visitor(HttpUser):
    host, wait_time = "http://keycloak.bank:8080", constant(0.5)

    @task
    def keys(self):
        self.client.get("/realms/bank")
"""
OWN = """
title: A pooler is frozen
description: The other one must serve.
tags: [pooler]
method:
  - type: action
    name: freeze it
    provider: {type: python, module: chaosblink.actions, func: pause, arguments: {victim: pooler/any}}
    pauses: {after: 3}
"""


def described(file: str, *kinds: str) -> dict:
    found = yaml.safe_load(typed("chaosblink describe --context mine"))
    Path(file).write_text(yaml.safe_dump({kind: found[kind] for kind in kinds}))
    return {kind: found[kind] for kind in kinds}


def test_patroni_with_keycloak_needs_no_edit_but_the_test_user() -> None:
    products.install_patroni()
    products.install_keycloak()
    found = described("patroni.yaml", "postgresql", "identity")
    found["identity"]["secret"] = "test-user"
    Path("patroni.yaml").write_text(yaml.safe_dump(found))
    allow("patroni.yaml")
    assert "replication asynchronous" in typed("chaosblink check --context mine --platform patroni.yaml")
    assert "allow --also pod-delete" in typed(f"chaosblink run --context mine --platform patroni.yaml {DELETE}", 2)


def test_asynchronous_patroni_loses_writes_in_a_partition_while_locust_logs_in() -> None:
    allow("patroni.yaml", "pod-delete")
    run = Run("patroni.yaml", f"{KILL} {FREEZE} {ISOLATE} {DELETE}")
    assert run.lost(ISOLATE) > 0
    assert "synchronous_standby_names is empty" in run.page
    for experiment in (KILL, FREEZE, ISOLATE, DELETE):
        assert ": failed over:" in run.of(experiment, "one-failover")["why"]
        assert run.of(experiment, "logins-within")["measured"]["n"] == 1
        assert sum(each["ok"] for each in read_requests(run.folder / experiment / "round-01/logins.jsonl")) > 10


def test_synchronous_patroni_loses_none() -> None:
    products.set_synchronous(True)
    run = Run("patroni.yaml", f"{KILL} {ISOLATE} {DELETE}")
    assert [run.lost(experiment) for experiment in (KILL, ISOLATE, DELETE)] == [0, 0, 0]


def test_a_storm_of_two_minutes() -> None:
    run = Run("patroni.yaml", "--storm 2m")
    assert run.lost("storm") == 0
    assert run.of("storm", "redundant-after-every-wave")["verdict"] == "pass"


def test_a_hand_over_and_the_users_own_path_load_and_experiment() -> None:
    found = yaml.safe_load(Path("patroni.yaml").read_text())
    found["postgresql"]["hand_over"] = "patronictl switchover --force --leader {leader}"
    found["pooler"] = {"namespace": products.BANK, "selector": "application=pgbouncer"}
    found["paths"] = {"realm": {"url": "http://keycloak.bank:8080/realms/bank", "contains": "public_key"}}
    Path("more.yaml").write_text(yaml.safe_dump(found | {"locustfile": "load.py"}))
    Path("load.py").write_text(LOCUSTFILE)
    Path("own.yaml").write_text(OWN)
    allow("more.yaml", "hand-over")
    run = Run("more.yaml", "postgresql-switchover own.yaml")
    assert ": failed over:" in run.of("postgresql-switchover", "one-failover")["why"]
    for experiment in ("postgresql-switchover", "own"):
        assert run.lost(experiment) == 0
        assert [run.of(experiment, f"{name}-within")["measured"]["n"] for name in ("realm", "locustfile")] == [1, 1]
    assert "chaosblink" not in kubectl(products.BANK, "exec", "ledger-0", "--", "psql", "ledger", "-Atc", r"\dt")
    kubectl(products.BANK, "scale", "--replicas=0", "statefulset,deployment", "--all")


def test_valkey_fails_over_and_is_reported_with_its_own_version() -> None:
    products.install_valkey()
    described("valkey.yaml", "redis", "sentinel")
    allow("valkey.yaml")
    run = Run("valkey.yaml", "")
    assert ": failed over:" in run.of("redis-master-kill", "one-failover")["why"]
    assert run.of("redis-master-kill", "applications-within")["measured"]["n"] == 1
    assert json.loads((run.folder / "run.json").read_text())["versions"]["redis"].startswith("Valkey 9")
    kubectl(products.VALKEY, "scale", "--replicas=0", "statefulset", "--all")


def test_a_package_adds_etcd_whose_leader_is_killed_and_frozen(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    products.install_etcd()
    call(sys.executable, "-m", "venv", tmp_path / "pip")
    call(tmp_path / "pip/bin/pip", "install", "--target", tmp_path / "site", ROOT / "examples/etcd")
    monkeypatch.setenv("PYTHONPATH", str(tmp_path / "site"), prepend=os.pathsep)
    Path("etcd.yaml").write_text('etcd: {namespace: etcd, selector: app=etcd, service: "etcd:2379"}')
    allow("etcd.yaml")
    run = Run("etcd.yaml", "etcd-leader-kill etcd-leader-freeze")
    for experiment in ("etcd-leader-kill", "etcd-leader-freeze"):
        assert run.lost(experiment) == 0
        assert ": failed over:" in run.of(experiment, "one-failover")["why"]
        assert run.of(experiment, "writes-within")["measured"]["max"] > 0
    assert "The etcd leader is frozen" in run.page
