"""The common interface of all platforms, and the function that opens one."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING, TypeGuard

from chaosblink.instances import Instance, Lifetime, PlatformError, name_at
from chaosblink.platforms.interface import CONTEXT, DEFAULT_NAME, FROM_HOST, TARGET, WHOLE_NODE, Target, entrance

if TYPE_CHECKING:
    from chaosblink.platforms.kubernetes.target import KubernetesTarget

__all__ = [
    "CONTEXT",
    "DEFAULT_NAME",
    "FROM_HOST",
    "TARGET",
    "WHOLE_NODE",
    "Instance",
    "Lifetime",
    "PlatformError",
    "Target",
    "entrance",
    "in_cluster",
    "name_at",
    "open_target",
]


def in_cluster(target: Target) -> TypeGuard[KubernetesTarget]:
    """Return whether the platform runs in a cluster; the client of its API takes half a second of CPU to import."""
    return target.kind == "kubernetes"


def open_target(name: str | None = None) -> Target:
    """Return the running platform `name` (default: CHAOSBLINK_PLATFORM, else `blinkchamber`) of the kind in TARGET.

    Raises PlatformError if it does not exist, never came up completely or has a dead supervisor, and if a cluster was
    not named, cannot be reached or does not allow chaos.
    """
    from blinkchamber.local.target import LocalTarget

    chosen = name or os.environ.get("CHAOSBLINK_PLATFORM") or DEFAULT_NAME
    if os.environ.get(TARGET, "local") != "local":
        from chaosblink.platforms.kubernetes.allowing import open_cluster

        return open_cluster(chosen)
    target = LocalTarget(chosen)
    if target.phase != "up" or not target.supervisor.alive():
        raise PlatformError(
            f"platform {chosen!r} is half dead: remove what is left with `chaosblink down --name {chosen}`"
        )
    return target
