"""The shipped checkers state their failures as facts, so that neither scripts nor the report read a sentence."""

import ast
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
CHECKERS = ("chaosblink/judgement/checkers", "platform/blinkchamber/blinkchamber/checkers")


def failures_without_facts(code: str) -> list[int]:
    """Return the lines that may give the verdict `fail` with only a sentence."""
    calls = [node for node in ast.walk(ast.parse(code)) if isinstance(node, ast.Call) and node.args]
    return [
        call.lineno
        for call in calls
        if "'fail'" in ast.unparse(call.args[0]) and not any(each.arg == "facts" for each in call.keywords)
        if ast.unparse(call.func) == "Finding"
        or (ast.unparse(call.func) == "Finding.of" and isinstance(call.args[2], ast.Constant | ast.JoinedStr))
    ]


def test_every_failure_of_a_shipped_checker_has_facts() -> None:
    files = [file for folder in CHECKERS for file in (ROOT / folder).glob("*.py")]
    assert {file.name: lines for file in files if (lines := failures_without_facts(file.read_text()))} == {}


@pytest.mark.parametrize("code", ['Finding("pass" if a else "fail", 1, why)', 'Finding.of("fail", 1, f"{a} is left")'])
def test_a_failure_with_only_a_sentence_is_found(code: str) -> None:
    assert failures_without_facts(code) == [1]
