"""The chart as it would reach a cluster, for several sets of values; no cluster is needed."""

from __future__ import annotations

import base64
from collections.abc import Callable
from copy import deepcopy
from functools import cache
from typing import Any

import pytest
from kubernetes import client

from blinkchamber import helm
from blinkchamber.chart.helm_syntax import of_set
from blinkchamber.cluster.release import NAMESPACE, RELEASE
from blinkchamber.locations import CHART
from chaosblink import yaml_files
from chaosblink.instances import PlatformError
from chaosblink.platforms.kubernetes.api import Api
from tests.chart.kept import Kept

Objects = list[dict[str, Any]]
Render = Callable[[str], Objects]

CA = base64.b64encode(b"-----BEGIN CERTIFICATE-----").decode()

VARIANTS = {
    "default": "",
    "kind": "scheduling.avoidSuiteNode=true,scheduling.tolerateControlPlane=true,monitoring.enabled=false,"
    "backup.enabled=false,mail.enabled=false",
    "without backups": "backup.enabled=false",
    "larger": "postgresql-ha.postgresql.replicaCount=5,redis.master.replicaCount=5,vault.server.ha.replicas=5,"
    "zitadel.replicaCount=3,redis.sentinel.replicaCount=5,postgresql-ha.pgpool.replicaCount=3",
    "two replicas a master": "redis.replica.replicaCount=6",
    "products of others": "vault.enabled=false,zitadel.enabled=false,injector.enabled=false",
    "HashiCorp Vault": "vault.product=vault",
    "ZITADEL": "zitadel.program=/opt/zitadel",
    "by hand": "vault.setup.enabled=false,network.policies=false,scheduling.separateNodes=false",
}


@pytest.fixture(scope="session")
def has_helm() -> None:
    """Skip a test that needs the program `helm` where there is none."""
    try:
        helm.program()
    except PlatformError as missing:
        pytest.skip(str(missing))


@pytest.fixture(scope="session")
def render(has_helm: None) -> Callable[[str], Objects]:  # noqa: ARG001
    """`render("a.b=1,c=2")`: every object of the chart, in no order."""

    @cache
    def rendered(sets: str) -> Objects:
        values = of_set(sets)
        values.setdefault("tls", {})["caBundle"] = CA
        texts = helm.render(CHART, values, RELEASE, NAMESPACE, check_schema=True)
        documents = [d for name, text in texts.items() if not name.endswith(".txt") for d in yaml_files.load_all(text)]
        return [document for document in documents if document]

    return lambda sets: deepcopy(rendered(sets))


@pytest.fixture(scope="session", params=list(VARIANTS.values()), ids=list(VARIANTS))
def objects(request: pytest.FixtureRequest, render: Callable[[str], Objects]) -> Objects:
    """Every object, for each variant of the values in turn."""
    found = render(request.param)
    assert found
    return found


def of_kind(objects: Objects, *kinds: str) -> Objects:
    """The objects of these kinds; at least one."""
    found = [item for item in objects if item["kind"] in kinds]
    assert found, f"no {kinds}"
    return found


def pod_templates(objects: Objects) -> dict[str, dict[str, Any]]:
    """Workload name -> pod (metadata and spec), of every workload, Job, CronJob and test pod."""
    found = {}
    for item in objects:
        spec = item.get("spec", {}).get("jobTemplate", item).get("spec", {})
        if "template" in spec:
            found[item["metadata"]["name"]] = spec["template"]
    found |= {item["metadata"]["name"]: item for item in objects if item["kind"] == "Pod"}
    assert found
    return found


def container(pod: dict[str, Any]) -> dict[str, Any]:
    """The one container of a pod."""
    (only,) = pod["spec"]["containers"]
    return only


def env(pod: dict[str, Any]) -> dict[str, str]:
    """Variables of the pod's container that have a value in the chart."""
    return {entry["name"]: entry["value"] for entry in container(pod)["env"] if "value" in entry}


def named(objects: Objects, kind: str, name: str) -> dict[str, Any]:
    """The one object of this kind and name."""
    (found,) = [item for item in of_kind(objects, kind) if item["metadata"]["name"] == name]
    return found


@pytest.fixture
def kept() -> Kept:
    return Kept()


@pytest.fixture
def api(kept: Kept, monkeypatch: pytest.MonkeyPatch) -> Api:
    opened = Api(client.Configuration(), "test")
    monkeypatch.setattr(opened, "ask", kept.ask)
    return opened
