"""Contradictions within the owner's document about Kubernetes: docs/findings.md 11 and 13.

The owner runs the real platform, and docs/platform.md condenses the owner's architecture document.
"""

from __future__ import annotations

import json
import shutil
import subprocess
from typing import Any, cast

import pytest

from blinkchamber.cluster.target import ReleaseTarget
from blinkchamber.conformance import cluster
from blinkchamber.conformance.exposure import does_not_apply
from blinkchamber.locations import CHART
from chaosblink.platforms import Target
from chaosblink.platforms.kubernetes import names

REPLICATED = ("vault", "postgresql", "redis", "sentinel", "identity")


@pytest.mark.only_on("kubernetes", "a PodDisruptionBudget is an object of Kubernetes")
@pytest.mark.parametrize("component", REPLICATED)
def test_11_a_disruption_budget_protects(target: Target, component: str) -> None:
    """A disruption budget allows only one pod to be evicted at a time."""
    its_budgets = cluster.disruption_budgets(target, component)
    assert sum(one["status"]["expectedPods"] for one in its_budgets) == len(target.instances(component))
    for one in its_budgets:  # Redis has one per set
        assert one["status"]["disruptionsAllowed"] == 1, f"{one['metadata']['name']}: {one['status']}"


@pytest.mark.only_on("kubernetes", "values belong to a release of Helm")
@pytest.mark.confirms_defect(13)
def test_13_an_upgrade_without_reuse_values_forgets_the_others(target: Target) -> None:
    """Known defect of the design: the documented Helm upgrade resets every other value.

    Use `--dry-run` to compute the values that would replace the release's.
    """
    if names.in_pod():
        does_not_apply("Helm's record of its release is a Secret that a run's account may not read")
    if shutil.which("helm") is None:
        pytest.skip("the program helm is not installed here")
    given = helm(target, "get", "values", "blinkchamber", "--output", "json")
    assert given, "the release was installed without any values, so there is nothing to forget"
    change = ["upgrade", "blinkchamber", str(CHART), "--dry-run=server", "--output", "json"]
    change += ["--set", "postgresql-ha.postgresql.replicaCount=5"]
    forgetful = helm(target, *change)["config"]
    careful = helm(target, *change, "--reuse-values")["config"]
    assert set(forgetful) == {"postgresql-ha"}
    assert set(given) <= set(careful)


def helm(target: Target, *arguments: str) -> dict[str, Any]:
    """Return Helm's JSON output about the release."""
    where = ["--kube-context", cast(ReleaseTarget, target).api.cluster]
    done = subprocess.run(["helm", *arguments, *where], capture_output=True, text=True, check=False, timeout=60)
    assert done.returncode == 0, " ".join(done.stderr.split())[:300]
    return dict(json.loads(done.stdout) or {})
