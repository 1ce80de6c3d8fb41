"""Edge, healthy: certificates from the platform's CA only, routing by host, no old TLS, working health checks."""

from __future__ import annotations

import contextlib
import csv
import io
import socket
import ssl
from typing import Any

import httpx
import psycopg
import pytest

from blinkchamber.components.edge import HOST, METRICS_PORT
from blinkchamber.components.redis import Redis, Sentinel
from blinkchamber.components.vault import HOST as VAULT_HOST
from blinkchamber.conformance.tls_versions import can_speak, negotiated_version
from chaosblink.components import https
from chaosblink.platforms import Instance, Target, server_name_at

BACKENDS = ("identity", "vault", "pgpool")
UNUSED = "MAINT (resolution)"


def edges(target: Target) -> list[Instance]:
    """Return all instances; fail if there is none."""
    found = target.instances("edge")
    assert found
    return found


def certificate(target: Target, instance: Instance, name: str, trusted: bool = True) -> dict[str, Any]:
    """Return the certificate for a host name, verified by the platform's CA (or by the machine's own CAs)."""
    context = ssl.create_default_context(cafile=str(target.ca_file) if trusted else None)
    with (
        socket.create_connection((instance.address, instance.port), 5) as raw,
        context.wrap_socket(raw, server_hostname=name) as secured,
    ):
        return dict(secured.getpeercert() or {})


def statistics(instance: Instance) -> list[dict[str, str]]:
    """Return HAProxy's statistics, one line per server and backend."""
    with https.plain(instance.address, METRICS_PORT) as asked:
        text = asked.get("/;csv").raise_for_status().text
    return list(csv.DictReader(io.StringIO(text.removeprefix("# "))))


def checked(instance: Instance, backend: str) -> dict[str, dict[str, str]]:
    """Return the servers of one backend by name, without unused slots for further addresses of a name.

    The slot where PgPool's clients wait while all servers are down is omitted too. A server that tracks another one's
    check gets that check's result.
    """
    every = statistics(instance)
    results = {f"{line['pxname']}/{line['svname']}": line["check_status"] for line in every}
    lines = [line for line in every if line["pxname"] == backend and line["status"] != UNUSED]
    lines = [line for line in lines if not line["svname"].endswith(("-again", "BACKEND", "FRONTEND"))]
    return {
        line["svname"]: line | {"check_status": results.get(line["tracked"], line["check_status"])} for line in lines
    }


@pytest.mark.parametrize("name", [HOST, VAULT_HOST])
def test_the_certificate_is_of_the_platforms_ca_and_names(target: Target, name: str) -> None:
    """The edge has a certificate from the platform's CA for {name}."""
    for instance in edges(target):
        names = [value for kind, value in certificate(target, instance, name)["subjectAltName"] if kind == "DNS"]
        assert name in names, instance.name


def test_the_certificate_holds_for_no_other_name(target: Target) -> None:
    """The edge's certificate is not valid for an unrelated host name."""
    for instance in edges(target):
        with pytest.raises(ssl.SSLCertVerificationError):
            certificate(target, instance, "elsewhere.blinkchamber.test")


def test_the_certificate_is_not_of_a_ca_everybody_trusts(target: Target) -> None:
    """A client without the platform's CA rejects the edge's certificate."""
    for instance in edges(target):
        with pytest.raises(ssl.SSLCertVerificationError):
            certificate(target, instance, HOST, trusted=False)


@pytest.mark.parametrize("old", [ssl.TLSVersion.TLSv1, ssl.TLSVersion.TLSv1_1], ids=["TLSv1.0", "TLSv1.1"])
def test_old_tls_is_refused(target: Target, old: ssl.TLSVersion) -> None:
    """The edge refuses old versions of TLS."""
    assert can_speak(old), f"this client does not support {old.name}, so its failure would prove nothing"
    for instance in edges(target):
        assert negotiated_version(instance.address, instance.port, old, HOST) == "", instance.name


def test_tls_1_2_and_1_3_are_spoken(target: Target) -> None:
    """The edge accepts TLS 1.2 and 1.3."""
    for instance in edges(target):
        for current in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            assert negotiated_version(instance.address, instance.port, current, HOST) != "", (
                f"{instance.name}, {current.name}"
            )


def test_plain_http_gets_no_page(target: Target) -> None:
    """The edge serves no page over plain HTTP."""
    for instance in edges(target):
        try:
            with https.plain(instance.address, instance.port) as asked:
                answer = asked.get("/debug/healthz")
        except httpx.HTTPError:
            continue
        assert answer.status_code == 400, f"{instance.name} answered {answer.status_code}"


def test_identitys_host_leads_to_identity(target: Target) -> None:
    """The edge routes the identity host name to the identity service."""
    for instance in edges(target):
        with https.client(target, instance.address, instance.port, host=HOST) as client:
            found = client.get("/.well-known/openid-configuration").raise_for_status().json()
        assert found["issuer"] == f"https://{HOST}", instance.name


def test_vaults_host_leads_to_the_active_vault(target: Target) -> None:
    """The edge routes Vault's host name to the active Vault server."""
    for instance in edges(target):
        with https.client(target, instance.address, instance.port, host=VAULT_HOST) as client:
            for _ in range(6):
                health = client.get("/v1/sys/health").json()
                assert (health["sealed"], health["standby"]) == (False, False), instance.name


def test_vaults_pages_are_not_on_identitys_host(target: Target) -> None:
    """Vault's API cannot be reached under the identity host name."""
    for instance in edges(target):
        with https.client(target, instance.address, instance.port, host=HOST) as client:
            answer = client.get("/v1/sys/health")
        assert answer.status_code == 404, f"{instance.name} answered {answer.status_code}"


@pytest.mark.parametrize("backend", BACKENDS)
def test_every_server_is_health_checked_and_none_is_missing(target: Target, backend: str) -> None:
    """The edge knows every server and checks its health."""
    for instance in edges(target):
        servers = checked(instance, backend)
        if (target.kind, backend) == ("kubernetes", "identity"):  # found by a name with several addresses
            assert len(servers) == len(target.instances(backend)), f"{instance.name}: {sorted(servers)}"
        else:
            assert set(servers) == {i.name for i in target.instances(backend)}, instance.name
        # HAProxy marks the last result with a star during a check
        results = {name: line["check_status"].removeprefix("* ") for name, line in servers.items()}
        unchecked = [name for name, result in results.items() if not result.startswith("L")]
        assert unchecked == [], f"{instance.name} does not check {unchecked} of {backend}"


@pytest.mark.parametrize(("backend", "up"), [("identity", "all"), ("vault", "one"), ("pgpool", "all")])
def test_health_checks_let_traffic_to(target: Target, backend: str, up: str) -> None:
    """The edge sends traffic to the servers that should get it ({backend}).

    All nodes of identity and PgPool, and only the active Vault server.
    """
    for instance in edges(target):
        states = {name: line["status"] for name, line in checked(instance, backend).items()}
        serving = [name for name, state in states.items() if state.startswith("UP")]
        assert len(serving) == (1 if up == "one" else len(states)), f"{instance.name}: {states}"


def test_redis_master_is_the_server_the_sentinels_call_master(target: Target) -> None:
    """The edge routes Redis clients to the master that the Sentinels name."""
    sentinel = Sentinel(target)
    named = {
        server_name_at(target.instances("redis"), sentinel.masters(instance)["set-1"]["ip"])
        for instance in sentinel.instances()
    }
    assert len(named) == 1, named
    member = next(i for i in Redis(target).members(1) if i.name in named)
    with Redis(target).client() as through, Redis(target).client(member) as direct:
        answers: list[Any] = [client.info("server") for client in (through, direct)]
    assert answers[0]["run_id"] == answers[1]["run_id"]


def test_clients_can_wait_at_the_edge_for_every_pgpool(target: Target) -> None:
    """The edge is set to hold database clients while the PgPools restart.

    While both PgPools restart, the edge retries their unchecked entries instead of refusing its clients.
    """
    wanted = {f"{each.name}-again" for each in target.instances("pgpool")}
    for instance in edges(target):
        assert wanted <= {line["svname"] for line in statistics(instance) if line["status"] == "no check"}


def test_the_way_to_postgresql_uses_every_pgpool(target: Target) -> None:
    """The edge spreads database connections over all PgPools.

    Simultaneous connections do not all go to one PgPool, once the one with fewer sessions has caught up.
    """
    servers = {i.name for i in target.instances("pgpool")}
    for instance in edges(target):
        lines = checked(instance, "pgpool")
        before = {name: int(line["stot"]) for name, line in lines.items()}
        sessions = [int(lines[name]["scur"]) for name in servers]
        with contextlib.ExitStack() as opened:
            for _ in range(2 * len(servers) + sum(max(sessions) - count for count in sessions)):
                opened.enter_context(through(target, instance))
        after = {name: int(line["stot"]) for name, line in checked(instance, "pgpool").items()}
        assert {name for name in servers if after[name] > before[name]} == servers, (before, after)


def through(target: Target, instance: Instance) -> psycopg.Connection[Any]:
    """Return a connection to PostgreSQL through one instance of the edge."""
    return psycopg.connect(
        host=instance.address,
        port=target.endpoint("postgresql")[1],
        user="chaos",
        dbname="chaos",
        password=target.secret("chaos-password"),
        connect_timeout=5,
    )
