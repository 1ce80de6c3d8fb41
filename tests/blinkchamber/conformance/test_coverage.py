"""Checks the coverage table, docs/platform.md and docs/findings.md against the suites, experiments and promises."""

from __future__ import annotations

import re
import shutil
from pathlib import Path

import pytest

from blinkchamber.conformance import coverage

FINDINGS = 20
"""Contradictions in the owner's document."""


def test_the_platforms_page_names_the_suites_of_every_row() -> None:
    page = (coverage.ROOT / "docs" / "platform.md").read_text()
    last_cells = "".join(re.findall(r"\| (`[^|]*) \|$", page, re.MULTILINE))
    assert set(re.findall(r"\w+", last_cells)) == {suite for row in coverage.REQUIREMENTS for suite in row.suites}


@pytest.fixture
def checkout(tmp_path: Path) -> Path:
    """A copy of what the page is made from, to be changed."""
    for part in ("suites", "experiments"):
        shutil.copytree(coverage.ROOT / part, tmp_path / part, ignore=shutil.ignore_patterns("__pycache__"))
    return tmp_path


def test_adding_or_removing_a_test_changes_the_page(checkout: Path) -> None:
    before = coverage.coverage_page(checkout)
    with (checkout / "suites" / "vault" / "test_conformance.py").open("a") as file:
        file.write("\n\ndef test_one_more() -> None:\n    assert True\n")
    assert coverage.coverage_page(checkout) != before


def test_adding_an_experiment_changes_the_page(checkout: Path) -> None:
    before = coverage.coverage_page(checkout)
    (checkout / "experiments" / "vault-flood.yaml").write_text("title: x\ntags: [vault]\n")
    assert "vault-flood" in coverage.coverage_page(checkout)
    assert "vault-flood" not in before


def test_an_unlisted_suite_is_not_left_out(checkout: Path) -> None:
    (checkout / "suites" / "surprise").mkdir()
    (checkout / "suites" / "surprise" / "test_conformance.py").write_text("def test_x() -> None: ...\n")
    (line,) = [
        line for line in coverage.coverage_page(checkout).splitlines() if line.startswith("Suites beyond the document")
    ]
    assert "surprise" in line


def test_a_test_for_one_target_counts_there_alone(checkout: Path) -> None:
    counted = dict(coverage.conformance_tests(checkout, "findings"))
    assert counted["test_kubernetes.py::test_11_a_disruption_budget_protects"] == ("kubernetes",)
    whole = {targets for _, targets in coverage.conformance_tests(checkout, "kubernetes")}
    assert whole == {("kubernetes",)}, "a mark of the whole file counts for each of its tests"
    assert counted["test_databases.py::test_10_one_address_follows_the_master"] == ("local", "kubernetes")


def test_every_finding_has_a_complete_row_and_tests() -> None:
    page = (coverage.ROOT / "docs" / "findings.md").read_text()
    rows = re.findall(r"^\| (\d+) \| [^|]+ \| [^|]+ \| [^|]+ \|$", page, re.MULTILINE)
    assert rows == [str(number) for number in range(1, FINDINGS + 1)]
    names = " ".join(name for name, _ in coverage.conformance_tests(coverage.ROOT, "findings"))
    assert set(re.findall(r"::test_(\d+)_", names)) == set(rows)
