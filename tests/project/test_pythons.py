"""The manual names the Pythons that CI tests, and the source avoids what one of them compiles wrongly."""

import re
import symtable
import sys
import tomllib
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
INLINED = ("listcomp", "setcomp", "dictcomp")
on_3_11 = pytest.mark.skipif(sys.version_info >= (3, 12), reason="later symbol tables hide inlined comprehensions")


def test_the_manual_names_the_pythons_that_ci_tests():
    oldest = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["requires-python"].removeprefix(">=")
    others = re.search(r"VERSIONS=\((.*)\)", (ROOT / ".ci/other-pythons.sh").read_text())[1].split()
    assert re.findall(r"(?m)^\| (3\.[\d.]+) \|", (ROOT / "docs/tested.md").read_text()) == [oldest, *others]


def scopes(table):
    return [table, *(each for child in table.get_children() for each in scopes(child))]


def inlined_names(table):
    children = [child for child in table.get_children() if child.get_name() in INLINED]
    return {name for child in children for name in (*child.get_locals(), *inlined_names(child))}


def miscompiled(source):
    """Yield the globals that a function also uses as a comprehension's variable. 3.12.3 may take them for locals."""
    for table in scopes(symtable.symtable(source, "source", "exec")):
        if table.get_type() == "function" and (names := inlined_names(table)):
            used = {one.get_name() for scope in scopes(table) for one in scope.get_symbols() if one.is_global()}
            yield from (f"{name} in {table.get_name()}" for name in names & used)


@on_3_11
def test_no_function_uses_a_global_and_a_comprehensions_variable_of_one_name():
    files = [file for top in ROOT.glob("[a-z]*") for file in (top, *top.rglob("*.py")) if file.suffix == ".py"]
    assert [(file, found) for file in files for found in miscompiled(file.read_text())] == []


@on_3_11
def test_such_a_name_is_noticed():
    source = "def paths(all):\n    names = [client for client in all]\n    return [client(one) for one in names]"
    assert list(miscompiled(source)) == ["client in paths"]
