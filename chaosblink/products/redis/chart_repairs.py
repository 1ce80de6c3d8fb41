"""The Helm values that repair what the chart rules find in redis-ha, and in Bitnami's Redis and Valkey.

A rule asks for a repair by its name, and the output prints those values for the user to paste. A `Workload` is a
rendered StatefulSet or Deployment.
"""

from __future__ import annotations

import re

from chaosblink.conformance.charts.release import Workload
from chaosblink.conformance.charts.rules import (
    HelmValues,
)

_OWN_SETTINGS = re.compile(r"supplied replica configuration:\n(?:\w.*\n)*?(?!rename-command|min-replicas|# End).")
"""Finds a line in Bitnami's replica.conf that the user has supplied, other than those of our own repair."""
_BITNAMI_TEMPLATES = ("sentinel/statefulset.yaml", "master/application.yaml", "primary/application.yaml")


def repairs_for(workload: Workload) -> dict[str, HelmValues]:
    """Return the Helm values for each repair by its name, if the workload comes from a chart that we know."""
    count = max(3, workload.replicas)
    if workload.is_from_template("redis-ha-statefulset.yaml"):
        return {
            "sentinels": {"replicas": count, "sentinel": {"quorum": count // 2 + 1}},
            "replica": {"replicas": count, "redis": {"config": {"min-replicas-to-write": 1}}},
            "volume": {"persistentVolume": {"enabled": True}},
            "chart-budgets": {"podDisruptionBudget": {"maxUnavailable": 1}},
        }
    if (
        not any(map(workload.is_from_template, _BITNAMI_TEMPLATES))
        or "/opt/bitnami/" not in workload.containers[0].searchable_text
    ):
        return {}
    budget = {"create": True, "maxUnavailable": 1, "minAvailable": ""}
    sentinel = {"enabled": True, "quorum": count // 2 + 1}
    enable_sentinels = {"architecture": "replication", "sentinel": sentinel, "replica": {"replicaCount": count}}
    main = workload.containers[0]
    # Before version 19 of the chart, the budget is a key of the top level.
    is_old = main.image == "redis" and "/opt/bitnami/redis/etc" in main.mounts and "empty-dir" not in workload.volumes
    needs_a_replica = {"replicaCount": count, "configuration": "min-replicas-to-write 1\nmin-replicas-max-lag 2\n"}
    with_sentinels: dict[str, HelmValues] = {
        "replica": {"replica": needs_a_replica},
        "volume": {"replica": {"persistence": {"enabled": True}}},
        "chart-budgets": {"pdb": budget} if is_old else {"replica": {"pdb": budget}},
        "chart-placement": {"replica": {"podAntiAffinityPreset": "hard"}},
        "vault-injection": {"replica": {"automountServiceAccountToken": True}},
    }
    if _OWN_SETTINGS.search("\n".join(workload.containers[0].file_texts.values())):
        del with_sentinels["replica"]  # it would replace the user's own `configuration`
    has_sentinels = workload.is_from_template(_BITNAMI_TEMPLATES[0])
    return {"sentinels": enable_sentinels} | (with_sentinels if has_sentinels else {})
