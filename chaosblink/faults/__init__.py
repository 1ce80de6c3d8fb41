"""Faults: one file each, with three verbs (inject, revert, residue). To add a fault, add a file and its name here."""

from __future__ import annotations

import importlib
import inspect
from collections.abc import Callable
from typing import Any

from chaosblink import plugins
from chaosblink.faults.effect import Fault, FaultError
from chaosblink.instances import is_ours
from chaosblink.platforms import WHOLE_NODE

IN_NAMESPACES = ("clock-jump", "delay", "full-disk", "packet-loss", "slow-disk")
"""Faults of a local platform with namespaces. Their classes have `lacks`, which names what else the machine needs."""
NAMES = ("disk-loss", "isolate", "kill", "pause", "replace-ca", "stop", "switchover", *IN_NAMESPACES)
OF_AGENTS = ("isolate", "kill", "pause", "slow-disk", "switchover")
"""Faults that a node's agent injects. `stop` is missing because a kubelet restarts stopped servers."""
OF_NODES = {f"{WHOLE_NODE}{name}": name for name in ("isolate", "kill", "pause")}
"""Faults of whole nodes, and their names at the driver on the nodes' host."""
OF_CLUSTER = ("drain", "injector-down", "pod-delete", "rolling-restart", "scale", "token-revoke")
"""Faults injected through a cluster's API."""
OF_RELEASE = ("upgrade",)
"""Faults injected with Helm, with the rights of the user who started the run."""
BY_CLUSTER = (*OF_NODES, *OF_CLUSTER, *OF_RELEASE)
"""Faults that a local platform does not support."""
MODULES = {"pod-delete": "pods", "full-disk": "disks", "slow-disk": "disks"}
"""The module of a fault's class, if its name differs."""


def of(name: str, target: Any, **arguments: Any) -> Fault:
    """Return the fault called `name`, ready to be injected into `target`; FaultError for an unknown name or argument.

    Imported on demand, because a guardian sleeps for minutes and should use little memory.
    """
    known = (*NAMES, *OF_CLUSTER, *OF_RELEASE)
    if name not in known:
        raise FaultError(f"no fault is called {name!r}; there are {', '.join(known)}")
    return made(name, _class(name), target, arguments)


def refusal(name: str, target: Any) -> str:
    """Return why this target or machine does not allow a fault; empty if it does."""
    if name not in IN_NAMESPACES or not is_ours(target):
        return str(target.cannot(name))
    if target.kind != "local":
        return f"{name} needs a local platform"
    if target.cannot("isolate"):
        return f"{name} needs namespaces, and this platform runs on loopback addresses; `chaosblink doctor` says why"
    return f"{name} needs {missing}" if (missing := _class(name).lacks()) else ""


def _class(name: str) -> Any:
    if name in plugins.installed("faults"):
        return plugins.load("faults", name)
    module = importlib.import_module(f"chaosblink.faults.{MODULES.get(name, name.replace('-', '_'))}")
    return getattr(module, name.title().replace("-", ""))


def made(name: str, kind: Callable[..., Fault], target: Any, arguments: dict[str, Any]) -> Fault:
    """Return a fault of this class; FaultError when it has no such argument or lacks one."""
    try:
        inspect.signature(kind).bind(target, **arguments)
    except TypeError as error:
        raise FaultError(f"{name}: {error}") from None
    return kind(target, **arguments)
