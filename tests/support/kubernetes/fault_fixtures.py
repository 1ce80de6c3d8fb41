"""What the tests of faults by a cluster's API share: an API on loopback with controllers of its own."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from blinkchamber.cluster import release_listing
from blinkchamber.cluster.target import ReleaseTarget
from chaosblink.injection import guardian
from chaosblink.platforms.kubernetes import listing
from chaosblink.platforms.kubernetes.api import api_for_context
from tests.support.kubernetes import fake_api
from tests.support.kubernetes.fake_api import CONTEXT
from tests.support.kubernetes.fake_cluster import FakeCluster
from tests.support.kubernetes.fake_deployment import FakeDeployment


@pytest.fixture
def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[FakeCluster]:
    with fake_api.serving(tmp_path, CONTEXT, monkeypatch) as api:
        monkeypatch.setenv("KUBECONFIG", str(tmp_path / "kubeconfig"))
        monkeypatch.setenv("CHAOSBLINK_STATE", str(tmp_path / "state"))
        monkeypatch.setattr(listing, "FRESH_S", 0.0)
        monkeypatch.setattr(guardian, "start_guardian", lambda _place: None)
        yield FakeCluster(api)


@pytest.fixture
def identity(cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch) -> FakeDeployment:
    monkeypatch.setattr(release_listing, "WORKLOADS_FRESH_S", 0.0)
    return FakeDeployment(cluster.api, "identity", "zitadel", "identity", 2)


@pytest.fixture
def target(cluster: FakeCluster) -> ReleaseTarget:
    assert cluster
    return ReleaseTarget(api_for_context(CONTEXT), "blinkchamber", "")
