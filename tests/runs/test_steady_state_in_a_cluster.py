"""An experiment does not start if Kubernetes reports unhealthy pods, Deployments or nodes."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from chaoslib.hypothesis import run_steady_state_hypothesis
from chaoslib.run import EventHandlerRegistry

from chaosblink import controls
from chaosblink.experiments import experiment_file
from tests.support.kubernetes import fake_api
from tests.support.kubernetes.fake_api import CONTEXT, FakeApi

NODES, PODS = "/api/v1/nodes", "/api/v1/namespaces/blinkchamber/pods"
DEPLOYMENTS = "/apis/apps/v1/namespaces/identity/deployments"


def ready(name: str, status: str = "True") -> dict[str, Any]:
    return {"metadata": {"name": name}, "status": {"conditions": [{"type": "Ready", "status": status}]}}


def deployment(available: int) -> dict[str, Any]:
    template = {"metadata": {}, "spec": {"containers": [{"name": "c"}]}}
    spec = {"replicas": 2, "selector": {}, "template": template}
    return {"metadata": {"name": "zitadel"}, "spec": spec, "status": {"availableReplicas": available}}


@pytest.fixture
def api(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[FakeApi]:
    """The cluster that was named; the kubeconfig's current context is another one, which must not be used."""
    with fake_api.serving(tmp_path, CONTEXT, monkeypatch) as made:
        file = tmp_path / "kubeconfig"
        file.write_text(file.read_text().replace(f"current-context: {CONTEXT}", "current-context: of-somebody-else"))
        for name, value in {
            "KUBECONFIG": file,
            "CHAOSBLINK_TARGET": "kubernetes",
            "CHAOSBLINK_CONTEXT": CONTEXT,
        }.items():
            monkeypatch.setenv(name, str(value))
        monkeypatch.setenv("KUBERNETES_CONTEXT", "")  # put back after the test
        monkeypatch.setenv("CHAOSBLINK_STATE", str(tmp_path / "state"))
        yield made


@pytest.mark.parametrize(
    ("name", "path", "whole", "broken"),
    [
        (
            "vault-leader-pod-delete",
            PODS,
            [ready("vault-0"), ready("vault-1")],
            [ready("vault-0"), ready("vault-1", "False")],
        ),
        ("vault-leader-pod-delete", PODS, [ready("vault-0")], []),
        ("identity-scale", DEPLOYMENTS, [deployment(2)], [deployment(1)]),
        ("identity-scale", DEPLOYMENTS, [deployment(2)], []),
        ("node-kill", NODES, [ready("a"), ready("b")], [ready("a"), ready("b", "Unknown")]),
    ],
    ids=["a pod that is not ready", "no pod", "a Deployment that lacks a pod", "no Deployment", "a node that is lost"],
)
def test_an_unhealthy_cluster_is_refused(
    api: FakeApi, name: str, path: str, whole: list[dict[str, Any]], broken: list[dict[str, Any]]
) -> None:
    found = experiment_file.find(name).content
    hypothesis = found["steady-state-hypothesis"]
    asked = [probe for probe in hypothesis["probes"] if probe["provider"]["module"].startswith("chaosk8s")]
    content = {"title": name, "steady-state-hypothesis": {**hypothesis, "probes": asked}}
    controls.before_experiment_control(content)
    try:
        for items, met in ((whole, True), (broken, False)):
            api.objects[path] = {"items": items}
            assert run_steady_state_hypothesis(content, {}, {}, None, EventHandlerRegistry())["steady_state_met"] is met
    finally:
        controls.after_experiment_control(content)
