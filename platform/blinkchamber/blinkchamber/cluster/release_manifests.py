"""The objects that the suite needs beside the release."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from blinkchamber.cluster import chart_names
from chaosblink.platforms.kubernetes import manifests
from chaosblink.platforms.kubernetes.api import Json
from chaosblink.platforms.kubernetes.manifests import in_suite

NAMES = {
    "platform_namespaces": list(chart_names.PLATFORM_NAMESPACES),
    "secrets": chart_names.SECRETS,
    "ca": chart_names.CA,
    "conformance": chart_names.CONFORMANCE_ACCOUNT,
    "stranger": chart_names.STRANGER,
    "identity": chart_names.IDENTITY,
    "injector": chart_names.INJECTOR,
    "variables": {chart_names.HOST: ""},
    "volumes": {
        "secrets": {"secret": {"secretName": chart_names.SECRETS, "defaultMode": 0o400}},
        "ca": {"configMap": {"name": chart_names.CA}},
        "values": {"configMap": {"name": chart_names.VALUES}},
        "tmp": {"emptyDir": {}},
    },
}


def render(template: str, **variables: Any) -> list[Json]:
    """Return the objects of a file in `templates`, or of one of the engine's."""
    return manifests.render(template, Path(__file__).with_name("templates"), **NAMES | variables)


def config_map(name: str, content: dict[str, str]) -> dict[str, Any]:
    """Return a ConfigMap in the suite's namespace."""
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": in_suite(name), "data": content}
