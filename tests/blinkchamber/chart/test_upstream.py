"""Third-party releases are pinned, and their values fit our chart and theirs; tested without their charts."""

from __future__ import annotations

import json
import re
import signal
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import httpx
import pytest
import yaml

from blinkchamber.chart import chart_names
from blinkchamber.chart.chart_values import apply_overrides, merge_as_helm, with_chart_defaults
from blinkchamber.chart.upstream_products import UPSTREAM, pinned_releases, values_of, values_without_stand_ins
from chaosblink.system import yaml_files
from chaosblink.waiting import until
from tests.support.chart.objects import Objects, env, of_kind, pod_templates
from tests.support.chart.pod_security import refused
from tests.support.claims import free_port
from tests.support.servers.vault_servers import BAO

RELEASES = {release["name"]: release for release in pinned_releases()}
Json = dict[str, Any]

SETS_ITS_USER: Json = {"runAsNonRoot": True, "runAsUser": 100, "runAsGroup": 1000, "fsGroup": 1000}
PODS: dict[str, tuple[str, str, str, Json, Json]] = {
    # Where the values have the security contexts of a pod and its container, and the chart's defaults.
    # vault-helm 0.34.1 (_helpers.tpl): a value replaces the default.
    "Vault": (
        "vault",
        "server.statefulSet.securityContext.pod",
        "server.statefulSet.securityContext.container",
        SETS_ITS_USER,
        {"allowPrivilegeEscalation": False},
    ),
    "Vault's injector": (
        "vault",
        "injector.securityContext.pod",
        "injector.securityContext.container",
        SETS_ITS_USER,
        {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
    ),
    # zitadel-charts 9.34.0 (values.yaml): for the pods of ZITADEL, its login page and its Jobs. A value is merged.
    "ZITADEL": ("zitadel", "podSecurityContext", "securityContext", {"runAsNonRoot": True, "runAsUser": 1000}, {}),
}


def value(name: str, path: str, *overrides: str) -> Any:
    """Our value for a release; None if there is none."""
    found: Any = values_of(RELEASES[name], with_chart_defaults(apply_overrides({}, overrides)))
    for key in path.split("."):
        found = (found or {}).get(key)
    return found


def test_every_release_is_pinned() -> None:
    later = yaml_files.read_yaml(UPSTREAM / "releases.yaml")["later"]
    for release in [*RELEASES.values(), *later]:
        assert re.fullmatch(r"v?\d+\.\d+\.\d+", release["version"]), release["name"]
        assert release["repository"].startswith("https://")
    assert {"zitadel", "vault", "mailu", "cert-manager", "traefik"} <= set(RELEASES)
    assert {"longhorn", "kube-prometheus-stack"} == {release["name"] for release in later}


@pytest.mark.parametrize("name", RELEASES)
def test_values_hold_no_secret_and_only_hosts_that_exist(name: str, render: Callable[[str], Objects]) -> None:
    text = yaml.safe_dump(values_of(RELEASES[name], with_chart_defaults({})))
    assert not re.search(r"(?i)(password|token|masterkey):\s*\S", text)
    beside = [each for release in RELEASES.values() if "beside" in release for each in objects_of(release["beside"])]
    found = of_kind([*render(""), *beside], "Service")
    services = {(service["metadata"]["name"], service["metadata"]["namespace"]) for service in found}
    for host in re.findall(r"[a-z0-9.-]+\.svc\.cluster\.local", text):
        *_, service, namespace = host.removesuffix(".svc.cluster.local").split(".")
        assert (service, namespace) in services, host


def objects_of(file: str) -> Objects:
    return list(yaml_files.load_all((UPSTREAM / file).read_text()))


def test_our_chart_can_be_installed_beside_them(render: Callable[[str], Objects]) -> None:
    with_chart_defaults(values_without_stand_ins({}))
    off = [
        f"{key}.enabled=false" for key, value in values_without_stand_ins({}).items() if value.get("enabled") is False
    ]
    off.append("network.policies=false")
    assert len(off) == 6
    objects = render(",".join(off))
    workloads = {item["metadata"]["name"] for item in objects if item["kind"] in ("StatefulSet", "Deployment")}
    assert {"postgresql-ha-postgresql", "redis-master", "edge"} <= workloads
    assert not {"vault", "zitadel", "vault-agent-injector"} & workloads
    login = "zitadel-login=zitadel-login.identity.svc.cluster.local"
    assert env(pod_templates(objects)["edge"])["ZITADEL_LOGIN"] == login
    assert "ZITADEL_LOGIN" not in env(pod_templates(render(""))["edge"])


@pytest.mark.parametrize("product", PODS)
def test_its_namespace_admits_its_pods(product: str) -> None:
    name, pod, container, whole, own = PODS[product]
    merge = merge_as_helm if name == "zitadel" else lambda default, given: given or default
    spec = {
        "securityContext": merge(whole, value(name, pod) or {}),
        "containers": [{"name": "server", "securityContext": merge(own, value(name, container) or {})}],
    }
    assert refused("restricted", spec) == []


def test_the_extra_objects_of_a_release_are_admitted_too() -> None:
    (workload,) = of_kind(objects_of("mailu-redis.yaml"), "StatefulSet")
    assert refused("restricted", workload["spec"]["template"]["spec"]) == []
    pod = {"securityContext": value("vault", "server.statefulSet.securityContext.pod")}
    assert refused("restricted", {**pod, "containers": value("vault", "server.extraContainers")}) == []


def test_vault_can_join_whichever_peer_is_left() -> None:
    server = value("vault", "server.ha")
    config = server["raft"]["config"]
    for ordinal in range(server["replicas"]):
        assert f'leader_api_addr = "https://vault-{ordinal}.vault-internal.' in config


def test_vaults_services_drop_a_dead_leader() -> None:
    assert value("vault", "server.service.publishNotReadyAddresses") is False


def test_vault_gets_as_much_cpu_as_its_stand_in() -> None:
    """With 30m, it misses its heartbeats on a full node."""
    requests = with_chart_defaults({})["resources"]["vault"]["requests"]
    assert value("vault", "server.resources.requests.cpu") == requests["cpu"]


def test_prometheus_may_ask_vault_whether_it_is_sealed() -> None:
    listener = re.search(r'listener "tcp" \{.*?^\}', value("vault", "server.ha.raft.config"), re.DOTALL | re.MULTILINE)
    assert listener
    assert "unauthenticated_metrics_access = true" in listener[0]


def test_vault_reads_a_renewed_certificate(tmp_path: Path) -> None:
    """Vault reads its certificate at start and on SIGHUP, which a container beside it sends."""
    (beside,) = value("vault", "server.extraContainers")
    assert value("vault", "server.shareProcessNamespace")
    certificate = tmp_path / "tls.crt"
    certificate.write_text("old")
    # under nohup, it would ignore the signal
    vault = subprocess.Popen(["sleep", "60"], preexec_fn=lambda: signal.signal(signal.SIGHUP, signal.SIG_DFL))
    programs = {
        "pidof": f'test "$1" = vault && echo {vault.pid}',
        # nothing has changed at the first look; the loop ends after the third
        "sleep": f"echo >>{tmp_path}/looks; test $(wc -l <{tmp_path}/looks) = 1 || echo new >{certificate}\n"
        f"test $(wc -l <{tmp_path}/looks) != 4",
    }
    for name, text in programs.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(0o755)
    shown, mounted = beside["args"]
    assert mounted == re.search(r'tls_cert_file = "(.*)"', value("vault", "server.ha.raft.config"))[1]  # type: ignore[index]
    try:
        subprocess.run([*beside["command"], shown, certificate], env={"PATH": f"{tmp_path}:/usr/bin:/bin"}, timeout=20)
        assert vault.wait(5) == -signal.SIGHUP
    finally:
        vault.kill()
        vault.wait()


@pytest.mark.long
def test_vault_unseals_itself_after_a_kill(tmp_path: Path) -> None:
    address, shares = f"127.0.0.1:{free_port()}", tmp_path / "init.json"
    peers = f"127.0.0.1:{free_port()}"
    listener = {"address": address, "cluster_address": peers, "tls_disable": True}
    settings: Json = {"storage": {"raft": {"path": ".", "performance_multiplier": "1"}}, "listener": {"tcp": listener}}
    settings |= {"api_addr": f"http://{address}", "cluster_addr": f"https://{peers}", "disable_mlock": True}
    (tmp_path / "server.json").write_text(json.dumps(settings))
    (tmp_path / "vault").symlink_to(BAO)
    variables = {"PATH": f"{tmp_path}:/usr/bin:/bin", "VAULT_ADDR": f"http://{address}"}
    with httpx.Client(base_url=f"http://{address}/v1/sys", timeout=60, trust_env=False) as vault:
        for has_shares in (False, True):
            server = subprocess.Popen([BAO, "server", "-config=server.json"], cwd=tmp_path, env=variables)
            try:
                subprocess.run([*value("vault", "server.postStart")[:-1], shares], env=variables, check=True)
                assert until(lambda: vault.get("seal-status").json(), 90, "it answers")["sealed"] is not has_shares
                if not has_shares:
                    shares.write_bytes(vault.put("init", json={"secret_shares": 5, "secret_threshold": 3}).content)
            finally:
                server.kill()
                server.wait()


def test_zitadel_creates_its_schemas_and_its_page_has_its_version() -> None:
    # zitadel-charts 9.34.0: without this Job, nothing creates the schemas; the page's default is the chart's version.
    assert (value("zitadel", "initJob.enabled"), value("zitadel", "initJob.command")) == (True, "zitadel")
    assert value("zitadel", "login.image.tag") == value("zitadel", "image.tag")


def test_only_an_identity_that_is_set_up_gets_a_role_that_writes_to_vault(render: Callable[[str], Objects]) -> None:
    for options, wanted in (("zitadel.generatedIds=false", False), ("", True), ("zitadel.enabled=false", True)):
        (job,) = (each for each in of_kind(render(options), "Job") if "vault-setup" in each["metadata"]["name"])
        assert ("vault-clients-password" in str(job)) is wanted


def test_zitadel_need_not_hash_the_test_users_passwords_again() -> None:
    hasher = value(
        "zitadel", "zitadel.configmapConfig.SystemDefaults.PasswordHasher.Hasher", "zitadel.env.BCRYPT_COST=7"
    )
    assert hasher == {"Algorithm": "bcrypt", "Cost": 7}


def test_without_traefik_no_route_names_its_gateway() -> None:
    for route in ("gateway.httpRoute", "login.gateway.httpRoute"):
        assert value("zitadel", f"{route}.enabled", "upstream.without={traefik}") is False


def test_with_the_users_programs_every_image_is_built_here() -> None:
    own = "zitadel.program=zitadel,zitadel.login=login"
    images = {"zitadel": ("image", "login.image"), "vault": ("server.image", "injector.agentImage")}
    for name, paths in images.items():
        assert all(value(name, path, own)["repository"].startswith("blinkchamber.test/") for path in paths)
        assert not any((value(name, path) or {}).get("repository") for path in paths)


def test_zitadel_knows_every_setting_of_its_caches() -> None:
    # ZITADEL v4 (internal/cache: Config) ignores unknown keys.
    caches = dict(value("zitadel", "zitadel.configmapConfig.Caches"))
    assert caches.pop("Connectors")
    for name, settings in caches.items():
        assert set(settings) <= {"Connector", "MaxAge", "LastUseAge", "Log"}, name


def test_people_reach_zitadel_and_its_page_through_the_gateway() -> None:
    # traefik-helm-chart 41.3.0: the Gateway of release `traefik` is `traefik-gateway`, in the release's namespace.
    gateway = {"name": "traefik-gateway", "namespace": RELEASES["traefik"]["namespace"], "sectionName": "websecure"}
    for route in ("gateway.httpRoute", "login.gateway.httpRoute"):
        assert value("zitadel", route) == {"enabled": True, "parentRefs": [gateway]}
    assert "websecure" in value("traefik", "gateway.listeners")


def test_the_next_zitadel_finds_the_login_of_its_page() -> None:
    # zitadel-charts 9.34.0: a Job removes the Secret with the release, and only a new database gets another one.
    assert value("zitadel", "cleanupJob.enabled") is False


def test_mailu_runs_on_any_cluster_and_can_be_administered() -> None:
    # Mailu's chart 2.7.1: one volume for five Deployments, an Ingress, no administrator, no port 587 by default.
    assert value("mailu", "persistence.single_pvc") is False
    for server in ("admin", "dovecot", "postfix", "rspamd", "webmail"):
        assert value("mailu", server)["updateStrategy"] == {"type": "Recreate"}, server
    assert value("mailu", "ingress.enabled") is False
    assert value("mailu", "initialAccount.enabled") is True
    assert value("mailu", "front.externalService.ports.submission") is True


def test_mailus_redis_gets_updates() -> None:
    # Mailu's chart 2.7.1: its Redis is an image of `bitnamilegacy`, which has not changed since August 2025.
    assert value("mailu", "redis.enabled") is False
    assert value("mailu", "externalRedis.enabled") is True
    assert "bitnami" not in (UPSTREAM / "mailu-redis.yaml").read_text()


def test_the_backup_server_knows_who_unseals_vault() -> None:
    ours = values_without_stand_ins({})
    assert ours["vault"]["env"]["VAULT_AUTO_UNSEAL"] == ours["servers"]["backup"]["env"]["VAULT_AUTO_UNSEAL"] == "false"


def test_products_live_in_namespaces_of_the_platform() -> None:
    """They are removed with it, except shared ones."""
    own = {release["namespace"] for release in RELEASES.values() if "shared" not in release}
    assert own <= set(chart_names.PLATFORM_NAMESPACES)
