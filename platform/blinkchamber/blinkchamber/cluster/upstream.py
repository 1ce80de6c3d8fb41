"""Installs the makers' own Helm charts beside ours, in place of its stand-ins."""

from __future__ import annotations

import json
import os
import secrets
from ipaddress import IPv4Network
from pathlib import Path

import httpx

from blinkchamber import helm
from blinkchamber.chart import chart_names
from blinkchamber.chart.chart_values import with_chart_defaults
from blinkchamber.chart.upstream_products import UPSTREAM, left_out, pinned_releases, values_of, wanted
from blinkchamber.cluster import vault_product, zitadel
from blinkchamber.cluster.generated import has_api_group, put_secret, secret_or_none
from blinkchamber.cluster.release import Progress, Release
from blinkchamber.cluster.release_listing import RELEASE_SELECTOR
from blinkchamber.cluster.values import read_deployed
from blinkchamber.components.identity import login_v2_folder
from blinkchamber.locations import SCRIPTS
from chaosblink.instances import PlatformError, one_line
from chaosblink.platforms.kubernetes.allowing import get_if_exists
from chaosblink.platforms.kubernetes.api import CORE, Api, Json, api_for_context
from chaosblink.platforms.kubernetes.listing import is_pod_ready, why_not_ready
from chaosblink.platforms.kubernetes.manifests import Applier
from chaosblink.system import text_files, yaml_files
from chaosblink.waiting import wait_or_fail

CRD_KIND = "CustomResourceDefinition"
DEFINED_WITHIN_S = 60
# CHAOSBLINK_CHARTS: A folder with unpacked charts, which `--upstream` takes instead of downloading them.
CHARTS_VARIABLE = "CHAOSBLINK_CHARTS"


def install(our_release: Release, chosen: Json, allow_chaos: bool, within_s: int, progress: Progress) -> None:
    """Install our release, and the products if its values ask for them; after a failure, call it again to continue."""
    ours, api = with_chart_defaults(chosen), our_release.api
    if not ours["upstream"]["enabled"]:
        our_release.install(chosen, allow_chaos, within_s)
        return
    if vault_product.volumes(api):
        raise PlatformError(
            f"{api.cluster} has the data of our chart's Vault, which Vault's own chart cannot unseal: "
            f"{SCRIPTS}/deploy-umbrella.sh uninstall --purge --context {api.cluster} removes it with all other data"
        )
    if _is_registry_free(api.cluster) and not login_v2_folder(ours):
        raise PlatformError(
            f"{api.cluster} cannot pull the makers' images: name your builds with zitadel.program and zitadel.login "
            "(platform/upstream/README.md)"
        )
    if names := left_out(ours):
        progress(f"left out: {', '.join(names)}")
    our_release.prepare(chosen, allow_chaos)
    # All values first, so that a missing one stops the installation at its start.
    products = [(product, _values_for_cluster(api, product, ours)) for product in wanted(ours)]

    def install_products(after_ours: bool) -> None:
        for product, values in products:
            if bool(product.get("after")) is after_ours:
                if "definitions" in product:
                    _install_definitions(api, product["definitions"])
                Applier(api).apply(_extra_objects(product))
                progress(f"{product['name']} {product['version']} {_install_one(api, product, values, within_s)}")

    install_products(after_ours=False)
    if our_release.helm_status() == "deployed":
        our_release.upgrade(chosen, within_s)
    else:
        our_release.install(chosen, allow_chaos, within_s)
    install_products(after_ours=True)
    progress(f"the suite's clients in ZITADEL: {zitadel.set_up(api, read_deployed(api), within_s)}")


def _is_registry_free(context: str) -> bool:
    return (chart_names.kind_cache() / "nodes" / context.removeprefix(chart_names.KIND_PREFIX)).is_dir()


def uninstall(context: str, progress: Progress, within_s: int = 180) -> None:
    """Remove the products that `install` installed, except shared ones (cert-manager).

    Vault's chart has a webhook, which would refuse the next installation's pods in the namespace `identity`.
    """
    api = api_for_context(context)
    # Helm stores each revision of a release as a Secret.
    selector = f"owner=helm,{RELEASE_SELECTOR}"
    revisions = api.ask("list Helm's releases", f"{CORE}/secrets", labelSelector=selector)["items"]
    installed = {(each["metadata"]["namespace"], each["metadata"]["labels"]["name"]) for each in revisions}
    for product in pinned_releases():
        if (product["namespace"], product["name"]) not in installed or "shared" in product:
            continue
        try:
            helm.Helm(context, product["namespace"], product["name"]).uninstall(within_s)
        except helm.HelmError as error:
            raise PlatformError(f"uninstall of {product['name']} failed: {error!s:.300}") from None
        Applier(api).remove([each for each in _extra_objects(product) if each["kind"] != "PersistentVolumeClaim"])
        progress(f"{product['name']} removed")


def _install_one(api: Api, product: Json, values: Json, within_s: int) -> str:
    name = product["name"]
    wait = product.get("wait", True)
    chart, *options = *_source_of(product), f"--labels={RELEASE_SELECTOR}"
    client = helm.Helm(api.cluster, product["namespace"], name)
    try:
        status = client.status()  # empty if it is not installed
        if status.startswith("pending"):  # interrupted, and Helm would wait for it forever
            client.uninstall(within_s)
            status = ""
        if "shared" in product and status in ("", "deployed") and has_api_group(api, product["shared"]):
            return "not installed: the cluster has one"
        if status:
            client.upgrade(chart, values, within_s, *options, wait=wait)
        else:
            client.install(chart, values, within_s, *options, "--create-namespace", wait=wait)
    except helm.HelmError as error:
        raise PlatformError(
            f"{name} {product['version']}: {error!s:.300}{_unready_pods_suffix(api, product)} "
            "(without the internet, see platform/upstream/README.md)"
        ) from None
    return "installed"


def _source_of(product: Json) -> tuple[str, ...]:
    """Return Helm's arguments for the chart. ZITADEL's schema needs the internet, so none is checked locally."""
    if not (folder := os.environ.get(CHARTS_VARIABLE)):
        return product["chart"], f"--repo={product['repository']}", f"--version={product['version']}"
    chart = Path(folder, product["chart"]).absolute()
    if (version := yaml_files.read_yaml(chart / "Chart.yaml").get("version")) != product["version"]:
        raise PlatformError(f"{chart} has version {version}, but our values are for {product['version']}")
    return str(chart), "--skip-schema-validation"


def _unready_pods_suffix(api: Api, product: Json) -> str:
    try:
        pods = api.pods(product["namespace"])
    except PlatformError:
        return ""
    reasons = [
        why_not_ready(pod) for pod in pods if pod["status"].get("phase") != "Succeeded" and not is_pod_ready(pod)
    ]
    return f"; not ready: {'; '.join(reasons)}" if reasons else ""


def _extra_objects(product: Json) -> list[Json]:
    return list(yaml_files.load_all(text_files.read_text(UPSTREAM / product["beside"]))) if "beside" in product else []


def _install_definitions(api: Api, url: str) -> None:
    try:
        text = httpx.get(url, follow_redirects=True, timeout=30).raise_for_status().text
    except httpx.HTTPError as error:
        raise PlatformError(f"{url}: {one_line(error)} (--upstream needs the internet)") from None
    objects = [each for each in yaml_files.load_all(text) if each]
    Applier(api).apply([each for each in objects if get_if_exists(api, each) is None])
    kinds = [each["spec"] for each in objects if each["kind"] == CRD_KIND]
    wait_or_fail(lambda: all(_is_served(api, each) for each in kinds), DEFINED_WITHIN_S, f"{url} is in use", every=0.5)


def _is_served(api: Api, definition: Json) -> bool:
    version = next(each["name"] for each in definition["versions"] if each["served"])
    resources = api.ask("list kinds", f"/apis/{definition['group']}/{version}")["resources"]
    return any(each["kind"] == definition["names"]["kind"] for each in resources)


def _values_for_cluster(api: Api, product: Json, ours: Json) -> Json:
    _source_of(product)  # refuses a wrong chart
    values = values_of(product, ours)
    if product["name"] == "zitadel":
        _create_zitadel_secrets(api)
    if product["name"] == "mailu" and "subnet" not in values:
        values["subnet"] = str(_pod_network(api))
    return values


def _create_zitadel_secrets(api: Api) -> None:
    """Create the Secrets that ZITADEL's values name, unless they exist: its data is encrypted with the master key."""
    passwords = api.secret("blinkchamber", chart_names.PASSWORDS_SECRET)
    administrator = f"{secrets.token_urlsafe(24)}Aa1!"  # contains every kind of character that ZITADEL wants
    settings = {
        "Database": {"Postgres": {"User": {"Password": passwords["zitadel-password"].decode()}}},
        "Caches": {"Connectors": {"Redis": {"Password": passwords["redis-password"].decode()}}},
        # The default is a known password.
        "FirstInstance": {"Org": {"Human": {"Password": administrator}}},
    }
    needed = {
        "zitadel-cookies": {"secret": secrets.token_urlsafe(32).encode()},
        "zitadel-masterkey": {"masterkey": passwords["masterkey"]},
        "zitadel-config": {"config.yaml": json.dumps(settings).encode(), "admin-password": administrator.encode()},
    }
    for name, values in needed.items():
        if secret_or_none(api, "identity", name) is None:
            put_secret(api, "identity", name, values)


def _pod_network(api: Api) -> IPv4Network:
    nodes = api.ask("list nodes", f"{CORE}/nodes")["items"]
    ranges = [IPv4Network(text) for node in nodes for text in node["spec"].get("podCIDRs", []) if ":" not in text]
    if not ranges:
        raise PlatformError(
            f"the nodes of cluster {api.cluster} do not report their pods' addresses: "
            f"write the network into {UPSTREAM / 'mailu.yaml'}, for example `subnet: 10.244.0.0/16`"
        )
    network = ranges[0]
    while not all(each.subnet_of(network) for each in ranges):
        network = network.supernet()
    return network
