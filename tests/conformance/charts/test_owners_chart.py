"""The owner's chart as docs/findings.md describes it, and the benchmark. OWNERS_CHART names a complete copy."""

import os
from pathlib import Path

import pytest

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("has_helm")]
REPAIR = Path(__file__).parents[3] / "platform/upstream/owner-chart/repair.yaml"
RENDERS = REPAIR.with_name("renders.yaml")
FINDINGS = {
    "vault-storage": "Consul",
    "vault-auto-unseal": "no `seal`",
    "vault-injector": "Ignore",
    "identity-database": "pre-install hook",
    "chart-references": "postgresql-ha-vault-entrypoint is in database",
    "chart-volumes": "redis-node mounts the volume vault-secret",
    "chart-budgets": "zitadel has no disruption budget",
    "redis-masterauth": "its Sentinel takes",
    "postgresql-synchronous": "asynchronously",
    "postgresql-fencing": "does not fence",
}


@pytest.fixture
def production() -> list[str]:
    if not (chart := os.environ.get("OWNERS_CHART")):
        pytest.skip("OWNERS_CHART names no copy of the owner's chart")
    names = ["--release=blinkchamber-prod", "--namespace=blinkchamber-prod"]
    return ["--chart", chart, *names, "-f", f"{chart}/environments/production/values.yaml"]


@pytest.fixture
def renders() -> list[str]:
    return ["-f", str(RENDERS)]


@pytest.fixture
def without_values(tmp_path: Path) -> list[str]:
    (tmp_path / "off.yaml").write_text("rules_off: {values-unread: Another test asks}")
    return ["--rules-off", str(tmp_path / "off.yaml")]


def cpu_s() -> float:
    """Return the CPU seconds of this process and of Helm. Unlike the clock, a busy machine hardly changes them."""
    return sum(os.times()[:4])


def test_it_does_not_render(ask, production: list[str]) -> None:
    assert "mailu/charts/common" in ask(*production).broken["chart-render"]["why"]


def test_two_questions_take_under_five_seconds(ask, production, renders, without_values) -> None:
    began = cpu_s()
    answer = ask(*production, *renders, *without_values)
    print(f"two questions: {(used := cpu_s() - began):.1f} s of CPU")
    assert used < 5
    assert {rule: words for rule, words in FINDINGS.items() if words not in answer.broken[rule]["why"]} == {}
    assert "the Secret vault-tls in blinkchamber-prod" in answer.stored["expected"]


def test_all_questions_take_under_fifteen_seconds(ask, production, renders) -> None:
    began = cpu_s()
    broken = ask(*production, *renders).broken
    print(f"all questions: {(used := cpu_s() - began):.1f} s of CPU")
    assert used < 15
    for words in ("vault.server.extraConfig", "8Gi and not 100Gi", "master.replicaCount", "redis.master.persistence"):
        assert words in broken["values-unread"]["why"]
    for name in ("postgres", "postgresql-ha-postgresql", "redis-master"):
        assert f"no Service {name}.database" in broken["values-addresses"]["why"]


def test_the_repair_leaves_no_obstacle(ask, production, without_values) -> None:
    assert ask(*production, "-f", REPAIR, *without_values).broken == {}
