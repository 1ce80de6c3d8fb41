"""Code reads as sentences: it chooses with `if`, and never by multiplying with a condition."""

import ast
import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
SOURCES = ("chaosblink", "platform/blinkchamber", "suites", "examples", "loadtests", "scripts")
MULTIPLIES = re.compile(r"\S \*=? \S|^ +\* [(\w]", re.MULTILINE)
ASKS = re.compile(r"bool|any|all|isinstance|(is|has|needs|takes)_\w+|startswith|endswith|exists")


def is_condition(node: ast.expr) -> bool:
    if isinstance(node, ast.Call):
        return is_condition(node.func)
    name = getattr(node, "id", getattr(node, "attr", ""))
    negates = isinstance(node, ast.UnaryOp) and isinstance(node.op, ast.Not)
    is_and = isinstance(node, ast.BoolOp) and isinstance(node.op, ast.And)
    return negates or is_and or isinstance(node, ast.Compare) or bool(ASKS.fullmatch(name))


def products_with_a_condition(code: str) -> list[int]:
    """Return their lines."""
    return [
        node.lineno
        for node in ast.walk(ast.parse(code))
        if isinstance(node, ast.BinOp) and isinstance(node.op, ast.Mult)
        if is_condition(node.left) or is_condition(node.right)
    ]


def test_no_source_multiplies_with_a_condition() -> None:
    texts = {file: file.read_text() for folder in SOURCES for file in (ROOT / folder).rglob("*.py")}
    found = {file: products_with_a_condition(text) for file, text in texts.items() if MULTIPLIES.search(text)}
    assert {file: lines for file, lines in found.items() if lines} == {}


@pytest.mark.parametrize("code", ['"x" * bool(a)', "[a] * (b > 1)", '(not a) * "x"', "[a] * b.is_file()"])
def test_such_a_product_is_found(code: str) -> None:
    assert MULTIPLIES.search(code)
    assert products_with_a_condition(code) == [1]
