"""No package has an import cycle inside it; import-linter checks the imports between packages."""

from __future__ import annotations

import ast
from graphlib import TopologicalSorter
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
Graph = dict[str, set[str]]


def _name(path: Path) -> str:
    return ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__")


def _room(module: str) -> str:
    return module.split(".")[1]


def _is_for_types(statement: ast.stmt) -> bool:
    return isinstance(statement, ast.If) and ast.unparse(statement.test) == "TYPE_CHECKING"


@pytest.fixture(scope="module")
def graph() -> Graph:
    """Return each module's imports from anywhere in its file, except those used only for types."""
    modules = {_name(path): path for path in (ROOT / "chaosblink").glob("*/**/*.py")}
    found: Graph = {}
    for name in modules:
        body = [each for each in ast.parse(modules[name].read_text()).body if not _is_for_types(each)]
        imports = [each for one in body for each in ast.walk(one) if isinstance(each, ast.ImportFrom)]
        named = {(f"{each.module}.{alias.name}", f"{each.module}") for each in imports for alias in each.names}
        found[name] = {whole if whole in modules else module for whole, module in named} & modules.keys() - {name}
    return found


@pytest.mark.parametrize("room", ["faults", "injection", "platforms"])
def test_no_module_imports_one_that_imports_it(graph: Graph, room: str) -> None:
    own = {name: imported for name, imported in graph.items() if _room(name) == room}
    assert own
    TopologicalSorter({name: imported & own.keys() for name, imported in own.items()}).prepare()
