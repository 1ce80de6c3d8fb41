"""Field ownership: this Helm adopts any Helm's fields, a manually scaled number is released, and the rest stays."""

from __future__ import annotations

from typing import Any

from blinkchamber.cluster.values import with_one_manager


def entry(manager: str, operation: str, fields: dict[str, Any], **more: str) -> dict[str, Any]:
    """A line of the API's record."""
    return {"manager": manager, "operation": operation, "apiVersion": "apps/v1", "fieldsV1": fields, **more}


REPLICAS: dict[str, Any] = {"f:spec": {"f:replicas": {}}}
TEMPLATE: dict[str, Any] = {"f:spec": {"f:template": {"f:metadata": {}}}}


def test_two_helm_managers_are_merged_into_the_current_one() -> None:
    (one,) = with_one_manager([entry("python", "Apply", REPLICAS), entry("python3", "Apply", TEMPLATE)], "helm")
    assert one["manager"] == "helm"
    assert one["fieldsV1"] == {"f:spec": {"f:replicas": {}, "f:template": {"f:metadata": {}}}}


def test_manual_scaling_loses_ownership_of_the_number() -> None:
    by_hand = entry("kubectl", "Update", REPLICAS, subresource="scale")
    assert with_one_manager([entry("helm", "Apply", REPLICAS), by_hand], "helm") == [entry("helm", "Apply", REPLICAS)]


def test_fields_of_controllers_and_manual_edits_keep_their_owners() -> None:
    status = entry("kube-controller-manager", "Update", {"f:status": {}}, subresource="status")
    edited = entry("kubectl-edit", "Update", TEMPLATE)
    assert with_one_manager([entry("python", "Apply", REPLICAS), status, edited], "helm")[1:] == [status, edited]


def test_an_object_that_was_never_applied_is_unchanged() -> None:
    edited = [entry("kubectl-edit", "Update", TEMPLATE)]
    assert with_one_manager(edited, "helm") == edited


def test_the_input_is_not_modified() -> None:
    told = [entry("python", "Apply", REPLICAS), entry("python3", "Apply", TEMPLATE)]
    with_one_manager(told, "helm")
    assert told[0] == entry("python", "Apply", {"f:spec": {"f:replicas": {}}})
