"""Installing and removing third-party products: the order, their prerequisites, and what is left alone."""

from __future__ import annotations

import base64
import json
from types import SimpleNamespace
from typing import Any

import httpx
import pytest
from click.testing import CliRunner

from blinkchamber.chart import chart_names
from blinkchamber.chart.chart_values import cheap_security_values, with_chart_defaults
from blinkchamber.cli import deploy
from blinkchamber.clients.zitadel_setup import SetupRequest
from blinkchamber.cluster import generated, release, upstream, zitadel
from blinkchamber.cluster.release_values import values_for_release
from chaosblink.platforms import PlatformError
from chaosblink.platforms.kubernetes.api import Api, NotFound
from chaosblink.products.identity.route import LoginRoute
from chaosblink.system import yaml_files
from tests.support.chart.kept import Kept
from tests.support.chart.pod_security import refused

Json = dict[str, Any]
GATEWAY = "gateway.networking.k8s.io"
DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
VOLUMES = "/api/v1/namespaces/blinkchamber/persistentvolumeclaims"
EDGE = "/api/v1/namespaces/ingress/services/edge"
SERVERS = "/apis/apps/v1/namespaces/blinkchamber/statefulsets"
GENERATED = {"client_id": "1", "api_client_id": "2", "login_client_id": "3", "token": "token", "api_secret": "secret"}
KINDS = {
    "/api/v1": [("Service", "services"), ("Pod", "pods")],
    "/apis/apps/v1": [("StatefulSet", "statefulsets")],
    "/apis/networking.k8s.io/v1": [("NetworkPolicy", "networkpolicies")],
    "/apis/apiextensions.k8s.io/v1": [("CustomResourceDefinition", "customresourcedefinitions")],
}


def definition(kind: str) -> Json:
    """A definition of the Gateway API, as far as the installer reads it."""
    names = {"kind": kind}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{kind.lower()}s.{GATEWAY}"},
        "spec": {"group": GATEWAY, "names": names, "versions": [{"name": "v1", "served": True}]},
    }


class Cluster(Kept):
    """A fresh cluster: `done` lists what was installed, applied and removed, in order."""

    def __init__(self) -> None:
        super().__init__()
        self.done: list[str] = []
        self.releases: dict[tuple[str, str], str] = {}
        """Namespace and name of Helm's releases, and their status."""
        self.objects: dict[str, Json] = {VOLUMES: {"items": []}, EDGE: {"spec": {"clusterIP": "127.0.0.1"}}}
        self.nodes = [{"spec": {"podCIDRs": [f"10.244.{number}.0/24", "fd00::/64"]}} for number in range(3)]
        self.values: dict[str, Json] = {}
        self.servers = {"canary", "videoapp"}
        self.pod: Json = {}
        self.order: SetupRequest | None = None

    def ask(self, what: str, path: str, method: str = "GET", body: Any = None, *_: object, **query: str) -> Any:
        if path in KINDS:
            whole = "apiextensions" in path
            return {"resources": [{"kind": kind, "name": name, "namespaced": not whole} for kind, name in KINDS[path]]}
        if path == f"/apis/{GATEWAY}/v1":
            found = [each["spec"]["names"] for place, each in self.objects.items() if place.startswith(DEFINITIONS)]
            return {"resources": found}
        if path == "/api/v1/nodes":
            return {"items": self.nodes}
        if path == "/api/v1/secrets":
            assert "part-of=blinkchamber-platform" in query["labelSelector"]
            found = [{"namespace": place, "labels": {"name": name}} for place, name in self.releases]
            return {"items": [{"metadata": each} for each in found]}
        if path.endswith("/pods"):
            return {"items": []}
        if "/pods/" in path and method == "PATCH":
            self.pod = self.objects[path] = body | {"status": {"conditions": [{"type": "Ready", "status": "True"}]}}
            return body
        if path.startswith(SERVERS) and (name := path.rpartition("/")[2]) in self.servers:
            self.done += [f"new {name}"] if method == "PATCH" else []
            metadata = {"name": name, "namespace": "", "generation": 1, "labels": {"app.kubernetes.io/component": name}}
            status = {"observedGeneration": 1, "readyReplicas": 1, "updatedReplicas": 1}
            return {"metadata": metadata, "spec": {}, "status": status}
        if path.startswith(SERVERS):
            raise NotFound(what)
        if method == "DELETE":
            self.done.append(f"no {self.objects.pop(path)['kind']}")
            return {}
        if path in self.objects:
            return self.objects[path]
        if method == "PATCH" and "kind" in body:
            self.done.append(f"{body['kind']} {body['metadata']['name']}")
            self.objects[path] = body
            return body
        return super().ask(what, path, method, body)

    def execute(self, _api: Api, _place: object, _command: object, given: bytes, _within: float) -> str:
        """ZITADEL's set-up in its pod."""
        self.order = SetupRequest(**json.loads(given))
        self.done.append("set-up")
        return json.dumps(GENERATED)

    def helm(self, _context: str, namespace: str, name: str) -> SimpleNamespace:
        """Helm for one release."""

        def install(_chart: str, values: Json, _within: int, *options: str, **_: Any) -> None:
            assert "--labels=app.kubernetes.io/part-of=blinkchamber-platform" in options
            self.releases[namespace, name] = "deployed"
            self.values[name] = values
            self.done.append(name)
            if name == "zitadel":
                self.secrets.setdefault(
                    zitadel.ADMIN_TOKEN_SECRET, {"pat": base64.b64encode(b"admin-token\n").decode()}
                )

        def uninstall(_within: int) -> None:
            del self.releases[namespace, name]
            self.done.append(f"no {name}")

        def status() -> str:
            return self.releases.get((namespace, name), "")

        return SimpleNamespace(install=install, upgrade=install, uninstall=uninstall, status=status)


@pytest.fixture
def kept(monkeypatch: pytest.MonkeyPatch) -> Cluster:
    cluster = Cluster()
    monkeypatch.delenv(upstream.CHARTS_VARIABLE, raising=False)
    manifest = "---\n".join(json.dumps(definition(kind)) + "\n" for kind in ("Gateway", "HTTPRoute"))

    def download(address: str, **_: Any) -> httpx.Response:
        return httpx.Response(200, text=manifest, request=httpx.Request("GET", address))

    monkeypatch.setattr(upstream.httpx, "get", download)
    monkeypatch.setattr(upstream, "read_deployed", lambda _: with_chart_defaults(cluster.values["blinkchamber"]))
    monkeypatch.setattr(zitadel, "output_of", cluster.execute)
    monkeypatch.setattr(upstream.helm, "Helm", cluster.helm)
    return cluster


@pytest.fixture(autouse=True)
def platform(kept: Cluster, api: Api, monkeypatch: pytest.MonkeyPatch) -> SimpleNamespace:
    """Our own release, which only records when it is installed."""
    monkeypatch.setattr(upstream, "api_for_context", lambda _: api)
    generated.ensure_secrets(api)

    def install(chosen: Json, *_: object) -> None:
        assert chosen["vault"]["enabled"] is False
        kept.done.append("blinkchamber")
        kept.values["blinkchamber"] = chosen
        made.status = "deployed"

    made = SimpleNamespace(api=api, status="", helm_status=lambda: made.status, install=install, upgrade=install)
    made.prepare = lambda *_: None
    return made


def install(platform: SimpleNamespace, chosen: Json | None = None) -> list[str]:
    overrides = ("upstream.enabled=true", json.dumps(cheap_security_values()), json.dumps(chosen or {}))
    said: list[str] = []
    upstream.install(platform, values_for_release("test", overrides, None), False, 600, said.append)
    return said


def test_each_product_is_installed_after_its_prerequisites(platform: SimpleNamespace, kept: Cluster) -> None:
    install(platform)
    assert [each for each in kept.done if not each.startswith(("Service", "NetworkPolicy"))] == [
        "cert-manager",
        f"CustomResourceDefinition gateways.{GATEWAY}",
        f"CustomResourceDefinition httproutes.{GATEWAY}",
        "traefik",
        "vault",
        "blinkchamber",
        "zitadel",
        "StatefulSet mailu-redis",
        "mailu",
        "set-up",
        "no Pod",
        "new canary",
        "new videoapp",
    ]


def test_a_product_that_is_left_out_is_named_and_keeps_its_stand_in(platform: SimpleNamespace, kept: Cluster) -> None:
    assert "left out: mailu" in install(platform, {"upstream": {"without": ["mailu"]}})
    assert not [each for each in kept.done if "mailu" in each]
    assert with_chart_defaults(kept.values["blinkchamber"])["mail"]["enabled"]


def test_a_local_chart_of_another_version_is_refused_first(platform, kept, tmp_path, monkeypatch) -> None:
    (tmp_path / "cert-manager").mkdir()
    (tmp_path / "cert-manager/Chart.yaml").write_text("version: v1.0.0")
    monkeypatch.setenv(upstream.CHARTS_VARIABLE, str(tmp_path))
    with pytest.raises(PlatformError, match=r"has version v1\.0\.0, but our values are for v1\.2"):
        install(platform)
    assert kept.done == []


def test_a_cluster_without_a_registry_needs_the_users_programs(platform, kept, tmp_path, monkeypatch) -> None:
    (tmp_path / "nodes" / platform.api.cluster).mkdir(parents=True)
    monkeypatch.setenv("CHAOSBLINK_CACHE", str(tmp_path))
    with pytest.raises(PlatformError, match="cannot pull the makers' images"):
        install(platform)
    assert kept.done == []


def test_an_installation_that_failed_is_continued(platform: SimpleNamespace, kept: Cluster) -> None:
    install(platform)
    kept.releases["mail", "mailu"] = "pending-install"
    kept.done.clear()
    install(platform)
    assert [each for each in kept.done if each.endswith("mailu")][-2:] == ["no mailu", "mailu"]
    assert "blinkchamber" in kept.done


def test_shared_releases_are_left_alone(platform: SimpleNamespace, kept: Cluster) -> None:
    kept.served = {"/apis/cert-manager.io"}
    kept.objects[f"{DEFINITIONS}/gateways.{GATEWAY}"] = {**definition("Gateway"), "metadata": {"name": "theirs"}}
    install(platform)
    assert "cert-manager" not in kept.done
    assert kept.objects[f"{DEFINITIONS}/gateways.{GATEWAY}"]["metadata"] == {"name": "theirs"}
    assert f"CustomResourceDefinition httproutes.{GATEWAY}" in kept.done


def test_zitadel_gets_its_passwords_and_keeps_its_master_key(platform: SimpleNamespace, kept: Cluster) -> None:
    install(platform)
    held = kept.secrets["database", chart_names.PASSWORDS_SECRET]
    settings = yaml_files.load(base64.b64decode(kept.secrets["identity", "zitadel-config"]["config.yaml"]).decode())
    assert settings["Database"]["Postgres"]["User"]["Password"] == base64.b64decode(held["zitadel-password"]).decode()
    assert settings["Caches"]["Connectors"]["Redis"]["Password"] == base64.b64decode(held["redis-password"]).decode()
    administrator = base64.b64decode(kept.secrets["identity", "zitadel-config"]["admin-password"]).decode()
    assert settings["FirstInstance"]["Org"]["Human"]["Password"] == administrator
    key = kept.secrets["identity", "zitadel-masterkey"]["masterkey"]
    assert len(base64.b64decode(key)) == 32
    kept.secrets["blinkchamber", chart_names.PASSWORDS_SECRET]["masterkey"] = "eA=="
    install(platform)
    assert kept.secrets["identity", "zitadel-masterkey"]["masterkey"] == key


def test_the_servers_get_the_ids_that_zitadel_has_generated(platform: SimpleNamespace, kept: Cluster) -> None:
    kept.servers = {"canary"}  # without the part `storage`
    install(platform)
    own, suite = (
        platform.api.secret(namespace, chart_names.PASSWORDS_SECRET) for namespace in ("blinkchamber", "chaosblink")
    )
    assert LoginRoute("", 0, "", "", "", **json.loads(own["client-ids"])).api_client_id == "2"  # as the canary does
    for held in (own, suite):
        assert (held["login-client-token"], held["api-secret"]) == (b"token", b"secret")
    assert "login-client-token" not in kept.secrets["database", chart_names.PASSWORDS_SECRET]
    assert kept.done[-1] == "new canary"


def test_the_set_up_pod_is_admitted_and_shows_no_secret(platform: SimpleNamespace, kept: Cluster) -> None:
    install(platform, {"imagePullSecrets": ["registry"]})
    assert refused("restricted", kept.pod["spec"]) == []
    assert kept.pod["spec"]["imagePullSecrets"] == [{"name": "registry"}]
    assert kept.order
    assert (kept.order.admin_token, kept.order.users) == ("admin-token", 50)
    for secret in (kept.order.admin_token, kept.order.user_password, kept.order.vault_password):
        assert secret not in json.dumps(kept.pod)


def test_a_failed_set_up_leaves_no_pod(
    platform: SimpleNamespace, kept: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail(*_: object) -> str:
        raise PlatformError("refused")

    monkeypatch.setattr(zitadel, "output_of", fail)
    with pytest.raises(PlatformError, match="set-up failed: refused; run the installation again"):
        install(platform)
    assert kept.done[-1] == "no Pod"


def test_a_missing_token_of_the_administrator_is_named(platform: SimpleNamespace, kept: Cluster) -> None:
    kept.secrets[zitadel.ADMIN_TOKEN_SECRET] = {}
    with pytest.raises(PlatformError, match="IAM_OWNER as `pat` in identity/iam-admin-pat"):
        install(platform)


def test_a_vault_that_is_set_up_by_hand_has_no_role_for_it(platform: SimpleNamespace, kept: Cluster) -> None:
    said = install(platform, {"vault": {"setup": {"enabled": False}}})
    assert "set-up" not in kept.done
    assert said[-1].endswith("the suite cannot log in")


def test_mailu_trusts_only_the_pods(platform: SimpleNamespace, kept: Cluster) -> None:
    install(platform)
    assert kept.values["mailu"]["subnet"] == "10.244.0.0/22"


def test_a_cluster_that_hides_its_pod_network_is_refused_first(platform: SimpleNamespace, kept: Cluster) -> None:
    kept.nodes = [{"spec": {}}]
    with pytest.raises(PlatformError, match=r"mailu.yaml, for example `subnet: 10.244.0.0/16`"):
        install(platform)
    assert kept.done == []


def test_vault_does_not_find_the_data_of_its_stand_in(platform: SimpleNamespace, kept: Cluster) -> None:
    kept.objects[VOLUMES] = {"items": [{"metadata": {"name": "data-vault-0"}}]}
    with pytest.raises(PlatformError, match="uninstall --purge"):
        install(platform)
    assert kept.done == []


def test_tls_everywhere_is_refused(platform: SimpleNamespace, kept: Cluster) -> None:
    with pytest.raises(PlatformError, match=r"tls\.everywhere=false"):
        install(platform, {"tls": {"everywhere": True}})
    assert kept.done == []


def test_missing_internet_access_is_reported_in_one_line(
    platform: SimpleNamespace, monkeypatch: pytest.MonkeyPatch
) -> None:
    def unreachable(_: str, **__: Any) -> None:
        raise httpx.ConnectError("no such host")

    monkeypatch.setattr(upstream.httpx, "get", unreachable)
    with pytest.raises(PlatformError, match=r"standard-install\.yaml: no such host \(--upstream needs the internet\)"):
        install(platform)


def test_an_uninstallation_leaves_no_webhook(
    platform: SimpleNamespace, kept: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Vault's chart has a webhook outside all namespaces, which would refuse every pod of the next installation."""
    install(platform)
    kept.done.clear()
    monkeypatch.setattr(release.Release, "__init__", lambda *_: None)
    monkeypatch.setattr(release.Release, "uninstall", lambda *_: kept.done.append("no blinkchamber"))
    result = CliRunner().invoke(deploy.main, ["uninstall", "--purge", "--context", "test"])
    assert result.exit_code == 0, result.output
    assert [each for each in kept.done if each.islower()] == [
        "no traefik",
        "no vault",
        "no zitadel",
        "no mailu",
        "no blinkchamber",
    ]
    assert "no StatefulSet" in kept.done
    assert set(kept.releases) == {("cert-manager", "cert-manager")}


def test_foreign_releases_are_not_removed(kept: Cluster) -> None:
    kept.releases["ingress", "nginx"] = "deployed"
    upstream.uninstall("test", lambda _: None)
    assert kept.done == []
