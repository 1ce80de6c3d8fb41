"""A described Patroni loses a node to a drain, which needs a cluster of several nodes."""

from __future__ import annotations

from pathlib import Path

import pytest
import yaml

from tests.support.described import cluster, products
from tests.support.described.cluster import kubectl
from tests.support.described.terminal import Run, allow, typed
from tests.support.described.terminal import mine as mine

pytestmark = [pytest.mark.kind, pytest.mark.usefixtures("mine")]
ONE_NODE = False
SUITE_NODE = f"{cluster.NAME}-worker3"
DRAIN = "postgresql-primary-drain"


def test_the_primarys_node_is_drained_and_takes_pods_again() -> None:
    kubectl("default", "cordon", SUITE_NODE)  # the servers' volumes then keep them off it
    products.install_patroni()
    kubectl("default", "uncordon", SUITE_NODE)
    products.set_synchronous(True)
    found = yaml.safe_load(typed("chaosblink describe --context mine"))
    Path("patroni.yaml").write_text(yaml.safe_dump({"postgresql": found["postgresql"]}))
    allow("patroni.yaml", node=SUITE_NODE)
    assert "allow --also drain" in typed(f"chaosblink run --context mine --platform patroni.yaml {DRAIN}", 2)

    allow("patroni.yaml", "drain", node=SUITE_NODE)
    run = Run("patroni.yaml", DRAIN)
    assert run.lost(DRAIN) == 0
    assert run.of(DRAIN, "writes-within")["measured"]["max"] > 0
    assert "SchedulingDisabled" not in kubectl("default", "get", "nodes")
    assert len(products.members()) == 3
