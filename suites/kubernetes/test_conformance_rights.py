"""Rights in the cluster, tested with each account's own token: exactly the necessary ones are granted."""

from __future__ import annotations

from typing import Any

import httpx
import pytest

from blinkchamber.chart import chart_names
from blinkchamber.cluster import cert_manager
from blinkchamber.cluster.release_listing import DEFAULT_PORTS, RELEASE_SELECTOR
from blinkchamber.cluster.secret_catalogue import CERTIFICATES, OPTIONAL_SERVERS, SECRETS_BY_NAMESPACE
from blinkchamber.conformance import cluster
from blinkchamber.conformance.exposure import component_parameters, does_not_apply, has_token, needs_our_chart
from chaosblink.platforms import PlatformError, Target
from chaosblink.platforms.kubernetes import names

pytestmark = pytest.mark.only_on("kubernetes", "service accounts and roles are objects of Kubernetes")

ACCOUNTS = (
    "blinkchamber/certificates",
    "blinkchamber/default",
    "blinkchamber/vault",
    "blinkchamber/vault-agent-injector",
    "blinkchamber/vault-setup",
    "database/default",
    "database/pgpool",
    "database/platform-test",
    "database/postgresql",
    "database/redis",
    "database/sentinel",
    "identity/default",
    "identity/eventrelay",
    "identity/zitadel",
    "ingress/default",
    "ingress/edge",
    "mail/default",
)
Right = tuple[str, str, str]
"""Verb, resource with its group, and an object's name or *."""
EVERYBODYS: set[Right] = {
    ("create", f"{group}/{resource}", "*")
    for group, resource in (
        ("authorization.k8s.io", "selfsubjectaccessreviews"),
        ("authorization.k8s.io", "selfsubjectrulesreviews"),
        ("authentication.k8s.io", "selfsubjectreviews"),
    )
}
"""Kubernetes allows every account to query its own rights."""
TRUST_BUNDLES = {(verb, "certificates.k8s.io/clustertrustbundles", "*") for verb in ("get", "list", "watch")}
"""From Kubernetes 1.37 on, every account may also read the cluster's public CAs."""
REVIEWS = {
    ("create", "authentication.k8s.io/tokenreviews", "*"),
    ("create", "authorization.k8s.io/subjectaccessreviews", "*"),
}
HOOKS = {(verb, "admissionregistration.k8s.io/mutatingwebhookconfigurations", "*") for verb in ("get", "list", "watch")}
NEEDED: dict[tuple[str, str], set[Right]] = {
    ("blinkchamber/vault-setup", "blinkchamber"): {(verb, "/secrets", "vault-init") for verb in ("get", "patch")},
    ("blinkchamber/vault-setup", "chaosblink"): {("patch", "/secrets", chart_names.PASSWORDS_SECRET)},
    ("ingress/edge", "identity"): {("watch", "discovery.k8s.io/endpointslices", "*")},
}
"""Necessary rights by account and namespace."""
for namespace in SECRETS_BY_NAMESPACE:
    changed = {
        ("/configmaps", chart_names.CA_CONFIG_MAP),
        *(("/secrets", name) for place, name, _ in CERTIFICATES if place == namespace),
        *(("/secrets", cert_manager.ISSUER_SECRET) for place in cert_manager.NAMESPACES if place == namespace),
    }
    NEEDED["blinkchamber/certificates", namespace] = {
        (verb, *component_parameters) for verb in ("get", "patch") for component_parameters in changed
    }
NEEDED["blinkchamber/certificates", "blinkchamber"].add(("patch", "apps/deployments", chart_names.INJECTOR_DEPLOYMENT))
NEEDED_EVERYWHERE = {
    "blinkchamber/vault": REVIEWS,
    "blinkchamber/vault-agent-injector": HOOKS,
    "blinkchamber/certificates": {
        ("patch", "admissionregistration.k8s.io/mutatingwebhookconfigurations", chart_names.INJECTOR_DEPLOYMENT)
    },
}
COMPONENT_BY_ACCOUNT = {
    "blinkchamber/vault": "vault",
    "blinkchamber/vault-agent-injector": "injector",
    "identity/zitadel": "identity",
}
TOKENS_ARE_FOR = {"vault", "vault-agent-injector", "vault-setup", "certificates", "edge"}


def token_of(target: Target, account: str) -> str:
    """Return a token of `namespace/name`; skip the test if the account's component or the chart's test is off."""
    namespace, _, name = account.partition("/")
    try:
        return cluster.as_release(target).account_token(namespace, name)
    except PlatformError as error:
        if name in ("platform-test", *OPTIONAL_SERVERS) and "nothing found" in str(error):
            does_not_apply(
                "this release has no such account: its component is disabled, or the chart's test was not run"
            )
        raise


def test_no_account_is_left_out_here(target: Target) -> None:
    """Our checks of permissions cover every service account of our chart."""
    found = {
        cluster.full_name(one)
        for one in cluster.list_objects(target, "api/v1:serviceaccounts")
        if one["metadata"].get("labels", {}).get(cluster.INSTANCE) not in cluster.MAKERS_RELEASES
        or cluster.full_name(one) in COMPONENT_BY_ACCOUNT
    }
    further = {
        f"{server['namespace']}/{name}" for name, server in OPTIONAL_SERVERS.items()
    }  # only if the component is enabled
    assert (found - further) | {"database/platform-test"} == set(ACCOUNTS) - further


def rights(client: httpx.Client, namespace: str) -> set[Right]:
    """Return a token's rights in a namespace, as listed by the API; fail if the list is incomplete."""
    body = {"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectRulesReview", "spec": {"namespace": namespace}}
    answer = client.post("/apis/authorization.k8s.io/v1/selfsubjectrulesreviews", json=body).raise_for_status()
    status = answer.json()["status"]
    assert not status["incomplete"], status.get("evaluationError")
    return {
        (verb, f"{group}/{resource}", name)
        for rule in status["resourceRules"]
        for verb in rule["verbs"]
        for group in rule.get("apiGroups") or [""]
        for resource in rule.get("resources") or []
        for name in rule.get("resourceNames") or ["*"]
    }


@pytest.mark.parametrize("account", ACCOUNTS)
def test_an_account_may_what_it_needs_and_nothing_else(target: Target, account: str) -> None:
    """The service account {account} has exactly the permissions that it needs."""
    needs_our_chart(target, COMPONENT_BY_ACCOUNT.get(account, ""))
    with cluster.api_client(target, token_of(target, account)) as client:
        for namespace in (*chart_names.PLATFORM_NAMESPACES, names.NAMESPACE, "kube-system", "default"):
            needed = NEEDED.get((account, namespace), set()) | NEEDED_EVERYWHERE.get(account, set())
            found = rights(client, namespace)
            assert found - EVERYBODYS - TRUST_BUNDLES == needed, namespace
            assert found >= EVERYBODYS, f"{namespace}: the list is incomplete"


FORBIDDEN = [
    ("GET", "api/v1/namespaces/{namespace}/secrets", "list", "secrets"),
    ("GET", "api/v1/namespaces/{namespace}/secrets/blinkchamber-secrets", "get", "secrets"),
    ("GET", "api/v1/namespaces/{namespace}/configmaps", "list", "configmaps"),
    ("GET", "api/v1/namespaces/{namespace}/pods", "list", "pods"),
    ("POST", "api/v1/namespaces/{namespace}/pods?dryRun=All", "create", "pods"),
    ("DELETE", "api/v1/namespaces/{namespace}/pods/nobody?dryRun=All", "delete", "pods"),
    ("POST", "api/v1/namespaces/{namespace}/serviceaccounts/default/token", "create", "serviceaccounts/token"),
    ("GET", "api/v1/nodes", "list", "nodes"),
    ("GET", "api/v1/namespaces", "list", "namespaces"),
]


@pytest.mark.parametrize("account", ACCOUNTS)
def test_an_account_tries_what_it_may_not(target: Target, account: str) -> None:
    """Kubernetes refuses forbidden requests from the service account {account}.

    Send the real request and query the API's access review, in the account's own namespace.
    """
    needs_our_chart(target, COMPONENT_BY_ACCOUNT.get(account, ""))
    namespace, _, name = account.partition("/")
    body = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "nobody"},
        "spec": {"containers": [{"name": "nobody", "image": "nobody"}]},
    }
    with cluster.api_client(target, token_of(target, account)) as client:
        assert who_am_i(client) == f"system:serviceaccount:{namespace}:{name}", "the token belongs to another account"
        for method, path, verb, resource in FORBIDDEN:
            place = "/" + path.format(namespace=namespace)
            answer = client.request(method, place, json=body if method == "POST" else None)
            assert answer.status_code == 403, f"{method} {place} answered {answer.status_code}"
            assert not opinion(client, namespace, verb, resource, path), f"the API reports {verb} {resource} as allowed"


def who_am_i(client: httpx.Client) -> str:
    """Return the API's user name for the token."""
    body = {"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"}
    answer = client.post("/apis/authentication.k8s.io/v1/selfsubjectreviews", json=body).raise_for_status()
    return str(answer.json()["status"]["userInfo"]["username"])


def opinion(client: httpx.Client, namespace: str, verb: str, resource: str, path: str) -> bool:
    """Return whether the API's access review allows this."""
    kind, _, subresource = resource.partition("/")
    asked: dict[str, Any] = {"verb": verb, "resource": kind, "subresource": subresource}
    if "namespaces/" in path:
        asked["namespace"] = namespace
    body = {
        "apiVersion": "authorization.k8s.io/v1",
        "kind": "SelfSubjectAccessReview",
        "spec": {"resourceAttributes": asked},
    }
    answer = client.post("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", json=body).raise_for_status()
    return bool(answer.json()["status"]["allowed"])


def test_vault_may_have_tokens_reviewed(target: Target) -> None:
    """Vault may ask Kubernetes to verify service account tokens.

    Kubernetes auth would not work without this.
    """
    shown = token_of(target, "identity/zitadel")
    body = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "spec": {"token": shown}}
    with cluster.api_client(target, token_of(target, "blinkchamber/vault")) as client:
        answer = client.post("/apis/authentication.k8s.io/v1/tokenreviews", json=body).raise_for_status().json()
    assert answer["status"]["user"]["username"] == "system:serviceaccount:identity:zitadel"


def test_the_injector_may_watch_its_webhook(target: Target) -> None:
    """The Vault Agent Injector may read its webhook's configuration."""
    with cluster.api_client(target, token_of(target, "blinkchamber/vault-agent-injector")) as client:
        answer = client.get("/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations")
    assert answer.status_code == 200


def test_no_pod_has_a_token_it_does_not_need(target: Target) -> None:
    """No container of our chart mounts a Kubernetes token that it does not need.

    Only the pods above and identity's init container use a token.
    """
    for pod in cluster.our_charts_pods(target):
        tokens = {
            volume["name"]
            for volume in pod["spec"].get("volumes", [])
            for source in volume.get("projected", {}).get("sources", [])
            if "serviceAccountToken" in source
        }
        for box in cluster.containers_of(pod):
            mounted = tokens & {mount["name"] for mount in box.get("volumeMounts", [])}
            allowed = pod["spec"]["serviceAccountName"] in TOKENS_ARE_FOR or box["name"] == "vault-agent-init"
            assert allowed or not mounted, f"{cluster.full_name(pod)} {box['name']}: {sorted(mounted)}"


@pytest.mark.parametrize(
    "component", component_parameters(name for name in DEFAULT_PORTS if name not in TOKENS_ARE_FOR)
)
def test_no_server_finds_a_token_where_tokens_lie(target: Target, component: str) -> None:
    """No Kubernetes token is present inside the running container."""
    needs_our_chart(target, component)
    found = {instance.name: has_token(target, instance) for instance in target.instances(component)}
    assert found
    assert not any(found.values()), found


def test_no_role_of_the_platform_names_everything(target: Target) -> None:
    """No Kubernetes role of the platform uses a wildcard."""
    group = "apis/rbac.authorization.k8s.io/v1"
    roles = cluster.list_objects(target, f"{group}:roles")
    with cluster.api_client(target) as client:
        selector = {"labelSelector": RELEASE_SELECTOR}
        roles += client.get(f"/{group}/clusterroles", params=selector).raise_for_status().json()["items"]
    assert roles
    for role in roles:
        for rule in role.get("rules") or []:
            assert "*" not in [*rule["verbs"], *rule.get("resources", []), *rule.get("apiGroups", [])], role["metadata"]


@pytest.mark.parametrize("account", [names.RUN_ACCOUNT, "chaosblink-agent"])
def test_the_suites_own_accounts_make_no_pod_and_read_no_secret(target: Target, account: str) -> None:
    """Our own account {account} cannot create pods, run commands in them or list secrets."""
    with cluster.api_client(target, cluster.as_release(target).account_token(names.NAMESPACE, account)) as client:
        for namespace in (*chart_names.PLATFORM_NAMESPACES, names.NAMESPACE):
            for verb, resource in (("create", "pods"), ("create", "pods/exec"), ("list", "secrets")):
                where = f"namespaces/{namespace}"
                assert not opinion(client, namespace, verb, resource, where), f"{verb} {resource} in {namespace}"
