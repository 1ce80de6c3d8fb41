"""CloudNativePG from its released manifest, with two known bugs for the track record. It needs an image registry.

CHAOSBLINK_CNPG_MANIFEST is its path or URL. CHAOSBLINK_CNPG_POSTGRESQL may name another PostgreSQL image.
"""

from __future__ import annotations

import json
import os
from pathlib import Path

import pytest
import yaml

from chaosblink.waiting import until
from tests.support.described.cluster import kubectl
from tests.support.described.terminal import Run, allow, typed
from tests.support.described.terminal import mine as mine

MANIFEST = os.environ.get("CHAOSBLINK_CNPG_MANIFEST", "")
pytestmark = [pytest.mark.kind, pytest.mark.skipif(not MANIFEST, reason="set CHAOSBLINK_CNPG_MANIFEST")]
KILL, ISOLATE, DELETE, STALL = (
    f"postgresql-primary-{fault}" for fault in ("kill", "isolate", "pod-delete", "stalled-disk")
)
SMART_SHUTDOWN_MS = 180_000
SAFE = {"smartShutdownTimeout": 0, "postgresql": {"synchronous": {"method": "any", "number": 1}}}


@pytest.fixture(scope="module", autouse=True)
def operator(request: pytest.FixtureRequest) -> None:
    request.getfixturevalue("mine")
    kubectl("cnpg-system", "apply", "--server-side", "-f", MANIFEST)
    kubectl("cnpg-system", "rollout", "status", "deployment/cnpg-controller-manager", "--timeout=300s")


def installed(name: str, settings: dict) -> str:
    """Create three servers in a namespace of their own, and return the file that `describe` writes for them."""
    image = {"imageName": own} if (own := os.environ.get("CHAOSBLINK_CNPG_POSTGRESQL")) else {}
    spec = {"instances": 3, "storage": {"size": "1Gi"}, "resources": {"requests": {"cpu": "50m"}}, **image, **settings}
    body = {"apiVersion": "postgresql.cnpg.io/v1", "kind": "Cluster", "metadata": {"name": "orders"}, "spec": spec}
    for earlier in kubectl(name, "get", "clusters", "-A", "-ojsonpath={.items[*].metadata.namespace}").split():
        kubectl(earlier, "delete", "cluster/orders", "--cascade=foreground")
    kubectl(name, "create", "namespace", name)
    until(lambda: kubectl(name, "apply", "-f-", stdin=json.dumps(body)), 60, "the operator's webhook answers", every=2)
    kubectl(name, "wait", "--for=jsonpath={.status.readyInstances}=3", "cluster/orders", "--timeout=600s")
    entry = yaml.safe_load(typed("chaosblink describe --context mine"))["postgresql"]
    assert entry["namespace"] == name
    Path(f"{name}.yaml").write_text(yaml.safe_dump({"postgresql": entry}))
    allow(f"{name}.yaml", "pod-delete")
    return f"{name}.yaml"


def test_with_safe_settings_it_loses_nothing_but_a_stalled_disk_causes_no_failover() -> None:
    run = Run(installed("cnpg-safe", SAFE), f"{KILL} {ISOLATE} {DELETE} {STALL}")
    assert [run.lost(experiment) for experiment in (KILL, ISOLATE, DELETE, STALL)] == [0, 0, 0, 0]
    assert ": failed over:" in run.of(KILL, "one-failover")["why"]
    assert "nothing failed over" in run.of(STALL, "one-failover")["why"]
    outage = run.of(STALL, "writes-within")
    assert outage["measured"]["max"] > outage["bound"]


def test_with_its_defaults_an_isolated_primary_loses_writes_during_its_smart_shutdown() -> None:
    run = Run(installed("cnpg-default", {}), f"{KILL} {ISOLATE} {DELETE}")
    assert run.lost(ISOLATE) > 0
    for experiment in (ISOLATE, DELETE):
        assert run.of(experiment, "writes-within")["measured"]["max"] > SMART_SHUTDOWN_MS
