"""The chart rule that finds changes which Kubernetes refuses, because a field is immutable.

It yields `HOLDS` (None) for each object that both versions have, and a `Violation` for each such change. A violation's
`settings` are patterns that locate its cause in the chart.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from decimal import Decimal
from typing import Any

from chaosblink.conformance.charts.objects import Object, mapping_at, text_at
from chaosblink.conformance.charts.references import content_of
from chaosblink.conformance.charts.rules import HOLDS, ChartFindings, Undecided, Violation, chart_rule
from chaosblink.conformance.charts.upgrade.versions import Upgrade
from chaosblink.recording.chart_results import WILL_IT_UPGRADE

_IMMUTABLE = {
    "Deployment": "spec.selector",
    "DaemonSet": "spec.selector",
    "ReplicaSet": "spec.selector",
    "StatefulSet": "spec.selector spec.serviceName spec.podManagementPolicy spec.volumeClaimTemplates",
    "Job": "spec.selector spec.template spec.completionMode",
    "PersistentVolumeClaim": "spec.accessModes spec.selector spec.storageClassName spec.volumeMode",
    "Secret": "type",
    "RoleBinding": "roleRef.kind roleRef.name",
    "ClusterRoleBinding": "roleRef.kind roleRef.name",
    "StorageClass": "provisioner parameters reclaimPolicy volumeBindingMode",
    "PriorityClass": "value",
}
"""The fields of each kind that never change. `_changed_fields` adds those that are immutable only in some cases."""
_DEFAULTS = {
    "podManagementPolicy": "OrderedReady",
    "completionMode": "NonIndexed",
    "volumeMode": "Filesystem",
    "type": "Opaque",
    "reclaimPolicy": "Delete",
    "volumeBindingMode": "Immediate",
    "serviceName": "",
    "apiVersion": "v1",  # this and `kind` are for a claim's template
    "kind": "PersistentVolumeClaim",
}
"""Writing one of these is the same as leaving the field out."""


@chart_rule(
    "upgrade-fields",
    WILL_IT_UPGRADE,
    "The upgrade changes no field that Kubernetes keeps immutable",
    effect="Kubernetes refuses that object, so the upgrade fails half-way",
    fix="keep the earlier value, or delete the object before the upgrade",
)
def fields(upgrade: Upgrade) -> ChartFindings:
    for old, new in upgrade.kept_objects():
        # Helm deletes a hook before it makes it again, and Kubernetes deletes a finished Job that has a time to live.
        if new.hooks or "ttlSecondsAfterFinished" in old.spec:
            continue
        yield HOLDS
        for field in _changed_fields(old, new):
            name = field.rpartition(".")[2]
            if name == "storageClassName" and name not in old.spec:  # the cluster has filled in its default
                yield Undecided(f"{new} names a storage class, which must be the default one that it has got")
                continue
            yield Violation(f"{new} changes `{field}`", _fix_for(new, name), at_fault=new, settings=(rf"\b{name}:",))


def _fix_for(resource: Object, field_name: str) -> str:
    """Return the fix for a kind that the rule's own advice would harm; otherwise nothing."""
    if resource.kind == "PersistentVolumeClaim":
        return "keep the earlier value, or copy the data to a new claim"
    if resource.kind == "Job":
        return "make the Job a hook, or put the revision into its name"
    if resource.kind == "StatefulSet" and field_name == "volumeClaimTemplates":
        return "keep the earlier value, or edit the claims and delete the StatefulSet with `--cascade=orphan`"
    return ""


def _changed_fields(old: Object, new: Object) -> Iterator[str]:
    for field in _IMMUTABLE.get(new.kind, "").split():
        *parents, name = field.split(".")
        earlier, later = (_normalized({name: mapping_at(one.data, *parents).get(name)}) for one in (old, new))
        if earlier != later:
            yield field
    if old.data.get("immutable") is True and content_of(old) != content_of(new):
        yield "data"
    if new.kind == "Service" and _changes_cluster_ip(old, new):
        yield "spec.clusterIP"
    if new.kind == "PersistentVolumeClaim":
        earlier, later = (_bytes(text_at(one.spec, "resources", "requests", "storage")) for one in (old, new))
        if later < earlier:  # a claim can only grow
            yield "spec.resources.requests.storage"


def _changes_cluster_ip(old: Object, new: Object) -> bool:
    """Return whether a Service asks for another address than it has. Without the field, it keeps its address."""
    earlier, later = text_at(old.spec, "clusterIP"), text_at(new.spec, "clusterIP")
    may_be_the_assigned_one = not earlier and later != "None"
    return later not in ("", earlier) and not may_be_the_assigned_one and not old.spec.get("externalName")


def _normalized(data: Any) -> Any:
    """Return data without the differences that the API server ignores: empty fields, defaults, and units of size."""
    if isinstance(data, list):
        return [_normalized(item) for item in data]
    if not isinstance(data, dict):
        return data
    result = {key: _normalized(value) for key, value in data.items()}
    if size := text_at(data, "requests", "storage"):
        result["requests"]["storage"] = _bytes(size)
    return {key: value for key, value in result.items() if value not in (None, {}, [], _DEFAULTS.get(key))}


def _bytes(quantity: str) -> Decimal:
    """Return the bytes of a size such as `8Gi` or `500M`; 0 for any other text."""
    match = re.fullmatch(r"(\d{1,20}(?:\.\d{1,9})?)(?:([kKMGTP])(i?))?", quantity)
    if not match:
        return Decimal(0)
    number, prefix, is_binary = match.groups()
    power = "KMGTP".index(prefix.upper()) + 1 if prefix else 0
    return Decimal(number) * Decimal(1024 if is_binary else 1000) ** power
