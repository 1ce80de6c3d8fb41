"""The chart rules that predict for any product whether its pods will start.

They read rendered manifests, without a cluster. Each yields `HOLDS` for a thing that it has examined, and a `Violation`
for a problem. An object that is missing may also come from outside the chart. Unless the chart was clearly meant to
make it, a rule only lists it as `Expected`.
"""

from __future__ import annotations

import re
from difflib import get_close_matches

from chaosblink.conformance.charts.addresses import Address, nearest_service
from chaosblink.conformance.charts.objects import Object, int_at, mapping_at, mappings_at, matches, text_at, texts_at
from chaosblink.conformance.charts.release import CONFIG_MAP, SECRET, Reference, Workload, content_of
from chaosblink.conformance.charts.rules import (
    HOLDS,
    ChartFindings,
    ChartRelease,
    Expected,
    Violation,
    chart_rule,
    leader_kill_of,
    names_of,
    pod_count,
)
from chaosblink.recording.chart_results import START

_COPIED = re.compile("reflect|replicat|kubed|sync")
"""Annotations with which a controller copies an object into other namespaces."""
_PRE_INSTALL = "pre-install"


@chart_rule(
    "chart-workloads",
    START,
    "Every workload gets its pods, and every server a disk of its own",
    effect="these pods never run",
    fix="give the pods' template the labels of the selector",
)
def workloads(release: ChartRelease) -> ChartFindings:
    for pods in release.workloads:
        is_refused = not pods.is_job and not matches(mapping_at(pods.object.spec, "selector"), pods.labels)
        yield Violation(f"the selector of {pods} does not match its own pods") if is_refused else HOLDS
    for kind in dict.fromkeys(box.kind for box in release.servers):
        for servers in (one for one in release.sets(kind) if not pod_count(one)):
            yield Violation(f"{names_of(servers)} has zero replicas", "raise the number of replicas")
    for pods in (box.workload for box in release.servers if box.workload.replicas > 1):
        if leader_kill_of(pods) and (claim := _shared_claim(pods)):
            why = f"all {pods.replicas} servers of {pods} keep their data on the one claim {claim}"
            yield Violation(why, "give each server its own claim, with `volumeClaimTemplates`")


def _shared_claim(pods: Workload) -> str:
    """Return the claim on which all pods would use the same folder for their data."""
    mounts = [one for box in pods.containers if box.kind for one in box.mounts.values() if "subPathExpr" not in one]
    names = [text_at(one, "name") for one in mounts if "data" in text_at(one, "name") + text_at(one, "mountPath")]
    claims = [text_at(pods.volumes, name, "persistentVolumeClaim", "claimName") for name in names]
    return claims[0] if claims and all(claims) and not mappings_at(pods.object.spec, "volumeClaimTemplates") else ""


@chart_rule(
    "chart-volumes",
    START,
    "Every mount has a volume",
    effect="Kubernetes refuses these workloads",
    fix="define the volume, or remove the mount",
)
def volumes(release: ChartRelease) -> ChartFindings:
    for pods in release.workloads:
        yield HOLDS
        mounted = [text_at(one, "name") for box in pods.all_containers for one in mappings_at(box.spec, "volumeMounts")]
        for name in (name for name in mounted if name not in pods.volumes):
            yield Violation(f"{pods} mounts the volume {name}, which it does not define")


@chart_rule(
    "chart-references",
    START,
    "Every ConfigMap and Secret that the chart makes is where its pods look for it",
    effect="those pods never start",
    fix="correct the name, or add the object",
)
def references(release: ChartRelease) -> ChartFindings:
    needs = [(pods, one) for pods in release.workloads for one in dict.fromkeys(pods.references())]
    used = {(one.kind, pods.namespace, one.name) for pods, one in needs}
    for pods, (kind, name, key) in needs:
        yield HOLDS
        if holder := release.find(kind, pods.namespace, name):
            if key and (content := content_of(holder)) and key not in content:
                yield Violation(f"{pods} needs the key {key}, which the {holder} lacks", "correct the key's name")
            continue
        unused = [one for one in release.every(kind) if (kind, one.namespace, one.name) not in used]
        yield _absent(release, pods, Reference(kind, name), unused)


def _absent(release: ChartRelease, pods: Workload, needed: Reference, unused: list[Object]) -> Violation | Expected:
    """Judge a missing object. It is a violation if an `unused` one has a similar name, or is in another namespace."""
    kind, name, _ = needed
    expected = Expected(f"the {kind} {name} in {pods.namespace}")
    # An operator may create it.
    if any(one.name == name or name in texts_at(one.spec).values() for one in release.custom):
        return expected
    for other in (one for one in unused if one.name == name and not any(map(_COPIED.search, one.annotations))):
        why = f"{pods} runs in the namespace {pods.namespace}, but its {other} is in {other.namespace}"
        return Violation(why, "make the object in the pods' namespace")
    near = [one.name for one in unused if one.namespace == pods.namespace]
    alike = [one for one in near if one.endswith(f"-{name}")]
    if alike := alike or (get_close_matches(name, near, 1, 0.9) if kind == CONFIG_MAP else []):
        return Violation(f"{pods} needs the {kind} {name}, but the chart calls it {alike[0]}")
    if kind == CONFIG_MAP and re.fullmatch(rf"{re.escape(pods.name)}(-(config\w*|cm|env|scripts?|settings))?", name):
        return Violation(f"{pods} needs the {kind} {name}, which is not rendered")
    return expected


@chart_rule(
    "chart-services",
    START,
    "Every address inside the release leads to a Service with pods",
    effect="these clients cannot connect",
    fix="correct the address",
)
def services(release: ChartRelease) -> ChartFindings:
    used = [(pods, address) for pods, addresses in release.addresses.items() for address in addresses]
    mistyped = {(one.service, one.namespace) for _, one in used if intended_service(release, one)}
    for pods, address in used:
        yield _unreachable(release, pods, address)
        if address.kind and not address.found_in(release) and (address.service, address.namespace) not in mistyped:
            yield Expected(f"the Service {address.service} in {address.namespace}")
    for pods in dict.fromkeys(box.workload for box in release.servers if box.workload.replicas > 1):
        name = text_at(pods.object.spec, "serviceName")
        if name and f".{name}" in pods.containers[0].everything and not release.find("Service", pods.namespace, name):
            yield Violation(f"{pods} lacks the Service {name}, which gives its pods their names", "add that Service")


def _unreachable(release: ChartRelease, pods: Workload, address: Address) -> Violation | None:
    """Return a violation if an address leads to no Service, to no pod, or to a port that its Service lacks."""
    connects = f"{pods} connects to {address} ({address.key})"
    if meant := intended_service(release, address):
        return Violation(f"{connects}, but there is no such Service; the nearest is {meant.name}.{meant.namespace}")
    if not (service := address.found_in(release)):
        return HOLDS
    if texts_at(service.spec, "selector") and release.of_kind(address.kind) and not release.behind(service):
        return (
            HOLDS
            if release.custom
            else Violation(f"{connects}, which selects no pod", "correct the Service's selector")
        )
    ports = [int_at(one, "port") for one in mappings_at(service.spec, "ports")]
    is_only_a_name = service.spec.get("clusterIP") == "None" or service.spec.get("externalName")
    if address.port and ports and address.port not in ports and not is_only_a_name:
        return Violation(f"{connects} on port {address.port}, but that Service has only {', '.join(map(str, ports))}")
    return HOLDS


def intended_service(release: ChartRelease, address: Address) -> Object | None:
    """Return the Service that a mistyped address was meant for; None if it is right, or may lie in another release."""
    if address.found_in(release) or any(address.service.startswith(one.name) for one in release.foreign if one.name):
        return None
    if any(f"'name': '{address.service}'" in str(one.spec) for one in release.custom):  # an operator is asked for it
        return None
    meant = nearest_service(release, address)
    is_ours = address.namespace in release.namespaces or (meant and meant.name == address.service)
    return meant if is_ours and (address.kind or address.scheme or address.port) else None


@chart_rule(
    "chart-hooks",
    START,
    "No hook needs something that Helm installs after it",
    effect="the installation fails, because Helm waits for the hook first",
    fix="make it an ordinary Job, or install what it needs as an earlier release",
)
def hooks(release: ChartRelease) -> ChartFindings:
    for pods in (one for one in release.workloads if one.is_job and _PRE_INSTALL in one.object.hooks):
        yield HOLDS
        needed = [release.find(kind, pods.namespace, name) for kind, name, _ in pods.references()]
        needed += [
            behind.object
            for address in release.addresses.get(pods, ())
            if address.kind and (service := address.found_in(release))
            for behind in release.behind(service)
        ]
        late = [one for one in dict.fromkeys(needed) if one and comes_after(one, pods.object)]
        if names := [f"the {one.data.get('operated', one.data)['kind']} {one.name}" for one in late]:
            why = f"the {_PRE_INSTALL} hook {pods} needs {' and '.join(names)}, which Helm installs later"
            only_servers = all(one.kind not in (SECRET, CONFIG_MAP) for one in late)
            yield Violation(why, values=release.repair(pods, "chart-hooks") if only_servers else None)


def comes_after(needed: Object, hook: Object) -> bool:
    """Return whether Helm creates an object of the same release only after a pre-install hook has ended."""
    if needed.release != hook.release or _PRE_INSTALL not in hook.hooks:
        return False
    return _PRE_INSTALL not in needed.hooks or _weight(needed) > _weight(hook)


def _weight(hook: Object) -> int:
    written = hook.annotations.get("helm.sh/hook-weight", "")
    return int(written) if re.fullmatch(r"[-+]?[0-9]{1,9}", written) else 0
