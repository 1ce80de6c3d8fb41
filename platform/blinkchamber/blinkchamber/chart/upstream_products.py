"""Which of the makers' own charts `upstream.enabled` installs, and the values that each gets from ours.

A *product* is an entry of platform/upstream/releases.yaml, which explains its keys.
"""

from __future__ import annotations

from blinkchamber.chart.chart_values import Values, merge_as_helm
from blinkchamber.components.identity import login_v2_folder
from chaosblink.platforms.kubernetes.names import SUITE_NODE_LABEL
from chaosblink.system import yaml_files
from chaosblink.system.locations import PLATFORM_FOLDER

UPSTREAM = PLATFORM_FOLDER / "upstream"
_NEED_A_REGISTRY = ("cert-manager", "traefik", "mailu")
_ZITADELS_OWN_VARIABLES = ("ZITADEL_", "GO")


def pinned_releases() -> list[Values]:
    return list(yaml_files.read_yaml(UPSTREAM / "releases.yaml")["releases"])


def left_out(ours: Values) -> list[str]:
    """With the user's own build of Login v2, every image is built here, and we have no programs for some."""
    return list(_NEED_A_REGISTRY if login_v2_folder(ours) else ours.get("upstream", {}).get("without", ()))


def wanted(ours: Values) -> list[Values]:
    return [product for product in pinned_releases() if product["name"] not in left_out(ours)]


def values_without_stand_ins(ours: Values) -> Values:
    """Network policies are off too, because they select our pods by labels that third-party pods do not have."""
    chosen: Values = {"network": {"policies": False}}
    for product in wanted(ours):
        chosen = merge_as_helm(chosen, product.get("replaces", {}))
    return chosen


def values_of(product: Values, ours: Values) -> Values:
    """`ours` are all values of our own chart."""
    values = dict(yaml_files.read_yaml(UPSTREAM / product["values"]))
    derive = {"vault": _for_vault, "zitadel": _for_zitadel}.get(product["name"])
    return merge_as_helm(values, derive(ours, values)) if derive else values


def _for_vault(ours: Values, from_file: Values) -> Values:
    server = {**_placement(ours, "vault"), "resources": ours["resources"]["hashicorp"]}
    injector = _placement(ours, "vault-agent-injector")
    if login_v2_folder(ours):
        vault = ours["images"]["vault"]
        (renewal,) = from_file["server"]["extraContainers"]
        server |= {"image": vault, "extraContainers": [renewal | {"image": f"{vault['repository']}:{vault['tag']}"}]}
        injector |= {"image": ours["images"]["injector"], "agentImage": vault}
    return {"server": server, "injector": injector}


def _for_zitadel(ours: Values, from_file: Values) -> Values:
    zitadel = ours["zitadel"]
    variables = from_file["env"] + [
        {"name": name, "value": text}
        for name, text in zitadel["env"].items()
        if name.startswith(_ZITADELS_OWN_VARIABLES)
    ]
    hasher = {"PasswordHasher": {"Hasher": {"Cost": int(zitadel["env"]["BCRYPT_COST"])}}}
    common = {"replicaCount": zitadel["replicaCount"], "resources": ours["resources"]["zitadel"]}
    if "traefik" in left_out(ours):
        common["gateway"] = {"httpRoute": {"enabled": False}}
    login = common | _placement(ours, "zitadel-login")
    values = common | _placement(ours, "zitadel", "start")
    if login_v2_folder(ours):
        login["image"] = ours["images"]["login"]
        registry, _, name = login["image"]["repository"].partition("/")
        tool = {"image": login["image"] | {"repository": name}}
        values |= {"image": ours["images"]["zitadel"], "imageRegistry": registry}
        values["tools"] = {"kubectl": tool, "wait4x": tool}
    return values | {"login": login, "env": variables, "zitadel": {"configmapConfig": {"SystemDefaults": hasher}}}


def _placement(ours: Values, name: str, component: str = "") -> Values:
    """Keep the pods with these labels on separate nodes, and follow our `scheduling`."""
    labels = {"app.kubernetes.io/name": name} | ({"app.kubernetes.io/component": component} if component else {})
    apart = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": labels}}
    spread = {"maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule", "nodeTaintsPolicy": "Honor", **apart}
    placement: Values = {"topologySpreadConstraints": [spread]}
    if ours["scheduling"]["avoidSuiteNode"]:
        others = {"matchExpressions": [{"key": SUITE_NODE_LABEL, "operator": "NotIn", "values": ["true"]}]}
        required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [others]}}
        placement["affinity"] = {"nodeAffinity": required}
    if ours["scheduling"]["tolerateControlPlane"]:
        placement["tolerations"] = [{"key": "node-role.kubernetes.io/control-plane", "operator": "Exists"}]
    return placement
