"""Renders third-party charts with our values, if CHAOSBLINK_CHARTS names a folder that contains them.

Fill it with `helm pull --untar --repo REPOSITORY CHART --version VERSION` (platform/upstream/releases.yaml).
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

import pytest

from blinkchamber import helm
from blinkchamber.chart import chart_names
from blinkchamber.chart.chart_values import merge_as_helm, with_chart_defaults
from blinkchamber.chart.upstream_products import UPSTREAM, pinned_releases, values_of, values_without_stand_ins
from blinkchamber.cluster import release_listing, secret_catalogue, zitadel
from blinkchamber.locations import CHART
from chaosblink.system import yaml_files
from tests.support.chart.objects import Objects, pod_templates
from tests.support.chart.pod_security import refused
from tests.support.chart.third_party import CHARTS

pytestmark = pytest.mark.skipif(not CHARTS.is_dir(), reason="the charts of others are not here: CHAOSBLINK_CHARTS")

MADE = {
    "zitadel-masterkey",
    "zitadel-config",
    "zitadel-cookies",
    "login-client",
    "vault-injector-certs",
    "cert-manager-webhook-ca",
}
MADE |= {chart_names.CA_CONFIG_MAP}
"""What the installer, ZITADEL's first Job, Vault's injector and cert-manager create."""
REFERS = {
    **dict.fromkeys(("secret", "secretKeyRef", "secretRef"), "Secret"),
    **dict.fromkeys(("configMap", "configMapKeyRef", "configMapRef"), "ConfigMap"),
}
"""Keys of a pod that name another object, and its kind."""


def documents(texts: dict[str, str]) -> Iterator[dict[str, Any]]:
    """Every object of a rendered chart but its tests."""
    for name, text in texts.items():
        if not name.endswith(".txt"):
            for each in yaml_files.load_all(re.sub("^---(?=#)", "---\n", text, flags=re.MULTILINE)):
                if each and "test" not in (each["metadata"].get("annotations") or {}).get("helm.sh/hook", ""):
                    yield each


@pytest.fixture(scope="module")
def deployed(has_helm: None) -> Objects:  # noqa: ARG001
    """Every object of all releases, each with its namespace."""
    found = list(
        documents(helm.render(CHART, values_without_stand_ins({}), name=chart_names.RELEASE, namespace="blinkchamber"))
    )
    for release in pinned_releases():
        texts = helm.render(
            CHARTS / release["chart"],
            values_of(release, with_chart_defaults({})),
            name=release["name"],
            namespace=release["namespace"],
        )
        for each in documents(texts):
            found.append(merge_as_helm({"metadata": {"namespace": release["namespace"]}}, each))
        if "beside" in release:
            found += yaml_files.load_all((UPSTREAM / release["beside"]).read_text())
    return found


def place(item: dict[str, Any]) -> str:
    return str(item["metadata"].get("namespace", "blinkchamber"))


def test_every_namespace_admits_its_pods(deployed: Objects) -> None:
    for item in deployed:
        if item["kind"] in ("Deployment", "StatefulSet", "Job", "CronJob", "DaemonSet"):
            for name, pod in pod_templates([item]).items():
                level = "restricted" if place(item) in secret_catalogue.SECRETS_BY_NAMESPACE else "privileged"
                level = "baseline" if place(item) in chart_names.NAMESPACES_ALLOWING_ROOT.values() else level
                assert level == "privileged" or refused(level, pod["spec"]) == [], f"{place(item)}/{name}"


def test_every_secret_and_configuration_exists(deployed: Objects) -> None:
    there = {(item["kind"], place(item), item["metadata"]["name"]) for item in deployed}
    there |= {
        ("Secret", namespace, chart_names.PASSWORDS_SECRET) for namespace in secret_catalogue.SECRETS_BY_NAMESPACE
    }
    there |= {("Secret", namespace, name) for namespace, name, _ in secret_catalogue.CERTIFICATES}
    for item in deployed:
        for kind, name in referred(item):
            assert name in MADE or (kind, place(item), name) in there, f"{item['kind']} of {place(item)}: {name}"


def referred(part: Any) -> Iterator[tuple[str, str]]:
    """The Secrets and ConfigMaps that an object's pods need."""
    for key, inner in part.items() if isinstance(part, dict) else enumerate(part) if isinstance(part, list) else ():
        name = (inner.get("secretName") or inner.get("name")) if isinstance(inner, dict) else ""
        if key in REFERS and name and not inner.get("optional"):
            yield REFERS[key], name
        yield from referred(inner)


def pod_of(release_name: str, workload: str) -> dict[str, Any]:
    (release,) = (each for each in pinned_releases() if each["name"] == release_name)
    texts = helm.render(
        CHARTS / release["chart"], values_of(release, with_chart_defaults({})), release_name, release["namespace"]
    )
    found = [each for each in documents(texts) if each["kind"] in ("Deployment", "StatefulSet")]
    return next(each["spec"]["template"]["spec"] for each in found if each["metadata"]["name"] == workload)


@pytest.mark.usefixtures("has_helm")
def test_login_v2_asks_no_metadata_address_and_stays_in_its_service() -> None:
    (login,) = pod_of("zitadel", "zitadel-login")["containers"]
    assert {"name": "OTEL_SDK_DISABLED", "value": "true"} in login["env"]
    assert "readinessProbe" not in login
    assert login["startupProbe"]["httpGet"]["path"] == "/ui/v2/login/ready"
    assert pod_of("zitadel", "zitadel")["containers"][0]["readinessProbe"]["periodSeconds"] == 1


@pytest.mark.usefixtures("has_helm")
def test_vaults_hook_finds_the_shares() -> None:
    pod = pod_of("vault", "vault")
    server = pod["containers"][0]
    folder, _, file = server["lifecycle"]["postStart"]["exec"]["command"][-1].rpartition("/")
    (mounted,) = (each["name"] for each in server["volumeMounts"] if each["mountPath"] == folder)
    (secret,) = (each["secret"] for each in pod["volumes"] if each["name"] == mounted)
    assert (secret["secretName"], secret["items"][0]["path"]) == (chart_names.VAULT_INIT_SECRET[1], file)


def test_zitadels_chart_stores_the_token_that_the_set_up_reads(deployed: Objects) -> None:
    namespace, name = zitadel.ADMIN_TOKEN_SECRET
    (job,) = (item for item in deployed if (item["kind"], item["metadata"]["name"]) == ("Job", "zitadel-setup"))
    scripts = [" ".join(box.get("command", [])) for box in job["spec"]["template"]["spec"]["containers"]]
    wanted = f"--namespace={namespace} create secret generic {name} \\ --from-file=pat="
    assert any(wanted in " ".join(script.split()) for script in scripts)


def test_every_route_and_webhook_leads_to_a_service(deployed: Objects) -> None:
    services = {(place(item), item["metadata"]["name"]) for item in deployed if item["kind"] == "Service"}
    routes = [item for item in deployed if item["kind"] == "HTTPRoute"]
    assert len(routes) == 2
    for route in routes:
        for rule in route["spec"]["rules"]:
            assert {(place(route), each["name"]) for each in rule["backendRefs"]} <= services
    for hook in (each for item in deployed for each in item.get("webhooks", [])):
        service = hook["clientConfig"]["service"]
        assert (service["namespace"], service["name"]) in services


def test_the_suite_finds_every_server_that_replaces_a_stand_in(deployed: Objects) -> None:
    found = set()
    for item in deployed:
        if item["kind"] in ("Deployment", "StatefulSet"):
            template = item["spec"]["template"]
            layout = release_listing.layout_for(template["metadata"]["labels"])
            if layout.container in {box["name"] for box in template["spec"]["containers"]}:
                found.add((layout.component, item["metadata"]["name"]))
    assert {("vault", "vault"), ("identity", "zitadel"), ("postgresql", "postgresql-ha-postgresql")} <= found
    assert not [name for _, name in found if name.startswith("mailu")]
