"""Vault for the tests in suites/: clients of the live one with each role, and a fresh one to try procedures on.

The fresh Vault is one pod of the chart in a temporary namespace, where a test can initialise, unseal and restore it.
"""

from __future__ import annotations

import base64
import copy
import json
import secrets
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import httpx

from blinkchamber.chart import chart_names
from blinkchamber.chart.chart_values import merge_as_helm
from blinkchamber.cluster.release import render_chart
from blinkchamber.cluster.target import ReleaseTarget
from blinkchamber.components.vault import HOST
from blinkchamber.conformance.cluster import Kubectl, PodAddress
from chaosblink.components import https
from chaosblink.platforms import Target
from chaosblink.platforms.kubernetes import names
from chaosblink.platforms.kubernetes.api import Api, Json
from chaosblink.platforms.kubernetes.manifests import Applier
from chaosblink.waiting import wait_or_fail

APPLICATIONS = {"zitadel": (chart_names.APP_ROLE, "identity", chart_names.IDENTITY_DEPLOYMENT)}
"""Applications that use Kubernetes auth in a cluster: role in Vault, namespace and name of the service account."""


class VaultAs:
    """Sends requests to Vault through the edge as one role, or unauthenticated without a token."""

    def __init__(self, client: httpx.Client, token: str) -> None:
        self._client, self.token = client, token

    def ask(self, method: str, path: str, body: dict[str, Any] | None = None) -> httpx.Response:
        """Send a request and return the response, whatever its status; httpx.HTTPError if there is none."""
        headers = {"X-Vault-Token": self.token} if self.token else {}
        return self._client.request(method, f"/v1/{path}", headers=headers, json=body)


@contextmanager
def vault_as(target: Target, role: str = "") -> Iterator[VaultAs]:
    """Yield a client with a token of the role (`chaos`, `zitadel`) or with none; PlatformError without credentials."""
    address, port = target.endpoint("vault")
    with https.client(target, address, port, host=HOST) as client:
        yield VaultAs(client, _token(target, client, role) if role else "")


_TOKENS: dict[tuple[str, str], str] = {}
"""Tokens by platform and role, cached because Vault writes each new one to three disks."""


def _token(target: Target, client: httpx.Client, role: str) -> str:
    if (target.name, role) not in _TOKENS:
        method, account = _credentials(target, role)
        answer = client.post(f"/v1/auth/{method}/login", json=account).raise_for_status()
        _TOKENS[target.name, role] = answer.json()["auth"]["client_token"]
    return _TOKENS[target.name, role]


def _credentials(target: Target, role: str) -> tuple[str, dict[str, str]]:
    """Return login method and credentials of a role; in a cluster, applications use their service account's token."""
    if isinstance(target, ReleaseTarget) and role in APPLICATIONS:
        vaults_role, namespace, account = APPLICATIONS[role]
        return "kubernetes", {"role": vaults_role, "jwt": target.account_token(namespace, account)}
    return "approle", {"role_id": target.secret(f"{role}-role-id"), "secret_id": target.secret(f"{role}-secret-id")}


UP_WITHIN_S = 90.0
AUTO_UNSEAL_VARIABLE = "VAULT_AUTO_UNSEAL"
"""The variable that tells Vault's start script whether to unseal the server automatically."""


@contextmanager
def fresh_vault(api: Api, kubectl: Kubectl, settings: dict[str, Any], unseals_itself: bool) -> Iterator[PodAddress]:
    """Start a Vault and yield its namespace and pod when it answers; PlatformError if it does not.

    It shares only the platform's seal key, so that it can read the platform's snapshots.
    """
    namespace = f"{names.NAMESPACE}-fresh-{secrets.token_hex(3)}"
    applier = Applier(api)
    objects = _objects_to_create(api, namespace, settings, unseals_itself)
    try:
        applier.apply(objects)
        where = (namespace, "vault-0")
        _until_it_answers(kubectl, where)
        yield where
    finally:
        applier.remove(objects[:1])  # the namespace


def _until_it_answers(kubectl: Kubectl, where: PodAddress) -> None:
    namespace, pod = where
    commands_before = len(kubectl.history)

    def answers() -> bool:
        return "Seal Type" in kubectl.run_unchecked("exec", "-n", namespace, pod, "--", "vault", "status").stdout

    try:
        wait_or_fail(answers, UP_WITHIN_S, f"the fresh Vault in {namespace} answers", every=0.5)
    finally:
        del kubectl.history[commands_before:]  # a test reports its commands, and these checks are not among them


def _objects_to_create(api: Api, namespace: str, settings: dict[str, Any], unseals_itself: bool) -> list[Json]:
    """Return the objects to create. The namespace comes first, because deleting it deletes the others."""
    stateful_set, config_map = _render_single_vault(settings, unseals_itself)
    objects: list[Json] = [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}}]
    for name, keys in ((chart_names.PASSWORDS_SECRET, ("seal-key",)), ("vault-tls", ("ca.crt", "tls.crt", "tls.key"))):
        values = api.secret("blinkchamber", name)
        data = {key: base64.b64encode(values[key]).decode() for key in keys}
        objects.append({"apiVersion": "v1", "kind": "Secret", "metadata": _metadata(name, namespace), "data": data})
    objects.append({**config_map, "metadata": _metadata(config_map["metadata"]["name"], namespace)})
    pod = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": _metadata("vault-0", namespace),
        "spec": _standalone_pod(stateful_set),
    }
    return [*objects, pod]


def _render_single_vault(settings: dict[str, Any], unseals_itself: bool) -> tuple[Json, Json]:
    """Return the chart's StatefulSet of one Vault without automatic setup, and its files."""
    alone = {"server": {"ha": {"replicas": 1}}, "setup": {"enabled": False}}
    chosen = merge_as_helm(
        settings, {"vault": {**alone, "env": {AUTO_UNSEAL_VARIABLE: "true" if unseals_itself else "false"}}}
    )
    by_kind = {each["kind"]: each for each in render_chart(chosen, "/templates/vault.yaml")}
    return by_kind["StatefulSet"], by_kind["ConfigMap"]


def _standalone_pod(stateful_set: Json) -> Json:
    """Return the pod's specification without peers, service account and placement rules."""
    spec: Json = copy.deepcopy(stateful_set["spec"]["template"]["spec"])
    for key in ("affinity", "topologySpreadConstraints", "serviceAccountName"):
        spec.pop(key, None)
    spec["automountServiceAccountToken"] = False
    spec["volumes"].append({"name": "data", "emptyDir": {}})
    (container,) = spec["containers"]
    overrides = {"PEERS": "vault-0=$(ADDRESS)", "VAULT_ADDR": "https://$(ADDRESS):8200", "VAULT_TLS_SERVER_NAME": HOST}
    # Kubernetes expands $(ADDRESS) only after the variable's definition, so the overrides go last.
    container["env"] = [one for one in container["env"] if one["name"] not in overrides]
    container["env"] += [{"name": name, "value": value} for name, value in overrides.items()]
    return spec


def _metadata(name: str, namespace: str) -> Json:
    return {"name": name, "namespace": namespace}


def initialise(kubectl: Kubectl, where: PodAddress) -> Json:
    """Run `vault operator init` on a fresh Vault and return its answer, which must not be logged."""
    return dict(json.loads(kubectl.run_in_pod(where, "vault", "operator", "init", "-format=json")))
