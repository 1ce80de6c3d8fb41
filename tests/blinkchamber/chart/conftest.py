"""The chart as it would reach a cluster, for several sets of values; no cluster is needed."""

from __future__ import annotations

import base64
from collections.abc import Callable
from copy import deepcopy
from functools import cache

import pytest
from kubernetes import client

from blinkchamber import helm
from blinkchamber.chart.helm_syntax import parse_set
from blinkchamber.cluster.release import NAMESPACE, RELEASE
from blinkchamber.locations import CHART
from chaosblink.platforms.kubernetes.api import Api
from chaosblink.system import yaml_files
from tests.support.chart.kept import Kept
from tests.support.chart.objects import Objects
from tests.support.chart.objects import has_helm as has_helm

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
def render(has_helm: None) -> Callable[[str], Objects]:  # noqa: ARG001
    """`render("a.b=1,c=2")`: every object of the chart, in no order."""

    @cache
    def rendered(sets: str) -> Objects:
        values = parse_set(sets)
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


@pytest.fixture
def kept() -> Kept:
    return Kept()


@pytest.fixture
def api(kept: Kept, monkeypatch: pytest.MonkeyPatch) -> Api:
    opened = Api(client.Configuration(), "test")
    monkeypatch.setattr(opened, "ask", kept.ask)
    return opened
