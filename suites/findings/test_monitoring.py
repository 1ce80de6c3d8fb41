"""Contradictions between the owner's alerts and the metrics of servers and exporters: docs/findings.md 5, 6, 7, 19.

The owner runs the real platform, and docs/platform.md condenses the owner's architecture document.
"""

from __future__ import annotations

import json
import os
import shutil
from collections.abc import Iterator
from pathlib import Path

import httpx
import pytest

from blinkchamber.components.monitoring import Prometheus
from blinkchamber.components.vault import HOST, Vault
from blinkchamber.conformance.exposure import instances_or_skip
from blinkchamber.conformance.metrics_page import samples, series_names, zero_samples
from blinkchamber.conformance.scratch import ScratchProcess, ScratchVault, random_loopback_address, scratch_vaults
from chaosblink.components import https
from chaosblink.components.tls import TRUSTED_CA_VARIABLE
from chaosblink.platforms import Instance, Target
from chaosblink.system.state import write_private
from chaosblink.waiting import until

scratch_servers = pytest.mark.xdist_group("monitoring")

DOCUMENTS = {
    "vault": {
        "vault_core_unsealed",
        "vault_core_ha_mode",
        "vault_raft_storage_is_leader",
        "vault_audit_log_request_count",
        "vault_token_create_count",
    },
    "postgresql": {
        "postgresql_up",
        "postgresql_connections_active",
        "postgresql_connections_idle",
        "postgresql_queries_total",
        "postgresql_replication_lag_seconds",
        "postgresql_replication_status",
    },
    "redis": {"redis_used_memory_bytes", "redis_sentinel_masters", "redis_sentinel_slaves"},
}
"""The document's questionable names; `redis_up` and some others do exist in the exporter."""


def scraped(target: Target, instance: Instance) -> str:
    """Return the metrics page of a running Vault server."""
    with https.client(target, instance.address, instance.port, host=HOST) as client:
        return client.get("/v1/sys/metrics", params={"format": "prometheus"}).raise_for_status().text


@pytest.fixture(scope="module")
def sealed() -> Iterator[ScratchVault]:
    """Yield a server that was initialised with key shares but not unsealed."""
    with scratch_vaults() as made:
        server = made.make("sealed").start(unseal=False)
        server.initialise()
        yield server


@pytest.fixture(scope="module")
def unsealed() -> Iterator[ScratchVault]:
    """Yield a server that leads."""
    with scratch_vaults() as made:
        server = made.make("unsealed").start()
        server.initialise()
        yield server


@pytest.fixture
def prometheus(target: Target) -> Prometheus:
    """Return the platform's Prometheus."""
    return Prometheus(target)


def highest(page: str) -> float:
    """Return `max by (instance) (vault_core_unsealed)` for a server's page; ValueError if the series is missing."""
    return max(one.value for one in samples(page, "vault_core_unsealed"))


@scratch_servers
@pytest.mark.confirms_defect(5)
def test_5_the_alert_called_vault_unsealed_fires_when_vault_is_sealed(sealed: ScratchVault) -> None:
    """Known defect of the design: the alert named VaultUnsealed fires when Vault is sealed."""
    assert sealed.ask("GET", "sys/seal-status").json()["sealed"] is True
    assert zero_samples(sealed.metrics(), "vault_core_unsealed") != []


def test_5_every_node_of_the_platform_says_that_it_is_unsealed(target: Target) -> None:
    """The metrics of every Vault server show that it is unsealed."""
    for instance in instances_or_skip(target, "vault"):
        assert highest(scraped(target, instance)) == 1.0, instance.name


def test_5_the_platform_has_the_alert_under_both_names(prometheus: Prometheus) -> None:
    """The alert for a sealed Vault exists under both its documented and its correct name."""
    with prometheus.client() as client:
        (group,) = client.get("/api/v1/rules", params={"type": "alert"}).json()["data"]["groups"]
    alerts = {rule["name"]: rule["query"] for rule in group["rules"]}
    assert alerts["VaultSealed"] == alerts["VaultUnsealed"]


@pytest.mark.confirms_defect(6)
def test_6_vault_does_not_emit_all_the_names_of_the_document(target: Target) -> None:
    """Known defect of the design: Vault does not emit some of the documented metrics."""
    emitted: set[str] = set()
    for instance in instances_or_skip(target, "vault"):
        emitted |= series_names(scraped(target, instance))
    assert {"vault_core_ha_mode", "vault_raft_storage_is_leader"} & emitted == set()
    assert {"vault_core_active", "vault_core_unsealed"} <= emitted
    assert DOCUMENTS["vault"] - emitted, "every name of the document exists: remove the finding"


def exporter(program: str) -> str:
    """Return the path of an exporter; skip the test if it is not installed."""
    place = shutil.which(program)
    if place is None:
        pytest.skip(f"{program} is not installed here (Debian package {program})")
    return place


def page_of(process: ScratchProcess, place: str) -> str:
    """Wait until the exporter answers and return its page."""

    def answer() -> str:
        assert not process.ended, process.log.read_text()[-300:]
        return httpx.get(f"http://{place}/metrics", timeout=5).raise_for_status().text

    return until(answer, 10, "the exporter answers", every=0.2)


@pytest.mark.confirms_defect(6)
def test_6_the_postgresql_exporter_has_other_names(target: Target, tmp_path: Path) -> None:
    """Known defect of the design: the PostgreSQL exporter does not use the documented metric names."""
    server, place = target.instances("postgresql")[0], f"{random_loopback_address()}:9187"
    command = [exporter("prometheus-postgres-exporter"), f"--web.listen-address={place}"]
    write_private(tmp_path / "password", target.secret("pgpool-password").encode())
    variables = {
        "PATH": os.environ["PATH"],
        "DATA_SOURCE_URI": f"{server.address}:{server.port}/postgres?sslmode=disable",
        "DATA_SOURCE_USER": "pgpool",
        "DATA_SOURCE_PASS_FILE": str(tmp_path / "password"),
    }
    process = ScratchProcess(command, tmp_path / "log", variables)
    try:
        emitted = series_names(page_of(process, place))
    finally:
        process.stop()
    assert DOCUMENTS["postgresql"] & emitted == set()
    assert {"pg_up", "pg_stat_activity_count"} <= emitted


@pytest.mark.confirms_defect(6)
def test_6_the_redis_exporter_has_other_names(target: Target, tmp_path: Path) -> None:
    """Known defect of the design: the Redis exporter does not use some of the documented metric names."""
    server, place = target.instances("redis")[0], f"{random_loopback_address()}:9121"
    ca_file = os.environ.get(TRUSTED_CA_VARIABLE)
    uri = f"redis{'s' if ca_file else ''}://{server.address}:{server.port}"
    write_private(tmp_path / "passwords.json", json.dumps({uri: target.secret("redis-password")}).encode())
    command = [
        exporter("prometheus-redis-exporter"),
        f"-redis.addr={uri}",
        f"-redis.password-file={tmp_path}/passwords.json",
        f"-web.listen-address={place}",
        *([f"-tls-ca-cert-file={ca_file}"] if ca_file else []),
    ]
    process = ScratchProcess(command, tmp_path / "log", {"PATH": os.environ["PATH"]})
    try:
        page = page_of(process, place)
    finally:
        process.stop()
    assert [one.value for one in samples(page, "redis_up")] == [1.0], "the exporter did not reach the server"
    assert DOCUMENTS["redis"] & series_names(page) == set()
    assert {"redis_memory_used_bytes", "redis_connected_clients"} <= series_names(page)


def test_6_on_the_platform_every_name_of_the_document_has_data(prometheus: Prometheus) -> None:
    """The platform provides the documented metrics that servers and exporters lack."""
    named = set().union(*DOCUMENTS.values())
    assert {name for name in named if not prometheus.query(name)} == set()


@scratch_servers
@pytest.mark.confirms_defect(7)
def test_7_a_dead_server_has_no_sample_and_the_alert_never_fires(sealed: ScratchVault) -> None:
    """Known defect of the design: the documented alert stays silent when a server is dead.

    Test the same server sealed, then dead. Only the failed scrape (`up`) shows that it is dead.
    """
    page = sealed.metrics()
    assert zero_samples(page, "vault_core_unsealed") != []
    sealed.stop()
    with pytest.raises(httpx.HTTPError):
        sealed.metrics()
    assert zero_samples("", "vault_core_unsealed") == []
    sealed.start(unseal=False)


@pytest.mark.disturbs("sentinel")
@pytest.mark.unaffected_by("events", "redis", "storage")
@pytest.mark.only_on("local", "a kubelet restarts stopped servers")
def test_7_the_platforms_alert_sees_a_dead_server(target: Target, prometheus: Prometheus) -> None:
    """The platform's alert notices a dead server."""
    dead = target.instances("sentinel")[0]
    waits = f'ALERTS{{alertname="RedisDown", alertstate="pending", instance="{dead.name}"}}'
    target.stop(dead)
    try:
        until(lambda: prometheus.query(waits), 20, "the alert is pending", every=0.5)
    finally:
        target.start(dead)
    until(lambda: not prometheus.query(waits), 20, "the alert is no longer pending", every=0.5)


def test_7_this_suite_takes_no_answer_for_an_answer(target: Target) -> None:
    """Our own checks do not mistake a silent server for a healthy one.

    Roles are queried: an address without a server has no role and is not healthy.
    """
    gone = Instance("vault-9", "vault", 9, random_loopback_address(), 8200, "nowhere")
    assert (Vault(target).role(gone), Vault(target).healthy(gone)) == ("", False)


@scratch_servers
@pytest.mark.confirms_defect(19)
def test_19_an_unsealed_server_also_says_it_is_sealed(unsealed: ScratchVault) -> None:
    """Known defect of the design: the documented alert for a sealed Vault also fires on a healthy one.

    The series from before the server knew its cluster's name stays at 0, so `== 0` fires on a healthy leader.
    """
    page = unsealed.metrics()
    assert unsealed.ask("GET", "sys/seal-status").json()["sealed"] is False
    assert [one.labels.get("cluster") for one in zero_samples(page, "vault_core_unsealed")] == [""]
    values = [one.value for one in samples(page, "vault_core_unsealed") if one.labels.get("cluster")]
    assert values == [1.0]


def test_19_on_the_platform_only_one_series_a_server_counts(target: Target, prometheus: Prometheus) -> None:
    """The platform's metrics show one seal status for each Vault server."""
    values = {series["metric"]["instance"]: series["value"][1] for series in prometheus.query("vault_unsealed")}
    assert values == {instance.name: "1" for instance in target.instances("vault")}


@scratch_servers
def test_19_the_maximum_by_instance_tells_sealed_from_unsealed(unsealed: ScratchVault, sealed: ScratchVault) -> None:
    """The corrected alert tells a sealed Vault from an unsealed one."""
    assert (highest(unsealed.metrics()), highest(sealed.metrics())) == (1.0, 0.0)
