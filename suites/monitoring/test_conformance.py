"""Monitoring, healthy: all servers are scraped, the owner's metrics have data, no alert fires, and alerts come once."""

from __future__ import annotations

import secrets
import time
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from blinkchamber.components.identity import is_stand_in
from blinkchamber.components.monitoring import Alertmanager, Prometheus, Receiver
from blinkchamber.conformance.exposure import does_not_apply
from chaosblink.instances import Instance
from chaosblink.platforms import Target
from chaosblink.waiting import Timeout, until

WATCHED = (
    "vault",
    "postgresql",
    "redis",
    "sentinel",
    "identity",
    "eventrelay",
    "edge",
    "canary",
    "backup",
    "certificates",
)
OWNERS = (
    *("zitadel_auth_requests_total", "zitadel_users_total", "zitadel_http_requests_duration_seconds_count"),
    *("vault_core_unsealed", "vault_core_ha_mode", "vault_raft_storage_is_leader", "vault_audit_log_request_count"),
    *("vault_token_create_count", "postgresql_connections_active", "postgresql_connections_idle"),
    *("postgresql_queries_total", "postgresql_replication_lag_seconds", "postgresql_replication_status"),
    *("redis_connected_clients", "redis_used_memory_bytes", "redis_commands_processed_total"),
    *("redis_sentinel_masters", "redis_sentinel_slaves", "postgresql_up", "redis_up"),
)
"""The metrics of the owner's document. Two more appear after the first failed login and the first gRPC call."""
DELIVERED_S = 30.0
"""Time for an alert to arrive; an Alertmanager sends nothing in its first 10 s."""
SCRAPED_S = 90.0
"""Time for a new Prometheus to ask every server; it asks some only once a minute."""


@pytest.fixture(scope="module")
def deadline() -> float:
    """Return the time by which every server must have been asked; all tests share this one wait."""
    return time.monotonic() + SCRAPED_S


@pytest.fixture
def prometheus(target: Target, deadline: float) -> Prometheus:
    """Return the platform's Prometheus, once each instance has asked all the servers that it knows of."""
    found = Prometheus(target)

    def scraped(instance: Instance) -> bool:
        with found.client(instance) as client:
            known = client.get("/api/v1/targets", params={"state": "active"}).json()["data"]["activeTargets"]
        return 0 < len(known) <= len(found.query("up", instance))

    with suppress(Timeout):  # the tests then say what is missing
        until(lambda: all(map(scraped, found.instances())), deadline - time.monotonic(), "all are asked", every=1)
    return found


def test_every_server_is_asked_by_every_prometheus(target: Target, prometheus: Prometheus) -> None:
    """Every Prometheus scrapes every monitored server."""
    watched = [instance for name in WATCHED for instance in target.instances(name)]
    named = {f"{instance.address}:{instance.port}": instance.name for instance in watched}  # in a cluster identity's
    for instance in prometheus.instances():
        asked = [series["metric"]["instance"] for series in prometheus.query("up", instance)]
        servers = {each.name for each in (*watched, instance)}  # each also reports its own disk
        assert {named.get(each, each) for each in asked} == servers, instance.name


@pytest.mark.parametrize("name", OWNERS)
def test_a_metric_of_the_owners_document_has_data(prometheus: Prometheus, target: Target, name: str) -> None:
    """The documented metric {name} has data."""
    if name.startswith("zitadel_") and not is_stand_in(target.settings):
        does_not_apply("only for the stand-in: ZITADEL has no metric of this name")
    assert prometheus.query(name) != []


def test_the_canary_logs_in(prometheus: Prometheus) -> None:
    """The monitoring's test login succeeds."""
    assert [series["value"][1] for series in prometheus.query("login_succeeded")] == ["1"]


def test_nothing_fires_on_a_healthy_platform(prometheus: Prometheus) -> None:
    """No alert fires while the platform is healthy."""
    firing = prometheus.query('ALERTS{alertstate="firing"}')
    assert [series["metric"] for series in firing] == []


def test_every_instance_could_be_missed(target: Target, prometheus: Prometheus) -> None:
    """Prometheus and Alertmanager can each lose one server."""
    for component in (prometheus, Alertmanager(target)):
        assert len(component.instances()) >= 2
        assert component.redundant().ok, component.redundant().why


@pytest.mark.lane("events")  # which has time to spare
@pytest.mark.unaffected_by("events", "redis", "sentinel", "storage")
def test_an_alert_that_both_prometheis_send_reaches_the_receiver_once(target: Target, prometheus: Prometheus) -> None:
    """An alert that both Prometheus servers send is delivered only once."""
    name, began = f"Conformance{secrets.token_hex(4)}", time.time()
    over = datetime.now(UTC) + timedelta(minutes=5)
    alert: dict[str, Any] = {"labels": {"alertname": name, "severity": "none"}, "endsAt": over.isoformat()}
    receiver = Receiver(target)

    def came(status: str) -> list[dict[str, Any]]:
        return [each for each in receiver.alerts(began - 1) if (each["alert"], each["status"]) == (name, status)]

    def send() -> None:
        alertmanager = Alertmanager(target)
        for instance in alertmanager.instances():
            with alertmanager.client(instance) as client:
                client.post("/api/v2/alerts", json=[alert]).raise_for_status()

    assert prometheus.instances()
    send()
    until(lambda: came("firing"), DELIVERED_S, "the alert reaches the receiver", every=0.5)
    alert["endsAt"] = datetime.now(UTC).isoformat()
    send()
    until(lambda: came("resolved"), DELIVERED_S, "the receiver is notified of its end", every=0.5)
    assert (len(came("firing")), len(came("resolved"))) == (1, 1)
