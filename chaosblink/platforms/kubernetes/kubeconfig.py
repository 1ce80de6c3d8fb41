"""Reads a context of the kubeconfig as kubectl does, including the program that logs in to a cloud's cluster."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from typing import Any

from kubernetes import client
from kubernetes.config import ConfigException, kube_config
from kubernetes.config.dateutil import parse_rfc3339

from chaosblink.instances import PlatformError

QUIET_S = 2.0
"""Seconds after which a login program's messages are shown without a terminal, because it may wait for a person."""


def load(context: str, configuration: client.Configuration) -> None:
    """Fill in a context's address and credentials; ConfigException or OSError, or PlatformError if a login fails."""
    merged = kube_config.KubeConfigMerger(kube_config.KUBE_CONFIG_DEFAULT_LOCATION)
    if merged.config is None:
        raise ConfigException("Invalid kube-config file. No configuration found.")
    loader = _Loader(merged.config, active_context=context, config_base_path=None, config_persister=merged.save_changes)
    loader.load_and_set(configuration)


class _Loader(kube_config.KubeConfigLoader):
    """The library's loader only logs a failed login program, and then sends requests as an anonymous user."""

    def _load_from_exec_plugin(self) -> bool:
        if "exec" not in self._user:
            return False
        status = _log_in(self._user.value["exec"], self._cluster.value, self._get_base_path(self._user.path))
        if "token" in status:
            self.token = f"Bearer {status['token']}"
        else:
            self.cert_file, self.key_file = (
                kube_config.FileOrData(status, None, data_key_name=name, base64_file_content=False).as_file()
                for name in ("clientCertificateData", "clientKeyData")
            )
        if status.get("expirationTimestamp"):
            self.expiry = parse_rfc3339(status["expirationTimestamp"])
        return True


def _log_in(program: dict[str, Any], cluster: dict[str, Any], folder: str) -> dict[str, str]:
    """Run the program of a user's `exec` and return the status of its ExecCredential."""
    name = str(program.get("command"))
    asked: dict[str, Any] = {"interactive": sys.stdin.isatty() and program.get("interactiveMode") != "Never"}
    if program.get("provideClusterInfo"):
        own = [one["extension"] for one in cluster.get("extensions") or [] if one["name"].endswith("k8s.io/exec")]
        asked["cluster"] = cluster | ({"config": own[0]} if own else {})
    request = {"apiVersion": program.get("apiVersion"), "kind": "ExecCredential", "spec": asked}
    variables = {str(one["name"]): str(one["value"]) for one in program.get("env") or []}
    try:
        child = subprocess.Popen(
            [name, *map(str, program.get("args") or [])],
            stdin=None if asked["interactive"] else subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=None if sys.stderr.isatty() else subprocess.PIPE,
            cwd=folder or None,
            env=os.environ | variables | {"KUBERNETES_EXEC_INFO": json.dumps(request)},
        )
    except OSError as error:
        hint = " ".join(str(program.get("installHint") or "install it").split())
        raise PlatformError(f"the kubeconfig's login program {name} cannot start ({error.strerror}): {hint}") from None
    printed, complaint = _output(child)
    if child.returncode:
        said = " ".join(complaint.split())[-300:] or f"exit code {child.returncode}"
        raise PlatformError(f"the kubeconfig's login program {name} failed ({said}): log in to your cloud again")
    try:
        status = dict(json.loads(printed)["status"])
    except (ValueError, KeyError, TypeError):
        status = {}
    if "token" not in status and not {"clientCertificateData", "clientKeyData"} <= status.keys():
        raise PlatformError(f"the kubeconfig's login program {name} printed no credentials: try it with kubectl")
    return status


def _output(child: subprocess.Popen[bytes]) -> tuple[bytes, str]:
    """Wait for the program, and return its standard output and its messages."""
    shown = 0
    try:
        while True:
            try:
                printed, complaint = child.communicate(timeout=QUIET_S)
                return printed, (complaint or b"").decode(errors="replace")
            except subprocess.TimeoutExpired as waiting:
                said = waiting.stderr or b""
                print(said[shown:].decode(errors="replace"), end="", file=sys.stderr, flush=True)
                shown = len(said)
    finally:
        child.kill()
