"""How conformance tests read a cluster: complete lists or an error, and the secrets of every namespace."""

from __future__ import annotations

import base64
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from blinkchamber.chart import chart_names
from blinkchamber.cluster.target import ReleaseTarget
from blinkchamber.conformance import cluster, secret_search
from chaosblink.platforms import PlatformError
from chaosblink.platforms.kubernetes import names
from chaosblink.platforms.kubernetes.api import api_for_context
from tests.support.kubernetes import fake_api


@pytest.fixture
def api(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[fake_api.FakeApi]:
    with fake_api.serving(tmp_path, "somewhere", monkeypatch) as made:
        monkeypatch.setenv("CHAOSBLINK_STATE", str(tmp_path / "state"))
        yield made


@pytest.fixture
def target(api: fake_api.FakeApi) -> ReleaseTarget:
    """The platform of the API."""
    assert api.objects
    return ReleaseTarget(api_for_context("somewhere"), "blinkchamber", "--context somewhere")


def test_the_suites_stranger_pod_is_not_part_of_the_platform(api: fake_api.FakeApi, target: ReleaseTarget) -> None:
    path = "/api/v1/namespaces/identity/pods"
    api.objects[path]["items"].append(fake_api.pod(chart_names.UNPRIVILEGED_TEST_POD, "none", "10.1.0.77"))
    found = {pod["metadata"]["name"] for pod in cluster.platform_pods(target)}
    assert "zitadel-abc-1" in found
    assert chart_names.UNPRIVILEGED_TEST_POD not in found


def test_a_finished_pod_of_a_job_does_not_count_as_serving(target: ReleaseTarget) -> None:
    found = {pod["metadata"]["name"] for pod in cluster.running_server_pods(target)}
    assert "vault-setup-x1" not in found
    assert "vault-0" in found


def test_a_refused_list_is_not_treated_as_empty(api: fake_api.FakeApi, target: ReleaseTarget) -> None:
    api.refused.add("/api/v1/namespaces/ingress/pods")
    with pytest.raises(PlatformError, match="no permission to list pods in namespace ingress"):
        cluster.list_objects(target, "api/v1:pods")


def test_another_platform_is_in_no_cluster() -> None:
    class Elsewhere:
        name = "x"

    other: Any = Elsewhere()
    with pytest.raises(PlatformError, match="not in a cluster"):
        cluster.as_release(other)


def test_secrets_of_every_namespace_are_searched_for(api: fake_api.FakeApi, target: ReleaseTarget) -> None:
    for number, namespace in enumerate((*chart_names.PLATFORM_NAMESPACES, names.NAMESPACE)):
        text = base64.b64encode(f"a-secret-of-{namespace}".encode()).decode()
        api.objects[f"/api/v1/namespaces/{namespace}/secrets/{chart_names.PASSWORDS_SECRET}"] = {
            "data": {f"secret-{number}": text}
        }
    api.objects["/api/v1/namespaces/blinkchamber/secrets/vault-init"] = {"data": {}}
    secrets = secret_search.secret_forms(target)
    assert len(set(secrets.values())) == 6
    assert secret_search.secrets_named_in(b"it is a-secret-of-identity", secrets) == ["secret-2"]


def test_a_namespace_whose_secrets_cannot_be_read_does_not_pass(api: fake_api.FakeApi, target: ReleaseTarget) -> None:
    assert api.objects
    with pytest.raises(PlatformError):
        secret_search.secret_forms(target)
