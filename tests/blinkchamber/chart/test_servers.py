"""A server of which the chart knows nothing is deployed from its entry in the values alone."""

from __future__ import annotations

import pytest

from blinkchamber import helm
from blinkchamber.chart.chart_values import with_chart_defaults
from blinkchamber.cluster import cert_manager, secret_catalogue
from blinkchamber.components import COMPONENT_CLASSES, COMPONENT_NAMES
from chaosblink import components
from tests.support.chart.objects import Objects, Render, container, env, named, of_kind, pod_templates

LINE = "servers.thing.port=9999,servers.thing.replicaCount=2"
ENTRY = "clients={identity}", "reaches={edge:5432,vault:8200}", "hosts={thing.test}", "env.MODE=fast"
WHOLE = ",".join((LINE, *(f"servers.thing.{each}" for each in ENTRY)))


@pytest.fixture(scope="module")
def objects(render: Render) -> Objects:
    return render(WHOLE)


def test_its_pods_know_each_other_and_their_settings(objects: Objects) -> None:
    pod = pod_templates(objects)["thing"]
    assert container(pod)["image"].startswith("blinkchamber.test/thing:")
    place = "thing-nodes.blinkchamber.svc.cluster.local"
    assert env(pod)["PEERS"] == f"thing-0=thing-0.{place} thing-1=thing-1.{place}"
    assert env(pod)["MODE"] == "fast"
    assert env(pod)["DATABASE_HOST"] == "edge.ingress.svc.cluster.local"


def test_a_line_is_enough(render: Render) -> None:
    pod = pod_templates(render(LINE))["thing"]
    assert container(pod)["readinessProbe"]["tcpSocket"] == {"port": 9999}
    assert "DATABASE_HOST" not in env(pod)


def test_it_has_a_certificate_of_its_own(objects: Objects) -> None:
    volumes = pod_templates(objects)["thing"]["spec"]["volumes"]
    (sources,) = [volume["projected"]["sources"] for volume in volumes if volume["name"] == "tls"]
    assert [source["secret"]["name"] for source in sources if "secret" in source] == ["thing-tls"]


@pytest.mark.parametrize("kind", COMPONENT_CLASSES.values(), ids=COMPONENT_NAMES)
def test_a_server_listens_where_its_module_says(render: Render, kind: type[components.Server]) -> None:
    pods = [pod for pod in pod_templates(render("")).values() if container(pod)["name"] == kind.name]
    only_on = with_chart_defaults({})["servers"].get(kind.name, {}).get("onlyOn", "")
    assert bool(pods) == (only_on != "local")
    for pod in pods:
        assert kind.port in [port["containerPort"] for port in container(pod)["ports"]]


def test_one_of_its_pods_may_be_evicted(objects: Objects) -> None:
    assert named(objects, "PodDisruptionBudget", "thing")["spec"]["maxUnavailable"] == 1


def test_only_its_listed_clients_reach_it(objects: Objects) -> None:
    (rule,) = named(objects, "NetworkPolicy", "thing")["spec"]["ingress"]
    assert rule["ports"] == [{"protocol": "TCP", "port": 9999}]
    clients = [each.get("podSelector", {}).get("matchLabels") for each in rule["from"]]
    assert clients == [{"app.kubernetes.io/component": "thing"}, None, {"app.kubernetes.io/component": "identity"}]


@pytest.mark.parametrize(("server", "port"), [("edge", 5432), ("vault", 8200)])
def test_it_reaches_what_it_names(objects: Objects, server: str, port: int) -> None:
    rules = named(objects, "NetworkPolicy", server)["spec"]["ingress"]
    (clients,) = [rule["from"] for rule in rules if rule["ports"][0]["port"] == port]
    assert {"app.kubernetes.io/component": "thing"} in [
        client.get("podSelector", {}).get("matchLabels") for client in clients
    ]


def test_a_client_that_is_not_a_component_is_refused(render: Render) -> None:
    with pytest.raises(helm.HelmError, match="no such component: nobody"):
        render(WHOLE.replace("{identity}", "{nobody}"))


def test_the_certificate_server_may_change_only_the_secrets_of_certificates(render: Render) -> None:
    may: set[tuple[str, str]] = set()
    for role in of_kind(render(""), "Role"):
        if role["metadata"]["name"] == "certificates":
            for rule in role["rules"]:
                assert rule["resourceNames"]
                if rule["resources"] == ["secrets"]:
                    may |= {(role["metadata"]["namespace"], name) for name in rule["resourceNames"]}
    issuers = {(namespace, cert_manager.ISSUER_SECRET) for namespace in cert_manager.NAMESPACES}
    assert may == {(namespace, name) for namespace, name, _ in secret_catalogue.CERTIFICATES} | issuers


def test_a_scheduled_job_runs_beside_the_server_and_is_not_one_of_its_pods(render: Render) -> None:
    objects = render(f"{LINE},servers.thing.storage=1Gi,servers.thing.schedules.sweep=5 * * * *")
    job = named(objects, "CronJob", "thing-sweep")
    pod = job["spec"]["jobTemplate"]["spec"]["template"]
    assert (job["spec"]["schedule"], container(pod)["command"]) == ("5 * * * *", ["/files/ask.sh", "sweep"])
    assert {"name": "data", "persistentVolumeClaim": {"claimName": "data-thing-0"}} in pod["spec"]["volumes"]
    (beside,) = pod["spec"]["affinity"]["podAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    served = named(objects, "StatefulSet", "thing")["spec"]["template"]["metadata"]["labels"]
    assert beside["labelSelector"]["matchLabels"].items() <= served.items()
    service = named(objects, "Service", "thing")["spec"]["selector"]
    assert not service.items() <= pod["metadata"]["labels"].items()


@pytest.mark.parametrize("time", ["daily", "5 * * *", "10 1 * * * *"])
def test_an_invalid_cron_schedule_is_refused(render: Render, time: str) -> None:
    with pytest.raises(helm.HelmError, match="schedules"):
        render(f"{LINE},servers.thing.schedules.sweep={time}")


def test_only_alertmanagers_gossip_with_each_other_over_udp(objects: Objects) -> None:
    """Without UDP, each of them sends every alert."""
    rules = [rule for policy in of_kind(objects, "NetworkPolicy") for rule in policy["spec"].get("ingress", [])]
    (rule,) = [rule for rule in rules if any(port["protocol"] == "UDP" for port in rule["ports"])]
    assert rule["ports"] == [{"protocol": "TCP", "port": 9094}, {"protocol": "UDP", "port": 9094}]
    (peer,) = rule["from"]
    assert peer["podSelector"]["matchLabels"] == {"app.kubernetes.io/component": "alertmanager"}
