"""APIs: the release uses none that the API server reports as deprecated."""

from __future__ import annotations

from typing import Any

import httpx
import pytest

from blinkchamber import helm
from blinkchamber.chart import chart_names
from blinkchamber.conformance import cluster
from blinkchamber.locations import CHART
from chaosblink.platforms import Target
from chaosblink.system import yaml_files

pytestmark = pytest.mark.only_on("kubernetes", "API versions are Kubernetes' own")

CLUSTER_WIDE = ("ClusterRole", "ClusterRoleBinding", "MutatingWebhookConfiguration")
PLURALS = {"NetworkPolicy": "networkpolicies"}
"""Kinds whose plural is irregular."""


def manifest(target: Target) -> list[dict[str, Any]]:
    """Return all objects of the chart, rendered with the release's values."""
    rendered = helm.render(CHART, target.settings, name=chart_names.RELEASE, namespace="blinkchamber")
    texts = [text for name, text in rendered.items() if name.endswith(".yaml")]
    found = [each for text in texts for each in yaml_files.load_all(text) if each]
    assert len(found) > 50
    return found


def plural(kind: str) -> str:
    """Return the resource name of a kind."""
    return PLURALS.get(kind, f"{kind.lower()}s")


def warnings(client: httpx.Client, path: str) -> list[str]:
    """List a resource and return the server's warnings; fail if the request fails."""
    answer = client.get(path, params={"limit": 1})
    assert answer.status_code == 200, f"{path} answered {answer.status_code}"
    return [value for name, value in answer.headers.multi_items() if name.lower() == "warning"]


def test_the_server_does_warn_of_what_is_deprecated(target: Target) -> None:
    """The cluster warns of deprecated APIs, so our check for them works."""
    with cluster.api_client(target) as client:
        assert "deprecated" in " ".join(warnings(client, "/api/v1/componentstatuses"))


def test_nothing_of_the_release_uses_a_deprecated_api(target: Target) -> None:
    """The release uses no deprecated Kubernetes API."""
    used = {(each["apiVersion"], each["kind"]) for each in manifest(target)}
    found = {}
    with cluster.api_client(target) as client:
        for version, kind in sorted(used):
            place = "" if kind in CLUSTER_WIDE else "namespaces/blinkchamber/"
            path = f"/{root(version)}/{place}{plural(kind)}"
            if told := warnings(client, path):
                found[path] = told
    assert found == {}


def root(version: str) -> str:
    """Return the path of a group's version."""
    return f"apis/{version}" if "/" in version else f"api/{version}"


def test_what_is_there_was_written_with_versions_the_chart_names(target: Target) -> None:
    """The release's objects were written only with the API versions in the chart.

    The objects' managedFields show that no hook or start script uses another version.
    """
    named = {(each["apiVersion"], each["kind"]) for each in manifest(target)}
    assert ("apps/v1", "StatefulSet") in named
    odd = []
    for version, kind in sorted(named):
        if kind in CLUSTER_WIDE:
            continue
        for one in cluster.list_objects(target, f"{root(version)}:{plural(kind)}"):
            if one["metadata"].get("labels", {}).get(chart_names.PART_OF_LABEL[0]) != chart_names.PART_OF_LABEL[1]:
                continue
            written = {entry["apiVersion"] for entry in one["metadata"].get("managedFields", [])}
            odd += [f"{kind} {cluster.full_name(one)}: {other}" for other in written - {version}]
    assert odd == []
