"""`deploy-umbrella.sh install --upstream`: installs the makers' own Helm charts in place of our stand-ins.

platform/upstream/releases.yaml pins each release, such as Vault, ZITADEL or Mailu. A `release` here is one of its
entries.

The stand-ins are our own chart's versions of those products. An entry may say that it is installed `after` our
release, which of our values it `replaces`, which custom resource `definitions` it needs, which further objects go
`beside` it, and that it is `shared`: skipped if the cluster already has that API group.
"""

from __future__ import annotations

import json
import secrets
from ipaddress import IPv4Network
from typing import Any

import httpx

from blinkchamber import helm
from blinkchamber.chart import chart_names
from blinkchamber.chart.chart_values import merge_as_helm, merge_keeping_nulls, with_chart_defaults
from blinkchamber.cluster import vault_product, zitadel
from blinkchamber.cluster.generated import has_api_group, put_secret, secret_or_none
from blinkchamber.cluster.release import Progress, Release
from blinkchamber.cluster.release_listing import RELEASE_SELECTOR
from blinkchamber.cluster.values import read_deployed
from blinkchamber.locations import SCRIPTS
from chaosblink.instances import PlatformError, one_line
from chaosblink.platforms.kubernetes.allowing import get_if_exists
from chaosblink.platforms.kubernetes.api import CORE, Api, Json, api_for_context
from chaosblink.platforms.kubernetes.listing import is_pod_ready, why_not_ready
from chaosblink.platforms.kubernetes.manifests import Applier
from chaosblink.system import text_files, yaml_files
from chaosblink.system.locations import PLATFORM_FOLDER
from chaosblink.waiting import wait_or_fail

UPSTREAM = PLATFORM_FOLDER / "upstream"
CRD_KIND = "CustomResourceDefinition"
DEFINED_WITHIN_S = 60
"""Seconds until a cluster serves new kinds of objects."""


def pinned_releases() -> list[dict[str, Any]]:
    """Return the pinned releases in the order of installation."""
    return list(yaml_files.read_yaml(UPSTREAM / "releases.yaml")["releases"])


def values_of(release: dict[str, Any]) -> dict[str, Any]:
    """Return our values for a release."""
    return dict(yaml_files.read_yaml(UPSTREAM / release["values"]))


def values_without_stand_ins() -> dict[str, Any]:
    """Return our chart's values for use with these products: stand-ins are off, and Vault is unsealed with its shares.

    Network policies are off too, because they select our pods by labels that third-party pods do not have.
    """
    chosen: dict[str, Any] = {"network": {"policies": False}}
    for release in pinned_releases():
        chosen = merge_as_helm(chosen, release.get("replaces", {}))
    return chosen


def install_all(platform: Release, chosen: Json, allow_chaos: bool, within: int, progress: Progress) -> None:
    """Install these products and our own release, then set up ZITADEL; after a failure, call it again to continue.

    `chosen` are the values for our chart, `within` is in seconds for each release.
    """
    context = platform.api.cluster
    if with_chart_defaults(chosen)["tls"]["everywhere"]:
        raise PlatformError("--upstream needs tls.everywhere=false, because ZITADEL and Mailu reach Redis without TLS")
    if vault_product.volumes(platform.api):
        raise PlatformError(
            f"{context} has the data of our chart's Vault, which Vault's own chart cannot unseal: "
            f"{SCRIPTS}/deploy-umbrella.sh uninstall --purge --context {context} removes it with all other data"
        )
    platform.prepare(chosen, allow_chaos)
    install_products(context, after=False, within=within, progress=progress)
    if platform.helm_status() == "deployed":
        platform.upgrade(merge_keeping_nulls(values_without_stand_ins(), chosen), within)
    else:
        platform.install(merge_keeping_nulls(values_without_stand_ins(), chosen), allow_chaos, within)
    install_products(context, after=True, within=within, progress=progress)
    outcome = zitadel.set_up(platform.api, read_deployed(platform.api), within)
    progress(f"the suite's clients in ZITADEL: {outcome}")


def install_products(context: str, after: bool, within: int, progress: Progress) -> None:
    """Install or upgrade the products that come before or after our own release. `within` is in seconds for each."""
    api = api_for_context(context)
    # Compute the values of all products first, so that a missing one stops the installation at its start.
    chosen = [(release, _values_for_cluster(api, release)) for release in pinned_releases()]
    for release, values in chosen:
        if bool(release.get("after")) is after:
            if "definitions" in release:
                _install_definitions(api, release["definitions"])
            Applier(api).apply(_extra_objects(release))
            outcome = _install_one(api, release, values, within)
            progress(f"{release['name']} {release['version']} {outcome}")


def uninstall(context: str, progress: Progress, within: int = 180) -> None:
    """Remove the products that `install_products` installed, except shared ones (cert-manager).

    Vault's chart has a webhook, which would refuse the next installation's pods in the namespace `identity`.
    """
    api = api_for_context(context)
    revisions = api.ask("list Helm's releases", f"{CORE}/secrets", labelSelector=f"owner=helm,{RELEASE_SELECTOR}")[
        "items"
    ]
    installed = {(each["metadata"]["namespace"], each["metadata"]["labels"]["name"]) for each in revisions}
    for release in pinned_releases():
        if (release["namespace"], release["name"]) not in installed or "shared" in release:
            continue
        try:
            helm.Helm(context, release["namespace"], release["name"]).uninstall(within)
        except helm.HelmError as error:
            raise PlatformError(f"uninstall of {release['name']} failed: {error!s:.300}") from None
        Applier(api).remove([each for each in _extra_objects(release) if each["kind"] != "PersistentVolumeClaim"])
        progress(f"{release['name']} removed")


def _install_one(api: Api, release: Json, values: Json, within: int) -> str:
    """Install or upgrade one product, and return what was done."""
    name = release["name"]
    chart = release["chart"]
    wait = release.get("wait", True)
    options = (f"--repo={release['repository']}", f"--version={release['version']}", f"--labels={RELEASE_SELECTOR}")
    client = helm.Helm(api.cluster, release["namespace"], name)
    try:
        status = client.status()
        if status.startswith("pending"):  # interrupted, and Helm would wait for it forever
            client.uninstall(within)
            status = ""
        if "shared" in release and status in ("", "deployed") and has_api_group(api, release["shared"]):
            return "not installed: the cluster has one"
        if status:
            client.upgrade(chart, values, within, *options, wait=wait)
        else:
            client.install(chart, values, within, *options, "--create-namespace", wait=wait)
    except helm.HelmError as error:
        raise PlatformError(
            f"{name} {release['version']} from {release['repository']}: {error!s:.300}"
            f"{_unready_pods_suffix(api, release)} "
            "(--upstream needs the internet; without it the platform runs with stand-ins)"
        ) from None
    return "installed"


def _unready_pods_suffix(api: Api, release: Json) -> str:
    """Return the end of an error message: why the pods in the release's namespace are not ready."""
    try:
        pods = api.pods(release["namespace"])
    except PlatformError:
        return ""
    reasons = [
        why_not_ready(pod) for pod in pods if pod["status"].get("phase") != "Succeeded" and not is_pod_ready(pod)
    ]
    return f"; not ready: {'; '.join(reasons)}" if reasons else ""


def _extra_objects(release: Json) -> list[Json]:
    """Return the objects that belong to a release but not to its chart."""
    return list(yaml_files.load_all(text_files.read_text(UPSTREAM / release["beside"]))) if "beside" in release else []


def _install_definitions(api: Api, address: str) -> None:
    """Create the missing objects of a manifest, and wait until the API serves the kinds that it defines."""
    try:
        text = httpx.get(address, follow_redirects=True, timeout=30).raise_for_status().text
    except httpx.HTTPError as error:
        raise PlatformError(f"{address}: {one_line(error)} (--upstream needs the internet)") from None
    wanted = [each for each in yaml_files.load_all(text) if each]
    Applier(api).apply([each for each in wanted if get_if_exists(api, each) is None])
    kinds = [each["spec"] for each in wanted if each["kind"] == CRD_KIND]
    wait_or_fail(
        lambda: all(_is_served(api, each) for each in kinds), DEFINED_WITHIN_S, f"{address} is in use", every=0.5
    )


def _is_served(api: Api, definition: Json) -> bool:
    version = next(each["name"] for each in definition["versions"] if each["served"])
    resources = api.ask("list kinds", f"/apis/{definition['group']}/{version}")["resources"]
    return any(each["kind"] == definition["names"]["kind"] for each in resources)


def _values_for_cluster(api: Api, release: Json) -> Json:
    """Return our values for a release with those that depend on the cluster, and create the Secrets that they name."""
    values = values_of(release)
    if release["name"] == "zitadel":
        _create_zitadel_secrets(api)
    if release["name"] == "mailu" and "subnet" not in values:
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
    wanted = {
        "zitadel-masterkey": {"masterkey": passwords["masterkey"]},
        "zitadel-config": {"config.yaml": json.dumps(settings).encode(), "admin-password": administrator.encode()},
    }
    for name, values in wanted.items():
        if secret_or_none(api, "identity", name) is None:
            put_secret(api, "identity", name, values)


def _pod_network(api: Api) -> IPv4Network:
    """Return the smallest IPv4 network with the pods of all nodes. Mailu relays mail only from that network."""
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
