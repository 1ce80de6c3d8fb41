"""What `chaosblink describe` reports about clusters that others have installed."""

from __future__ import annotations

from typing import Any

import pytest
import yaml
from click.testing import CliRunner

from chaosblink.cli import main
from chaosblink.platforms.file.platform_file import schema
from chaosblink.system.schemas import schema_problems
from tests.support.kubernetes.fake_api import CONTEXT

Json = dict[str, Any]
CNPG = {"cnpg.io/cluster": "shop", "cnpg.io/podRole": "instance", "app.kubernetes.io/component": "database"}


def pod(namespace: str, name: str, owner: str, labels: dict[str, str], boxes: dict[str, list[int]]) -> Json:
    kind, _, manager = owner.partition(" ")
    containers = [{"name": box, "ports": [{"containerPort": port} for port in ports]} for box, ports in boxes.items()]
    metadata = {"namespace": namespace, "name": name, "labels": labels}
    metadata["ownerReferences"] = [{"kind": kind, "name": manager}]
    return {"metadata": metadata, "spec": {"containers": containers}, "status": {"phase": "Running"}}


def service(namespace: str, name: str, selector: dict[str, str], *ports: int, address: str = "10.96.0.1") -> Json:
    spec = {"selector": selector, "ports": [{"port": port} for port in ports], "clusterIP": address}
    return {"metadata": {"namespace": namespace, "name": name}, "spec": spec}


def cloudnative_pg() -> tuple[list[Json], list[Json]]:
    """CloudNativePG 1.30: pods without a StatefulSet, and Services by role."""
    pods = [
        pod("shop", f"shop-{number}", "Cluster shop", CNPG | {"cnpg.io/instanceRole": role}, {"postgres": [5432, 9187]})
        for number, role in ((1, "replica"), (2, "primary"), (3, "replica"))
    ]
    whole = {key: CNPG[key] for key in ("cnpg.io/cluster", "cnpg.io/podRole")}
    roles = {"rw": "primary", "ro": "replica"}
    services = [
        service("shop", f"shop-{name}", {"cnpg.io/cluster": "shop", "cnpg.io/instanceRole": role}, 5432)
        for name, role in roles.items()
    ]
    return pods, [service("shop", "shop-r", whole, 5432), *services]


def bitnami_redis() -> tuple[list[Json], list[Json]]:
    """Redis with Sentinel from Bitnami's chart: both servers in one pod."""
    labels = {"app.kubernetes.io/component": "node", "app.kubernetes.io/name": "redis"}
    boxes = {"redis": [6379], "sentinel": [26379], "metrics": [9121]}
    pods = [pod("database", f"redis-node-{number}", "StatefulSet redis-node", labels, boxes) for number in range(3)]
    services = [
        service("database", "redis-headless", labels, 6379, 26379, address="None"),
        service("database", "redis", labels, 6379, 26379),
    ]
    return pods, services


def described(api: Any, *parts: tuple[list[Json], list[Json]]) -> str:
    api.objects["/api/v1/pods"] = {"items": [each for pods, _ in parts for each in pods]}
    api.objects["/api/v1/services"] = {"items": [each for _, services in parts for each in services]}
    result = CliRunner().invoke(main, ["describe", "--context", CONTEXT])
    assert result.exit_code == 0, result.output
    assert {method for method, _ in api.asked} == {"GET"}
    content = yaml.safe_load(result.output)
    assert not list(schema_problems(content, schema(content or {})))
    return result.output


def test_an_operators_postgresql_is_described(api: Any) -> None:
    text = described(api, cloudnative_pg())
    assert yaml.safe_load(text) == {
        "postgresql": {
            "namespace": "shop",
            "selector": "cnpg.io/cluster=shop,cnpg.io/podRole=instance",
            "service": "shop-rw:5432",
            "secret": "shop-app",
        }
    }
    assert "# Cluster shop (CloudNativePG): shop-1, shop-2, shop-3\n" in text


def test_two_servers_in_one_pod_are_two_entries(api: Any) -> None:
    text = described(api, bitnami_redis())
    selector = "app.kubernetes.io/component=node,app.kubernetes.io/name=redis"
    assert yaml.safe_load(text) == {
        "redis": {"namespace": "database", "selector": selector},
        "sentinel": {"namespace": "database", "selector": selector, "master": "mymaster"},
    }


def test_a_single_server_is_a_comment_beside_servers_that_can_fail_over(api: Any) -> None:
    labels = {"app.kubernetes.io/component": "postgresql"}
    ours = pod("database", "postgresql-0", "StatefulSet postgresql", labels, {"postgresql": [5432]})
    text = described(api, ([ours], [service("database", "db", labels, 5432)]), cloudnative_pg())
    assert yaml.safe_load(text)["postgresql"]["service"] == "shop-rw:5432"
    assert "# Left out, because a file has only one postgresql.\n" in text
    assert "#   service: db:5432" in text


def test_a_proxy_is_not_listed_as_a_server(api: Any) -> None:
    labels = {"app": "front", "pod-template-hash": "abc"}
    pool = pod("shop", "pooler-abc-1", "ReplicaSet pooler-abc", labels, {"pgbouncer": [5432]})
    edge = pod("shop", "edge-0", "StatefulSet edge", {"app": "edge"}, {"edge": [5432, 6379, 8200]})
    vault = pod("shop", "vault-abc-1", "ReplicaSet vault-abc", labels, {"vault": [8200]})
    text = described(api, ([pool, edge, vault], [service("shop", "vault", labels, 8200)]))
    assert set(yaml.safe_load(text)) == {"vault"}
    assert "# Deployment vault: vault-abc-1" in text


@pytest.mark.parametrize(("refused", "said"), [("", "no pod of cluster"), ("/api/v1/pods", "no permission to list")])
def test_a_cluster_that_shows_no_server_is_one_line(refused: str, said: str, api: Any) -> None:
    api.objects |= {"/api/v1/pods": {"items": []}, "/api/v1/services": {"items": []}}
    api.refused.add(refused)
    result = CliRunner().invoke(main, ["describe", "--context", CONTEXT])
    assert result.exit_code == 2
    assert said in result.output
    assert result.output.count("\n") == 1
