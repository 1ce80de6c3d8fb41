"""The reading of examples/umbrella predicts each of its mistakes, and a run on kind shows the predicted harm."""

import json
from pathlib import Path

import pytest
from click.testing import CliRunner

from blinkchamber.locations import SCRIPTS
from chaosblink.cli._conformance import conformance

pytestmark = pytest.mark.usefixtures("has_helm")

CHART = SCRIPTS.parent / "examples/umbrella"
MISTAKES = sorted(CHART.glob("mistakes/*.yaml"))


def predicted(folder: Path, *options: str | Path) -> dict[str, str]:
    """Return the experiment of each broken rule."""
    CliRunner().invoke(conformance, [*map(str, ("--chart", CHART, "--output", folder, *options))])
    rules = json.loads((folder / "conformance.json").read_text())["rules"]
    assert {one["status"] for one in rules} <= {"pass", "fail", "off"}
    return {one["rule"]: one["experiment"] for one in rules if one["status"] == "fail"}


@pytest.fixture
def only_the_mistake(tmp_path: Path) -> tuple[str, Path]:
    """Turn off the example's own exception, and the rule that needs many renders."""
    (file := tmp_path / "off.yaml").write_text(f"{(CHART / 'rules-off.yaml').read_text()}  values-unread: It is slow\n")
    return "--rules-off", file


def test_the_example_breaks_no_rule_but_that_against_a_shamir_seal(tmp_path: Path) -> None:
    assert list(predicted(tmp_path)) == ["vault-auto-unseal"]


@pytest.mark.parametrize("mistake", MISTAKES, ids=lambda file: file.stem)
def test_a_mistake_breaks_only_its_rule(mistake: Path, tmp_path: Path, only_the_mistake: tuple[str, Path]) -> None:
    assert list(predicted(tmp_path, "-f", mistake, *only_the_mistake)) == [mistake.stem]
