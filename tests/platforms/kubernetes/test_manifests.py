"""What `chaosblink allow` and a run put into a cluster: minimal rights, no retries, the suite's node."""

from __future__ import annotations

from typing import Any

import pytest
import yaml

from blinkchamber.chart import chart_names
from blinkchamber.cluster.release_suite import config_map, render_template
from blinkchamber.cluster.values import take_over_fields
from chaosblink.platforms import PlatformError
from chaosblink.platforms.kubernetes import names
from chaosblink.platforms.kubernetes.api import api_for_context
from chaosblink.platforms.kubernetes.manifests import Applier
from chaosblink.system import yaml_files
from tests.support.kubernetes.fake_api import CONTEXT


def test_a_run_may_read_the_platform_and_inject_the_known_faults() -> None:
    rules = [
        (verb, resource, tuple(rule.get("resourceNames", ())))
        for each in render_template("release", image="i", certificate="c", nodes=["worker", "worker2"])
        if each["kind"] in ("Role", "ClusterRole") and each["metadata"]["name"] != "chaosblink-agent"
        for rule in each["rules"]
        for verb in rule["verbs"]
        for resource in rule["resources"]
    ]
    changes = {(verb, resource, which) for verb, resource, which in rules if verb not in ("get", "list")}
    assert changes == {
        ("watch", "pods", ()),
        ("watch", "statefulsets", ()),
        ("watch", "deployments", ()),
        ("update", "leases", (names.LEASE,)),
        ("patch", "secrets", (names.TOKEN,)),
        ("delete", "pods", ()),
        ("create", "pods/eviction", ()),
        ("patch", "statefulsets", ()),
        ("patch", "deployments", ()),
        ("patch", "deployments/scale", (chart_names.IDENTITY_DEPLOYMENT, chart_names.INJECTOR_DEPLOYMENT)),
        ("patch", "nodes", ("worker", "worker2")),
        ("delete", "serviceaccounts", (chart_names.IDENTITY_DEPLOYMENT,)),
        ("create", "serviceaccounts", (chart_names.IDENTITY_DEPLOYMENT,)),
        ("patch", "serviceaccounts", (chart_names.IDENTITY_DEPLOYMENT,)),
        ("create", "serviceaccounts/token", (chart_names.IDENTITY_DEPLOYMENT,)),
    }
    assert not [rule for rule in rules if rule[1] == "secrets" and rule[0] in ("get", "list", "watch")]
    assert [rule for rule in rules if rule[1] == "namespaces"] == [
        ("get", "namespaces", ("kube-system", *chart_names.PLATFORM_NAMESPACES))
    ]


def test_without_drainable_nodes_no_right_to_drain_is_granted() -> None:
    made = render_template("release", image="i", certificate="c", nodes=[])
    assert not [each for each in made if each["metadata"]["name"] == "chaosblink-drain"]


def test_what_a_run_may_patch_is_bound_by_admission() -> None:
    made = render_template("release", image="i", certificate="c", nodes=["worker"])
    policies = {one["metadata"]["name"]: one["spec"] for one in made if one["kind"] == "ValidatingAdmissionPolicy"}
    bound = [one["spec"] for one in made if one["kind"] == "ValidatingAdmissionPolicyBinding"]
    resources = [rule["resources"] for spec in policies.values() for rule in spec["matchConstraints"]["resourceRules"]]
    wanted = [["deployments/scale"], ["nodes"], ["serviceaccounts"], ["statefulsets", "deployments"]]
    assert sorted(resources) == wanted
    assert {spec["policyName"] for spec in bound} == set(policies)
    assert all(spec["validationActions"] == ["Deny"] for spec in bound)
    assert all("chaosblink:chaosblink-run" in spec["matchConditions"][0]["expression"] for spec in policies.values())


def test_a_job_is_not_repeated_and_sits_on_the_suites_node() -> None:
    variables = {"image": "i", "cluster": "u", "options": '--target kind --name "x"', "commit": "c", "folder": "f"}
    variables |= {"variables": {"CHAOSBLINK_NODE_DRIVER": "198.19.0.1"}, "account": "chaosblink-run"}
    (job,) = render_template("job", name="n", arguments=["run", "--experiment=a b"], **variables)
    pod = job["spec"]["template"]["spec"]
    assert job["spec"]["backoffLimit"] == 0
    assert pod["nodeSelector"] == {"chaosblink.io/suite": "true"}
    assert pod["containers"][0]["command"] == ["chaosblink", "run", "--experiment=a b"]
    assert pod["serviceAccountName"] == "chaosblink-run"
    assert {"name": "CHAOSBLINK_NODE_DRIVER", "value": "198.19.0.1"} in pod["containers"][0]["env"]
    assert [each["secret"]["defaultMode"] for each in pod["volumes"] if "secret" in each] == [0o400, 0o400]
    (nightly,) = render_template("nightly", schedule="0 2 * * *", arguments=["run"], **variables)
    assert nightly["spec"]["jobTemplate"]["spec"]["template"]["spec"]["restartPolicy"] == "Never"
    assert yaml_files.load(yaml.safe_dump(nightly)) == nightly


KINDS = [
    {"name": "configmaps", "kind": "ConfigMap", "namespaced": True},
    {"name": "namespaces", "kind": "Namespace", "namespaced": False},
    {"name": "namespaces/status", "kind": "Namespace", "namespaced": False},
]
NAMESPACE = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "chaosblink"}}
VALUES = "/api/v1/namespaces/chaosblink/configmaps/chaosblink-values"


@pytest.fixture
def applier(api: Any) -> Applier:
    """An applier for a cluster that knows two kinds and has none of the objects."""
    api.objects["/api/v1"] = {"resources": KINDS}
    return Applier(api_for_context(CONTEXT))


def test_objects_are_applied_in_order_and_removed_in_reverse(api: Any, applier: Applier) -> None:
    objects = [NAMESPACE, config_map("chaosblink-values", {"values.yaml": "{}"})]
    for path in ("/api/v1/namespaces/chaosblink", VALUES):
        api.acts["PATCH", path] = lambda body: (201, body)
    applier.apply(objects)
    assert api.asked[-2:] == [("PATCH", "/api/v1/namespaces/chaosblink"), ("PATCH", VALUES)]
    assert api.query == {"fieldManager": ["chaosblink"], "force": ["true"]}
    applier.remove(objects)  # neither is there
    assert api.asked[-2:] == [("DELETE", VALUES), ("DELETE", "/api/v1/namespaces/chaosblink")]


def test_an_unknown_kind_fails_to_apply_and_needs_no_removal(applier: Applier) -> None:
    unknown = [{"apiVersion": version, "kind": "Policy", "metadata": {"name": "p"}} for version in ("v1", "new/v1")]
    applier.remove(unknown)
    for each in unknown:
        with pytest.raises(PlatformError, match=r"^cluster kind-somewhere.* v1$|^cluster kind-somewhere.* new/v1$"):
            applier.apply([each])


@pytest.mark.parametrize("answer", [(200, b'{"metadata": {'), (403, {"message": "not\nyou"}), (200, "<html></html>")])
def test_an_object_that_is_not_applied_is_one_line(api: Any, applier: Applier, answer: tuple[int, Any]) -> None:
    api.acts["PATCH", VALUES] = lambda _: answer
    with pytest.raises(PlatformError, match=r"^cluster kind-somewhere.* apply ConfigMap chaosblink-values[^\n]*$"):
        applier.apply([config_map("chaosblink-values", {})])


def test_a_field_set_by_hand_is_taken_over_and_a_missing_object_skipped(api: Any, applier: Applier) -> None:
    by_hand = {"manager": "kubectl", "operation": "Update", "subresource": "scale"}
    api.objects[VALUES] = {"metadata": {"managedFields": [by_hand], "resourceVersion": "7"}}
    take_over_fields(applier, [config_map("chaosblink-values", {}), config_map("another", {})])
    assert api.objects[VALUES]["metadata"] == {"managedFields": [], "resourceVersion": "7"}
