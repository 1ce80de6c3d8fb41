"""Names of the suite's objects and kind clusters, and paths of mounted files in the suite's pods."""

from __future__ import annotations

import os
from itertools import pairwise
from pathlib import Path

from chaosblink.instances import PlatformError

NAMESPACE = "chaosblink"
PLATFORM_NAMESPACES = ("blinkchamber", "database", "identity", "ingress", "mail")
LATER = ("mail",)
"""Namespaces that may be missing if an earlier release deployed the platform."""
STARTS_AS_ROOT = {"postfix": "mail"}
"""Component -> the only namespace that allows root: Postfix starts its services as different users."""
LABEL, ALLOWED = "chaosblink.io/chaos", "allowed"
SUITE_NODE = "chaosblink.io/suite"
RELEASE = "blinkchamber"
PART_OF = ("app.kubernetes.io/part-of", "blinkchamber-platform")
"""Label and value of all the platform's objects."""

IDENTITY, INJECTOR = "zitadel", "vault-agent-injector"
"""Deployments that a run may scale: identity by one pod, the injector to zero and back."""

APP_ROLE = "app-role"
"""The Vault role of identity's service account."""

RUN_ACCOUNT, CONFORMANCE_ACCOUNT = "chaosblink-run", "chaosblink-conformance"
STRANGER = "chaosblink-stranger"
"""A pod in namespace `identity` during conformance runs, to which no NetworkPolicy gives special access."""
LEASE = "chaosblink-run"
TOKEN = "chaosblink-run-token"
RUN_TLS, AGENT_TLS = "chaosblink-run-tls", "chaosblink-agent-tls"
AGENT_LABEL = "app.kubernetes.io/name=chaosblink-agent"
SECRETS, CA, VALUES = "blinkchamber-secrets", "blinkchamber-ca", "chaosblink-values"
VOLUME = "chaosblink-runs"
VAULT_INIT = ("blinkchamber", "vault-init")
"""Namespace and name of the Secret in which the Job vault-setup stores the output of `operator init`."""

CLUSTER = "CHAOSBLINK_CLUSTER"
"""Variable in the suite's pods: UID of the namespace kube-system, which identifies the intended cluster."""
HOST = "CHAOSBLINK_NODE_DRIVER"
"""Variable in the suite's pods: address of the driver of node faults on the cluster's host; empty without one."""
MOUNTED = Path("/etc/chaosblink")
"""Folder in the suite's pods with secrets/, ca/, agent/ (TLS of runs) and values/."""
KEPT = Path("/var/lib/chaosblink")
"""Persistent volume in the suite's pods, with state/ and runs/."""


def in_pod() -> bool:
    """Return whether this process runs in a pod of the suite."""
    return CLUSTER in os.environ


def allow_command(cluster: str) -> str:
    """Return the command that allows chaos in a cluster."""
    return f"chaosblink allow --context {cluster}"


def mounted(*parts: str) -> Path:
    """Return the path of a file mounted into this pod; PlatformError if it is missing."""
    path = MOUNTED.joinpath(*parts)
    if not path.exists():
        raise PlatformError(f"this pod has no {'/'.join(parts)}: it is missing in its Secret or ConfigMap")
    return path


PREFIX = "kind-"


def is_kind(context: str) -> bool:
    """Return whether the context is a kind cluster's; such clusters exist only for tests."""
    return context.startswith(PREFIX)


def selects_kind(options: str) -> bool:
    """Return whether a target's `options` select a kind cluster; in a pod, the suite knows no context."""
    given = dict(pairwise(options.split()))
    return given.get("--target") == "kind" or is_kind(given.get("--context", ""))


def cluster_of(context: str) -> str:
    """Return kind's name for a context's cluster; PlatformError for contexts of other clusters."""
    if not is_kind(context):
        raise PlatformError(f"{context} is not the context of a kind cluster")
    return context.removeprefix(PREFIX)


def kept() -> Path:
    """Return the folder where platform/kind keeps its builds, and the engine and image stores of its nodes."""
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "chaosblink" / "kind"
    return Path(os.environ.get("CHAOSBLINK_CACHE") or cache)


def kept_images(context: str) -> Path | None:
    """Return the file with the tags of the images built here for kind; None if there is none."""
    file = kept() / "images.env"
    return file if is_kind(context) and file.exists() else None
