"""A run's changes to the release through the cluster's API: scale a Deployment, replace a service account."""

from __future__ import annotations

from chaosblink.platforms.kubernetes import names
from chaosblink.platforms.kubernetes.api import APPLY, APPS, CORE, Api, Json, Missing


def scale(api: Api, namespace: str, name: str, replicas: int) -> None:
    """Set a Deployment's number of pods.

    Uses the subresource like `kubectl scale`: an upgrade resets such a number (`values.settle`), but fails with a
    conflict if the number was written into the Deployment.
    """
    path, body = f"{APPS}/namespaces/{namespace}/deployments/{name}/scale", {"spec": {"replicas": replicas}}
    api.ask(f"scale Deployment {namespace}/{name}", path, "PATCH", body, fieldManager=names.RUN_ACCOUNT)


def account(api: Api, namespace: str, name: str) -> Json | None:
    """Return a service account; None if there is none with this name."""
    try:
        return api.ask(f"get service account {namespace}/{name}", _account(namespace, name))
    except Missing:
        return None


def _account(namespace: str, name: str) -> str:
    return f"{CORE}/namespaces/{namespace}/serviceaccounts/{name}"


def made_again(account: Json) -> Json:
    """Return the manifest that restores a deleted account; its UID will differ."""
    metadata = {
        key: account["metadata"][key] for key in ("name", "labels", "annotations") if key in account["metadata"]
    }
    kept: Json = {key: account[key] for key in ("automountServiceAccountToken", "imagePullSecrets") if key in account}
    return {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata, **kept}


def delete_account(api: Api, namespace: str, name: str, uid: str) -> None:
    """Delete exactly this account, which revokes all its tokens. Missing if it is gone."""
    body = {"preconditions": {"uid": uid}}
    api.ask(f"delete service account {namespace}/{name}", _account(namespace, name), "DELETE", body)


def apply_account(api: Api, namespace: str, body: Json, rehearse: bool = False) -> None:
    """Apply an account; with `rehearse`, only check whether that would be allowed.

    Uses server-side apply: an upgrade takes over applied objects (`values.settle`), but fails with a conflict if they
    were created differently.
    """
    name = body["metadata"]["name"]
    query = {"fieldManager": names.RUN_ACCOUNT, "force": "true"} | ({"dryRun": "All"} if rehearse else {})
    what = f"apply service account {namespace}/{name}"
    api.ask(what, _account(namespace, name), "PATCH", body, APPLY, **query)
