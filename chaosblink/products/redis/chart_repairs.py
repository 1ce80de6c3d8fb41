"""The Helm values that repair what the chart rules find in redis-ha, and in Bitnami's Redis and Valkey.

A chart rule checks the rendered objects of the user's chart, and a `Workload` is one such StatefulSet or Deployment.
A broken rule asks for a repair by its name, and the output prints those values for the user to paste. The names are:

- `sentinels`: run at least three Sentinels, with a majority as their quorum.
- `replica`: let the master take writes only while a replica follows it.
- `volume`: keep the data on a persistent volume.
- `chart-budgets`: let a drain evict only one pod at a time.
- `chart-placement`: put the pods on different nodes.
- `vault-injection`: mount the service account's token, with which Vault's agent logs in.
"""

from __future__ import annotations

import re

from chaosblink.conformance.charts.release import Workload
from chaosblink.conformance.charts.rules import (
    HelmValues,
)

_OWN_SETTINGS = re.compile(r"supplied replica configuration:\n(?:\w.*\n)*?(?!rename-command|min-replicas|# End).")
"""Finds a line in Bitnami's replica.conf that the user has supplied, other than those of our own repair."""
_BITNAMI_SENTINEL_TEMPLATE = "sentinel/statefulset.yaml"
_BITNAMI_TEMPLATES = (_BITNAMI_SENTINEL_TEMPLATE, "master/application.yaml", "primary/application.yaml")


def repairs_for(workload: Workload) -> dict[str, HelmValues]:
    """Return the Helm values for each repair by its name, if the workload comes from a chart that we know."""
    count = max(3, workload.replicas)
    if workload.is_from_template("redis-ha-statefulset.yaml"):
        return _redis_ha_repairs(count)
    if not _is_from_bitnami(workload):
        return {}
    sentinel = {"enabled": True, "quorum": count // 2 + 1}
    enable_sentinels = {"architecture": "replication", "sentinel": sentinel, "replica": {"replicaCount": count}}
    repairs: dict[str, HelmValues] = {"sentinels": enable_sentinels}
    if workload.is_from_template(_BITNAMI_SENTINEL_TEMPLATE):  # the other repairs fit only a release with Sentinels
        repairs |= _bitnami_repairs_with_sentinels(workload, count)
    return repairs


def _redis_ha_repairs(count: int) -> dict[str, HelmValues]:
    """Return the repairs of the chart redis-ha, for `count` pods."""
    return {
        "sentinels": {"replicas": count, "sentinel": {"quorum": count // 2 + 1}},
        "replica": {"replicas": count, "redis": {"config": {"min-replicas-to-write": 1}}},
        "volume": {"persistentVolume": {"enabled": True}},
        "chart-budgets": {"podDisruptionBudget": {"maxUnavailable": 1}},
    }


def _is_from_bitnami(workload: Workload) -> bool:
    has_bitnamis_template = any(map(workload.is_from_template, _BITNAMI_TEMPLATES))
    return has_bitnamis_template and "/opt/bitnami/" in workload.containers[0].searchable_text


def _bitnami_repairs_with_sentinels(workload: Workload, count: int) -> dict[str, HelmValues]:
    """Return the repairs of Bitnami's chart, for `count` pods. With Sentinels, its key `replica` covers all pods."""
    main = workload.containers[0]
    budget = {"create": True, "maxUnavailable": 1, "minAvailable": ""}
    # Before version 19 of the chart, the budget is a key of the top level.
    is_old = main.image == "redis" and "/opt/bitnami/redis/etc" in main.mounts and "empty-dir" not in workload.volumes
    needs_a_replica = {"replicaCount": count, "configuration": "min-replicas-to-write 1\nmin-replicas-max-lag 2\n"}
    repairs: dict[str, HelmValues] = {
        "replica": {"replica": needs_a_replica},
        "volume": {"replica": {"persistence": {"enabled": True}}},
        "chart-budgets": {"pdb": budget} if is_old else {"replica": {"pdb": budget}},
        "chart-placement": {"replica": {"podAntiAffinityPreset": "hard"}},
        "vault-injection": {"replica": {"automountServiceAccountToken": True}},
    }
    if _OWN_SETTINGS.search("\n".join(main.file_texts.values())):
        del repairs["replica"]  # it would replace the user's own `configuration`
    return repairs
