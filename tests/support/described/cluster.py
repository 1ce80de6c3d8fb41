"""A kind cluster with platforms that are not ours: shop.yaml, and Vault from its official chart."""

from __future__ import annotations

import base64
import json
import os
import secrets
import subprocess
from pathlib import Path
from typing import Any

from blinkchamber.chart import chart_names, vault_program
from blinkchamber.chart.chart_values import merge_as_helm
from blinkchamber.helm import Helm
from chaosblink.system import yaml_files
from chaosblink.waiting import until
from tests.support.chart.third_party import CHARTS
from tests.support.described.guide import ROOT, blocks

NAME, VAULT = "products", "blinkchamber"
"""The cluster, and the namespace that platform/upstream/vault.yaml is written for."""
ENTRYPOINT = '#!/bin/sh\ncd /tmp\nSECRETS=/kms exec python3 /kms/kms.py "$@"\n'
"""The chart calls this script of HashiCorp's image. Ours adds the KMS stand-in, so that a killed server unseals."""


def call(*command: str | Path, stdin: str = "", **variables: str) -> str:
    done = subprocess.run(
        command, input=stdin, capture_output=True, text=True, env=os.environ | variables, timeout=3600
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def kubectl(namespace: str, *words: str, stdin: str = "") -> str:
    return call("kubectl", "--context", "mine", "--namespace", namespace, *words, stdin=stdin).strip()


def images() -> dict[str, str]:
    return dict(line.split("=") for line in (chart_names.kind_cache() / "images.env").read_text().split())


def build(*wanted: str | Path, **variables: str) -> None:
    """Build images, given by name or by folder, unless they are cached, and hand them to the cluster."""
    call(ROOT / "platform/images/build.sh", "--name", NAME, *wanted, **variables)


def create(one_node: bool = True) -> None:
    """Create the cluster with the context `mine` in KUBECONFIG, and with the suite's image."""
    servers = (each.name for each in (ROOT / "platform/chart/files").iterdir())
    others = " ".join({"openbao", "injector", "identity", "postgresql", "redis", *servers})
    size = ["--one-node"] * one_node
    call(ROOT / "scripts/create-kind-cluster.sh", "--name", NAME, *size, LEFT_OUT=others, HASHICORP_VAULT="")
    build("suite")
    call("kubectl", "config", "rename-context", f"kind-{NAME}", "mine")
    kubectl("kube-system", "scale", "deployment/coredns", "--replicas=1")  # leaves room on two cores
    kubectl("kube-system", "delete", "apiservice/v1beta1.metrics.k8s.io", "deployment/metrics-server")


def put(namespace: str, name: str, content: dict[str, str], kind: str = "Secret") -> None:
    body = {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}}
    kubectl(
        namespace, "create", "-f-", stdin=json.dumps(body | {"stringData" if kind == "Secret" else "data": content})
    )


def secret(namespace: str, name: str, key: str) -> str:
    return base64.b64decode(kubectl(namespace, "get", "secret", name, f"-ojsonpath={{.data.{key}}}")).decode()


def apply(namespace: str, manifest: Path, **values: str) -> None:
    """Apply a manifest in which each @NAME@ stands for one of these values, or for an image."""
    text = manifest.read_text()
    for name, value in (images() | values).items():
        text = text.replace(f"@{name}@", value)
    kubectl(namespace, "apply", "-f-", stdin=text)


def install_shop() -> None:
    build("postgresql", "redis", "identity")
    kubectl("shop", "create", "namespace", "shop")
    put("shop", "orders-app", {"username": "clerk", "dbname": "orders", "password": secrets.token_hex(16)})
    put("shop", "cache", {"password": secrets.token_hex(16)})
    user = {"username": "user-0@blinkchamber.test", "password": secrets.token_hex(16)}
    user |= {"client_id": "blinkchamber-login", "redirect_uri": "https://app.blinkchamber.test/callback"}
    put("shop", "test-user", user | {"login_client_id": "tester", "login_client_token": secrets.token_hex(16)})
    apply("shop", Path(__file__).with_name("shop.yaml"))
    for workload in ("statefulset/orders", "statefulset/cache", "deployment/accounts"):
        kubectl("shop", "rollout", "status", workload, "--timeout=240s")


def sql(pod: str, query: str) -> str:
    return kubectl("shop", "exec", pod, "-c", "db", "--", "psql", "-At", "orders", "-c", query)


def vault(command: str, stdin: str = "") -> str:
    """Run Vault's command line with the root token."""
    script = f"read -r VAULT_TOKEN; export VAULT_TOKEN; vault {command}"
    stdin = f"{secret(VAULT, 'root', 'token')}\n{stdin}"
    return kubectl(VAULT, "exec", "-i", "vault-0", "-c", "vault", "--", "sh", "-c", script, stdin=stdin)


def install_vault(folder: Path) -> None:
    program = str(vault_program.choose({"vault": {"product": "vault"}}))
    assert (CHARTS / "vault").is_dir(), "CHAOSBLINK_CHARTS must name a folder with the chart `vault`"
    build("vault", HASHICORP_VAULT=program)
    kubectl(VAULT, "create", "namespace", VAULT)
    kubectl(VAULT, "label", "namespace", VAULT, "pod-security.kubernetes.io/enforce=restricted")
    hosts = f"IP:127.0.0.1,DNS:vault-active.{VAULT}.svc,DNS:*.vault-internal.{VAULT}.svc.cluster.local"
    request = f"req -x509 -newkey rsa:2048 -nodes -subj /CN=vault -addext subjectAltName={hosts}"
    certificate = call("openssl", *request.split(), "-keyout", folder / "key")
    put(VAULT, "vault-tls", {"tls.crt": certificate, "tls.key": (folder / "key").read_text()})
    put(VAULT, chart_names.CA_CONFIG_MAP, {"ca.crt": certificate}, "ConfigMap")
    kms = {name: (ROOT / "platform/chart/files/kms" / name).read_text() for name in ("kms.py", "seal.hcl")}
    put(VAULT, "kms", kms | {"seal-key": secrets.token_hex(16), "entrypoint": ENTRYPOINT})
    Helm("mine", VAULT, "vault").install(CHARTS / "vault", _values(), 300, wait=False)
    init = ("exec", "vault-0", "-c", "vault", "--", "vault", "operator", "init", "-format=json")
    put(VAULT, "root", {"token": json.loads(until(lambda: kubectl(VAULT, *init), 180, "init", 3))["root_token"]})
    kubectl(VAULT, "wait", "--for=condition=Ready", "pods", "--all", "--timeout=180s")
    until(lambda: vault("operator raft list-peers").count("true") == 3, 120, "three voters", 3)
    vault("secrets enable -path=kv kv-v2")
    vault("policy write chaos -", blocks("hcl"))
    put(VAULT, "chaosblink-vault", {"token": vault("token create -policy=chaos -field=token"), "ca.crt": certificate})


def _values() -> dict[str, Any]:
    """Return the values of `--upstream` for one node and the local image, without our label and the injector."""
    values, image = yaml_files.read_yaml(ROOT / "platform/upstream/vault.yaml"), images()["vault"]
    server, (repository, tag) = values["server"], image.split(":")
    del server["extraLabels"]
    server["extraContainers"][0]["image"] = image
    server["volumes"].append({"name": "kms", "secret": {"secretName": "kms", "defaultMode": 0o555}})
    entrypoint = {"name": "kms", "mountPath": "/usr/local/bin/docker-entrypoint.sh", "subPath": "entrypoint"}
    server["volumeMounts"] += [entrypoint, {"name": "kms", "mountPath": "/kms"}]
    small = {
        "image": {"repository": repository, "tag": tag},
        "affinity": "",
        "resources": {"requests": {"cpu": "100m"}},
    }
    return merge_as_helm(values, {"injector": {"enabled": False}, "server": small})
