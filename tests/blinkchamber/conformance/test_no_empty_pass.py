"""No test passes because it left early, or because it looped over a component that is not deployed."""

from __future__ import annotations

import ast
from collections.abc import Iterator

import pytest

from chaosblink.system.locations import ROOT


def ways_out(node: ast.AST) -> Iterator[int]:
    """The lines of a test with a `return`, or with a loop over a component's instances, of which there may be none."""
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.Return):
            yield child.lineno
        if isinstance(child, ast.For) and ast.unparse(child.iter).startswith("target.instances('"):
            yield child.lineno
        if isinstance(child, ast.stmt | ast.ExceptHandler) and not hasattr(child, "decorator_list"):
            yield from ways_out(child)


def found_in(source: str) -> list[int]:
    tests = [node for node in ast.walk(ast.parse(source)) if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)]
    return [line for test in tests if test.name.startswith("test_") for line in ways_out(test)]


def test_both_ways_out_are_found_but_not_the_return_of_a_helper() -> None:
    lines = ["def test_it():", " if relay: return", " def helper(): return 1", ' for one in target.instances("a"): ...']
    assert found_in("\n".join(lines)) == [2, 4]


@pytest.mark.parametrize("folder", ["suites", "selftest/track_record"])
def test_no_test_of_the_platform_has_a_way_out(folder: str) -> None:
    found = {str(file): found_in(file.read_text()) for file in (ROOT / folder).rglob("test_*.py")}
    assert found
    assert not {file: lines for file, lines in found.items() if lines}, "use pytest.skip, or exposure.deployed"
