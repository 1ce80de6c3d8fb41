"""Disruption budgets: every pod has one, and each allows one unavailable server at a time."""

from __future__ import annotations

import pytest

from blinkchamber.cluster.release_listing import DEFAULT_PORTS
from blinkchamber.conformance.cluster import disruption_budgets, pods_covered_by
from chaosblink.platforms import Target

pytestmark = pytest.mark.only_on("kubernetes", "budgets are objects of Kubernetes")


@pytest.mark.parametrize("component", DEFAULT_PORTS)
def test_every_pod_is_covered_by_one_budget(target: Target, component: str) -> None:
    """Every pod is covered by exactly one disruption budget."""
    names = [
        pod["metadata"]["name"] for one in disruption_budgets(target, component) for pod in pods_covered_by(target, one)
    ]
    assert sorted(names) == sorted(instance.name for instance in target.instances(component))


def test_identitys_budget_is_that_of_the_values(target: Target) -> None:
    """The identity service has the disruption budget that the chart's values set."""
    (budget,) = disruption_budgets(target, "identity")
    wanted = target.settings["zitadel"]["podDisruptionBudget"]
    assert {key: budget["spec"].get(key) for key in wanted} == wanted


@pytest.mark.parametrize("component", [name for name in DEFAULT_PORTS if name != "identity"])
def test_one_may_be_away_at_a_time(target: Target, component: str) -> None:
    """The disruption budget limits evictions to one pod at a time."""
    for budget in disruption_budgets(target, component):
        away = {"minAvailable": 1} if component == "redis" else {"maxUnavailable": 1}
        assert away.items() <= budget["spec"].items(), budget["metadata"]["name"]
