"""`allow` on a fake API: where agents run, what they pull with, and what a failure leaves behind."""

import copy
import re

import pytest
from click.testing import CliRunner

from blinkchamber.cluster import release_suite
from chaosblink.cli import main
from chaosblink.instances import PlatformError
from chaosblink.platforms.kubernetes import agent_placement, allowing, names
from chaosblink.platforms.kubernetes.api import Api, api_for_context
from tests.support.described.shop import HERE, box
from tests.support.kubernetes.fake_api import CONTEXT

OWN = "/api/v1/namespaces/chaosblink"
QUOTA = "insufficient quota to match these scopes: [{PriorityClass In [system-node-critical]}]"


class Cluster:
    """Stores what is applied under `/applied`; its agents become ready if `starts`."""

    def __init__(self, shop):
        self.shop, self.applied, self.starts, self.refused_kind = shop, {}, True, ""
        self._others = shop.api.answer

    def answer(self, method, target, body):
        path = target.partition("?")[0]
        path = "/applied/DaemonSet/chaosblink/chaosblink-agent" if "/daemonsets/" in path else path
        if not path.startswith("/applied/"):
            return self._others(method, target, body)
        key = path.removeprefix("/applied/")
        if method == "PATCH":
            if body["kind"] == self.refused_kind:
                return 403, {"message": "a policy forbids it"}
            self.applied[key] = body
        if key not in self.applied:
            return 404, {}
        found = self.applied.pop(key) if method == "DELETE" else self.applied[key]
        status = dict.fromkeys(("desiredNumberScheduled", "updatedNumberScheduled", "numberReady"), int(self.starts))
        return 200, found | {"metadata": {"generation": 1}, "status": status | {"observedGeneration": 1}}

    @property
    def agents(self):
        return self.applied["DaemonSet/chaosblink/chaosblink-agent"]

    def allows(self, namespace):
        return self.shop.api.objects[f"/api/v1/namespaces/{namespace}"]["metadata"]["labels"].get(names.CHAOS_LABEL)

    def allow(self, selector, *more):
        self.shop.file.write_text(f"redis: {{namespace: shop, selector: {selector}, secret: {selector}}}")
        words = ["allow", "--context", CONTEXT, "--platform", str(self.shop.file), "--image", "suite", "--yes", *more]
        return CliRunner().invoke(main, words)


@pytest.fixture
def cluster(shop, monkeypatch):
    def path_of(_api, body):
        return f"/applied/{body['kind']}/{body['metadata'].get('namespace', '')}/{body['metadata']['name']}"

    made = Cluster(shop)
    monkeypatch.setattr(Api, "path_of", path_of)
    monkeypatch.setattr(shop.api, "answer", made.answer)
    monkeypatch.setattr(allowing, "AGENTS_WITHIN_S", 0.01)
    nodes = [{"metadata": {"name": "clients", "labels": {names.SUITE_NODE_LABEL: "true"}}, "spec": {}}]
    shop.api.objects |= {"/api/v1/nodes": {"items": nodes}, HERE: {"metadata": {"labels": {}}}}
    shop.api.objects[f"{OWN}/pods"] = {"items": []}
    for label, node in (("first", "one"), ("first", "two"), ("second", "three")):
        shop.pod(node, "StatefulSet cache", {label: ""}, box("redis", 6379), node=node)
        shop.secret(label, "password")
    return made


def test_agents_run_only_beside_the_servers_of_allowed_files(cluster):
    assert "An agent on one, two, in" in cluster.allow("first").output
    assert agent_placement.nodes_of(cluster.agents) == ["one", "two"]
    assert "priorityClassName" not in agent_placement.pod_spec(cluster.agents)
    assert cluster.allow("second").exit_code == 0
    assert agent_placement.nodes_of(cluster.agents) == ["one", "three", "two"]


def test_a_pull_secret_is_copied_for_every_account_and_removed_again(cluster):
    assert "docker-registry" in cluster.allow("first", "--pull-secret", "shop/first").output
    assert not cluster.applied
    cluster.shop.secret("registry", ".dockerconfigjson")
    assert cluster.allow("first", "--pull-secret", "shop/registry").exit_code == 0
    assert cluster.applied["Secret/chaosblink/chaosblink-pull"]["data"] == cluster.shop.secrets[-1]["data"]
    for account in ("default", "chaosblink-run", "chaosblink-agent"):
        assert cluster.applied[f"ServiceAccount/chaosblink/{account}"]["imagePullSecrets"] == [
            {"name": "chaosblink-pull"}
        ]
    release_suite.disallow_chaos(api_for_context(CONTEXT), print)
    assert "Secret/chaosblink/chaosblink-pull" not in cluster.applied


@pytest.mark.parametrize("cause", ["exceeded quota: pods", "a policy forbids it"])
def test_a_failed_allow_names_the_cause_and_leaves_no_right(cluster, cause):
    cluster.starts, cluster.refused_kind = False, "DaemonSet" if "policy" in cause else ""
    cluster.shop.api.objects[f"{OWN}/events"] = {"items": [{"message": cause}]}
    result = cluster.allow("first")
    assert result.exit_code == 2
    assert re.search(f"{cause}.*; the new rights were taken back$", result.output)
    assert {each["kind"] for each in cluster.applied.values()} == {"Namespace", "PersistentVolumeClaim"}
    assert not cluster.allows("shop")


def test_a_failed_allow_restores_the_earlier_rights(cluster):
    cluster.allow("first")
    before, cluster.starts = copy.deepcopy(cluster.applied), False
    assert cluster.allow("second").exit_code == 2
    assert cluster.applied == before
    assert cluster.allows("shop")


@pytest.mark.parametrize(
    ("status", "said", "priority"), [(201, "", True), (403, "no account", True), (403, QUOTA, False)]
)
def test_our_platforms_agents_keep_their_priority_unless_it_is_reserved(cluster, status, said, priority):
    def try_pod(_body):
        assert cluster.shop.api.query == {"dryRun": ["All"]}
        return status, {"message": said}

    cluster.shop.api.acts["POST", f"{OWN}/pods"] = try_pod
    release_suite.allow_chaos(api_for_context(CONTEXT), "suite", "", "", print)
    assert cluster.allow("first").exit_code == 0  # a file leaves them on every node
    assert ("priorityClassName" in agent_placement.pod_spec(cluster.agents)) == priority
    assert "affinity" not in agent_placement.pod_spec(cluster.agents)


def test_a_failed_allow_of_our_platform_removes_its_labels_too(cluster):
    cluster.shop.api.objects["/api/v1/namespaces/database"]["metadata"]["labels"].clear()
    cluster.starts = False
    with pytest.raises(PlatformError, match="taken back"):
        release_suite.allow_chaos(api_for_context(CONTEXT), "suite", "", "0 2 * * *", print)
    assert {each["kind"] for each in cluster.applied.values()} == {"Namespace", "PersistentVolumeClaim"}
    assert (cluster.allows("database"), cluster.allows("identity")) == (None, names.ALLOWED)


def test_check_runs_as_a_job_and_asks_before_it_writes_to_an_application(cluster, monkeypatch):
    def run(job, _say):
        [box] = cluster.applied[f"Job/chaosblink/{job.name}"]["spec"]["template"]["spec"]["containers"]
        assert box["command"] == ["chaosblink", "check", "--platform", "/etc/chaosblink/values/platform"]
        return 2

    cluster.allow("first")
    entry = "{namespace: shop, selector: first, secret: first}"
    cluster.shop.file.write_text(f"redis: {entry}\nsentinel: {entry}")
    role = "/apis/rbac.authorization.k8s.io/v1/namespaces/shop/roles/chaosblink-described-run"
    cluster.shop.api.objects[role] = cluster.applied["Role/shop/chaosblink-described-run"]
    monkeypatch.setattr("chaosblink.platforms.kubernetes.job.Job.run", run)
    result = CliRunner().invoke(main, ["check", "--context", CONTEXT, "--platform", str(cluster.shop.file)])
    assert (result.exit_code, result.output) == (2, "")
    assert not [key for key in cluster.applied if key.startswith("Job/")]

    monkeypatch.setenv("CHAOSBLINK_STATE", str(cluster.shop.file.parent / "state"))
    with cluster.shop.file.open("a") as file:
        file.write("\npaths: {orders: {url: 'http://web.shop/orders', body: a}}")
    monkeypatch.setattr("chaosblink.platforms.kubernetes.job.Job.run", lambda *_: 0)
    words = ["check", "--context", CONTEXT, "--platform", str(cluster.shop.file)]
    refused, agreed, again = (CliRunner().invoke(main, [*words, *more]) for more in ([], ["--yes"], []))
    assert (refused.exit_code, agreed.exit_code, again.exit_code, again.output) == (2, 0, 0, "")
    assert f"paths.orders: POST http://web.shop/orders, in cluster {CONTEXT}" in refused.output


@pytest.mark.parametrize("openshift", [True, False])
def test_only_on_openshift_agents_and_runs_may_use_the_privileged_constraint(cluster, openshift):
    if openshift:
        served = {"resources": [{"name": "securitycontextconstraints"}]}
        cluster.shop.api.objects["/apis/security.openshift.io/v1"] = served
    said = cluster.allow("first").output
    assert said.count("in chaosblink: use securitycontextconstraints privileged") == (2 if openshift else 0)
    for account in ("run", "agent"):
        rules = cluster.applied[f"Role/chaosblink/chaosblink-{account}"]["rules"]
        assert any(rule.get("resourceNames") == ["privileged"] for rule in rules) == openshift


@pytest.mark.parametrize("wanted", [True, False])
def test_the_right_to_read_logs_is_granted_only_if_they_are_wanted(cluster, wanted):
    cluster.shop.file.write_text(f"redis: {{namespace: shop, selector: first, log: {wanted}}}")
    words = ["allow", "--context", CONTEXT, "--platform", str(cluster.shop.file), "--image", "suite", "--yes"]
    done = CliRunner().invoke(main, words)
    assert (done.exit_code, "in shop: get pods/log" in done.output) == (0, wanted)
