"""NetworkPolicies: if the cluster enforces them, only clients named in a policy reach a server."""

from __future__ import annotations

import json
import socket

import pytest

from blinkchamber.chart import chart_names
from blinkchamber.cluster.release_listing import DEFAULT_PORTS
from blinkchamber.components.vault import is_upstream
from blinkchamber.conformance import cluster
from blinkchamber.conformance.exposure import does_not_apply, instances_or_skip, run_in_instance
from chaosblink.platforms import Instance, Target
from chaosblink.platforms.kubernetes.execution import output_of
from chaosblink.platforms.kubernetes.listing import is_pod_ready
from chaosblink.platforms.kubernetes.names import COMPONENT_LABEL

pytestmark = pytest.mark.only_on("kubernetes", "NetworkPolicies are objects of Kubernetes")

POLICIES = "apis/networking.k8s.io/v1:networkpolicies"
LISTENING = 8080
WITHIN_S = 3.0
MORE_PORTS = {"pgpool": (9181,), "vault": (8201,), "edge": (5432, 6379, 8200, 8404)}
"""Additional ports of the servers that are not listed under `servers` in the chart's values."""
OPEN_TO_ALL = {"edge": {443}, "mailfront": {443, 465, 587, 993, 995}}
"""The public ports: HTTPS, mail submission, IMAP and POP3."""


@pytest.fixture(autouse=True)
def _has_policies(target: Target) -> None:
    if is_upstream(target.settings):
        does_not_apply("with the makers' charts, the platform has no network policies")


def test_every_namespace_denies_by_default(target: Target) -> None:
    """Every namespace denies incoming traffic by default."""
    for namespace in chart_names.PLATFORM_NAMESPACES:
        whole = [
            one["metadata"]["name"]
            for one in cluster.list_objects(target, POLICIES, (namespace,))
            if not one["spec"]["podSelector"]
            and "Ingress" in one["spec"]["policyTypes"]
            and not one["spec"].get("ingress")
        ]
        assert len(whole) == 1, f"{namespace}: {whole}"


@pytest.mark.parametrize("component", DEFAULT_PORTS)
def test_a_policy_of_its_own_says_who_reaches(target: Target, component: str) -> None:
    """A network policy says which clients may connect."""
    its_policies = [
        one
        for one in cluster.list_objects(target, POLICIES)
        if one["spec"]["podSelector"].get("matchLabels", {}).get(COMPONENT_LABEL) == component
    ]
    assert len(its_policies) == 1, [one["metadata"]["name"] for one in its_policies]
    for rule in its_policies[0]["spec"]["ingress"]:
        ports = {port["port"] for port in rule["ports"]}
        public = OPEN_TO_ALL.get(component, set())
        assert rule.get("from") or ports <= public, f"all clients can reach {component} at {ports}"
        for who in rule.get("from", []):
            assert who.get("namespaceSelector", {}).get("matchLabels"), f"{component}: {who}"


def reached(address: str, port: int) -> bool:
    """Return whether a connection from this test's pod is accepted."""
    try:
        socket.create_connection((address, port), WITHIN_S).close()
    except OSError:
        return False
    return True


@pytest.fixture
def enforced(target: Target) -> None:
    """Skip tests of forbidden connections if a pod can be reached although deny-by-default forbids it."""
    with cluster.api_client(target) as client:
        pod = (
            client.get(f"/api/v1/namespaces/identity/pods/{chart_names.UNPRIVILEGED_TEST_POD}")
            .raise_for_status()
            .json()
        )
    assert is_pod_ready(pod), (
        f"{chart_names.UNPRIVILEGED_TEST_POD} does not listen, so a failed connection would prove nothing"
    )
    if reached(pod["status"]["podIP"], LISTENING):
        pytest.skip(
            "this cluster's network does not enforce NetworkPolicies: a pod was reached in spite of deny-by-default"
        )


TRIES = """
import json, socket, sys
from concurrent.futures import ThreadPoolExecutor

def tried(place):
    try:
        socket.create_connection(tuple(place), 3).close()
    except OSError:
        return None
    return place

places = json.loads(sys.argv[1])
with ThreadPoolExecutor(len(places)) as pool:
    print(json.dumps([place for place in pool.map(tried, places) if place]))
"""


def places(target: Target) -> dict[tuple[str, int], Instance]:
    """Return all addresses and ports at which servers listen."""
    return {
        (instance.address, port): instance
        for instance in target.instances()
        for port in (instance.port, *more_ports(target, instance.component))
    }


def more_ports(target: Target, component: str) -> list[int]:
    """Return the ports of a component besides its main one."""
    server = target.settings["servers"].get(component) or {}
    ports = (*MORE_PORTS.get(component, ()), *server.get("ports", {}).values(), server.get("peerPort"))
    return [int(port) for port in ports if port]


@pytest.mark.usefixtures("enforced")
def test_a_stranger_reaches_only_the_public_ports(target: Target) -> None:
    """An unrelated pod can reach only the public ports."""
    known = places(target)
    where = ("identity", chart_names.UNPRIVILEGED_TEST_POD, "stranger")
    command = ["python", "-c", TRIES, json.dumps(list(known))]
    found = json.loads(output_of(cluster.as_release(target).api, where, command, within=30))
    public = {(name, port) for name, ports in OPEN_TO_ALL.items() if target.instances(name) for port in ports}
    assert {(known[address, port].component, port) for address, port in found} == public


@pytest.mark.usefixtures("enforced")
def test_the_suite_reaches_no_port_that_is_not_meant_for_it(target: Target) -> None:
    """Our test clients can reach Vault's API, but not its Raft port."""
    for instance in instances_or_skip(target, "vault"):
        assert reached(instance.address, instance.port), f"{instance.name} cannot be reached"
        assert not reached(instance.address, 8201), f"{instance.name}: the Raft port is open to more than its peers"


@pytest.mark.usefixtures("enforced")
@pytest.mark.parametrize("component", ["postgresql", "pgpool", "redis", "sentinel"])
def test_databases_reach_nothing_outside_their_namespace(target: Target, component: str) -> None:
    """Database pods cannot connect to the edge, which is outside their namespace.

    The connection to a peer shows that the probe works. PgPools talk to PostgreSQL, and not to each other.
    """
    peer = target.instances("postgresql" if component == "pgpool" else component)[0]
    outside = target.instances("edge")[0]
    speaker = target.instances(component)[-1]
    script = 'timeout 3 bash -c "</dev/tcp/$0/$1" 2>/dev/null && echo reached || echo not'
    assert run_in_instance(target, speaker, ["sh", "-c", script, peer.address, str(peer.port)]).strip() == "reached"
    assert run_in_instance(target, speaker, ["sh", "-c", script, outside.address, "443"]).strip() == "not"
