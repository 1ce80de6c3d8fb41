"""Secrets in the cluster: pods get them as files, no listing or log contains one, and Vault authenticates callers."""

from __future__ import annotations

import json
from typing import Any

import pytest

from blinkchamber.chart import chart_names
from blinkchamber.conformance import cluster, secret_search
from blinkchamber.conformance.exposure import needs_our_chart
from blinkchamber.conformance.vault_roles import APPLICATIONS, vault_as
from chaosblink.platforms import Target
from chaosblink.platforms.kubernetes import names
from chaosblink.platforms.kubernetes.execution import output_of
from chaosblink.platforms.kubernetes.names import COMPONENT_LABEL

pytestmark = pytest.mark.only_on("kubernetes", "pods, ConfigMaps and service accounts are objects of Kubernetes")

POLICIES = {"default", "postgres", "redis", "zitadel"}
PLACE = "/vault/secrets"


def identitys(target: Target) -> list[dict[str, Any]]:
    """Return identity's pods, which get their secrets from the injector."""
    needs_our_chart(target, "identity")
    found = [
        pod
        for pod in cluster.running_server_pods(target)
        if pod["metadata"]["labels"].get(COMPONENT_LABEL) == "identity"
    ]
    assert found
    return found


def test_identitys_secrets_come_from_the_injector(target: Target) -> None:
    """Identity pods get their secrets from the Vault Agent Injector, and keep them in memory."""
    for pod in identitys(target):
        name, annotations = cluster.full_name(pod), pod["metadata"]["annotations"]
        assert annotations.get("vault.hashicorp.com/agent-inject-status") == "injected", name
        assert "vault-agent-init" in [box["name"] for box in pod["spec"].get("initContainers", [])], name
        (server,) = [box for box in pod["spec"]["containers"] if box["name"] == "identity"]
        (mount,) = [mount for mount in server["volumeMounts"] if mount["mountPath"] == PLACE]
        (volume,) = [volume for volume in pod["spec"]["volumes"] if volume["name"] == mount["name"]]
        assert volume.get("emptyDir") == {"medium": "Memory"}, f"{name}: {volume}"


def test_identity_mounts_no_secret_of_kubernetes(target: Target) -> None:
    """Identity pods mount no Kubernetes Secret."""
    for pod in identitys(target):
        assert [volume["name"] for volume in pod["spec"]["volumes"] if "secret" in volume] == [], cluster.full_name(pod)


def test_no_container_gets_a_secret_by_its_environment(target: Target) -> None:
    """No container of our chart gets a Kubernetes Secret as an environment variable."""
    for pod in cluster.our_charts_pods(target):
        for box in cluster.containers_of(pod):
            given = [one for one in box.get("env", []) if "secretKeyRef" in one.get("valueFrom", {})]
            given += [one for one in box.get("envFrom", []) if "secretRef" in one]
            assert given == [], f"{cluster.full_name(pod)} {box['name']}"


def test_no_secret_is_in_a_config_map(target: Target) -> None:
    """No ConfigMap contains a secret."""
    secrets = secret_search.secret_forms(target)
    maps = cluster.list_objects(target, "api/v1:configmaps", (*chart_names.PLATFORM_NAMESPACES, names.NAMESPACE))
    assert len(maps) > len(chart_names.PLATFORM_NAMESPACES)
    found = {cluster.full_name(one): secret_search.secrets_named_in(_text(one), secrets) for one in maps}
    assert {name: leaked for name, leaked in found.items() if leaked} == {}


def test_no_secret_is_in_what_the_api_says_of_a_pod(target: Target) -> None:
    """No pod's specification or status contains a secret."""
    secrets = secret_search.secret_forms(target)
    found = {
        cluster.full_name(pod): secret_search.secrets_named_in(_text(pod), secrets)
        for pod in cluster.platform_pods(target)
    }
    assert found
    assert {name: leaked for name, leaked in found.items() if leaked} == {}


def _text(content: dict[str, Any]) -> bytes:
    """Return the content as JSON and its raw strings, because JSON escapes quotes and line breaks."""
    return json.dumps(content, ensure_ascii=False).encode() + b"\0".join(_strings(content))


def _strings(content: Any) -> list[bytes]:
    if isinstance(content, dict):
        return [text for each in content.values() for text in _strings(each)]
    if isinstance(content, list):
        return [text for each in content for text in _strings(each)]
    return [content.encode()] if isinstance(content, str) else []


def test_no_secret_is_in_the_log_of_any_container(target: Target) -> None:
    """No container's log contains a secret.

    Include ended containers: the setup has seen all secrets, and the injector's init container identity's.
    """
    secrets = secret_search.secret_forms(target)
    read, found = 0, {}
    with cluster.api_client(target) as client:
        for pod in cluster.platform_pods(target):
            for box in cluster.containers_of(pod):
                place = f"/api/v1/namespaces/{pod['metadata']['namespace']}/pods/{pod['metadata']['name']}/log"
                answer = client.get(place, params={"container": box["name"]}).raise_for_status()
                read += len(answer.content)
                if leaked := secret_search.secrets_named_in(answer.content, secrets):
                    found[f"{cluster.full_name(pod)} {box['name']}"] = leaked
    assert read > 0
    assert found == {}


def test_no_secret_is_in_the_environment_of_the_injector(target: Target) -> None:
    """The Vault Agent Injector's environment contains no secret."""
    needs_our_chart(target, "injector")
    secrets = secret_search.secret_forms(target)
    pods = [
        pod
        for pod in cluster.running_server_pods(target)
        if pod["metadata"]["labels"].get(COMPONENT_LABEL) == "injector"
    ]
    assert pods
    for pod in pods:
        place = (pod["metadata"]["namespace"], pod["metadata"]["name"], "injector")
        environment = output_of(cluster.as_release(target).api, place, ["cat", "/proc/1/environ"])
        assert "AGENT_INJECT_VAULT_ADDR=" in environment
        assert secret_search.secrets_named_in(environment.encode(), secrets) == [], cluster.full_name(pod)


def logged_in(target: Target, role: str, account: str) -> tuple[int, dict[str, Any]]:
    """Log in to Vault by Kubernetes auth with the token of `namespace/name`; return status and answer."""
    namespace, _, name = account.partition("/")
    shown = cluster.as_release(target).account_token(namespace, name)
    with vault_as(target) as nobody:
        answer = nobody.ask("POST", "auth/kubernetes/login", {"role": role, "jwt": shown})
    return answer.status_code, answer.json()


def test_vault_lets_identitys_account_in_and_gives_it_its_policies(target: Target) -> None:
    """The identity service's account can log in to Vault, and gets the right policies."""
    role, namespace, account = APPLICATIONS["zitadel"]
    status, answer = logged_in(target, role, f"{namespace}/{account}")
    assert status == 200, answer.get("errors")
    assert set(answer["auth"]["policies"]) == POLICIES
    assert answer["auth"]["metadata"]["service_account_namespace"] == "identity"
    assert answer["auth"]["lease_duration"] == 3600


@pytest.mark.parametrize(
    "account", ["identity/default", "identity/eventrelay", "blinkchamber/vault", "database/postgresql", "ingress/edge"]
)
def test_vault_lets_no_other_account_in(target: Target, account: str) -> None:
    """The service account {account} cannot log in to Vault as ZITADEL."""
    status, answer = logged_in(target, APPLICATIONS["zitadel"][0], account)
    assert status == 403, status
    assert "auth" not in answer or answer["auth"] is None


def test_vault_knows_no_role_it_was_not_given(target: Target) -> None:
    """Vault refuses a login with an unknown role."""
    status, _ = logged_in(target, "admin", "identity/zitadel")
    assert status in (400, 403), status


def test_vault_takes_no_token_it_cannot_have_reviewed(target: Target) -> None:
    """Vault refuses a forged Kubernetes token.

    Use a well-formed token with a wrong signature.
    """
    _, namespace, account = APPLICATIONS["zitadel"]
    head, body, signature = cluster.as_release(target).account_token(namespace, account).split(".")
    with vault_as(target) as nobody:
        forged = f"{head}.{body}.{signature[::-1]}"
        answer = nobody.ask("POST", "auth/kubernetes/login", {"role": APPLICATIONS["zitadel"][0], "jwt": forged})
    assert answer.status_code == 403, answer.status_code
