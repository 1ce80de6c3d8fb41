"""Looks up objects in a rendered chart."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from blinkchamber import helm
from chaosblink.instances import PlatformError

Objects = list[dict[str, Any]]
Render = Callable[[str], Objects]


@pytest.fixture(scope="session")
def has_helm() -> None:
    """Skip a test that needs the program `helm` where there is none."""
    try:
        helm.helm_path()
    except PlatformError as missing:
        pytest.skip(str(missing))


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
