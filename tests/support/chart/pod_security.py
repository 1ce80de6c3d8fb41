"""Kubernetes' Pod Security Standards, as far as charts can break them."""

from __future__ import annotations

from typing import Any

PLAIN_VOLUMES = {"configMap", "csi", "downwardAPI", "emptyDir", "ephemeral", "persistentVolumeClaim", "projected"}
USUAL = {"AUDIT_WRITE", "CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "KILL", "MKNOD", "NET_BIND_SERVICE", "SETFCAP"}
USUAL |= {"SETGID", "SETPCAP", "SETUID", "SYS_CHROOT"}
"""Capabilities that a pod of level `baseline` may add."""


def refused(level: str, spec: dict[str, Any]) -> list[str]:
    """Return why a namespace of this level refuses a pod; empty if it admits it."""
    whole = spec.get("securityContext") or {}
    found = [key for key in ("hostNetwork", "hostPID", "hostIPC") if spec.get(key)]
    for volume in spec.get("volumes") or []:
        kind = next((key for key in volume if key != "name"), "emptyDir")
        if kind == "hostPath" or (level == "restricted" and kind not in {*PLAIN_VOLUMES, "secret"}):
            found.append(f"volume {volume['name']}: {kind}")
    for box in [*(spec.get("initContainers") or []), *spec["containers"]]:
        own = box.get("securityContext") or {}
        wrong = _baseline(box, own) + (_restricted(own, whole) if level == "restricted" else [])
        found += [f"{box['name']}: {each}" for each in wrong]
    return found


def _baseline(box: dict[str, Any], own: dict[str, Any]) -> list[str]:
    found = ["privileged"] if own.get("privileged") else []
    found += ["hostPort" for port in box.get("ports") or [] if port.get("hostPort")]
    return found + sorted(set((own.get("capabilities") or {}).get("add") or []) - USUAL)


def _restricted(own: dict[str, Any], whole: dict[str, Any]) -> list[str]:
    both = {**whole, **own}
    capabilities = own.get("capabilities") or {}
    added = {*capabilities.get("add", [])}
    needed = {
        "runAsNonRoot": both.get("runAsNonRoot") is True and both.get("runAsUser") != 0,
        "seccompProfile": (both.get("seccompProfile") or {}).get("type") in ("RuntimeDefault", "Localhost"),
        "allowPrivilegeEscalation": own.get("allowPrivilegeEscalation") is False,
        "capabilities": "ALL" in capabilities.get("drop", []) and added <= {"NET_BIND_SERVICE"},
    }
    return [name for name, given in needed.items() if not given]
