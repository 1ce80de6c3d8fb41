"""Tests share code only through tests/support, so that a test file can be changed or moved by itself."""

from pathlib import Path

import pytest

from tests.support.engine_tests import TESTS, imported, listed


def misplaced(file: Path, tests: Path = TESTS) -> list[str]:
    """Return what a file imports from a test, a conftest.py, or a helper of another folder than support."""
    found = []
    for name in sorted(imported(file)):
        top, *parts = name.split(".")
        source = tests.joinpath(*parts).with_suffix(".py")
        if top != "tests" or not source.is_file():
            continue
        is_helper = not source.name.startswith(("test_", "conftest"))
        if not (is_helper and (parts[0] == "support" or source.parent == file.parent)):
            found.append(name)
    return found


def test_no_test_imports_from_another() -> None:
    found = {str(file.relative_to(TESTS)): names for file in TESTS.rglob("*.py") if (names := misplaced(file))}
    assert not found, "move what they share to tests/support"


@pytest.mark.parametrize("module", ["runs.test_plan", "runs.conftest", "report.helper"])
def test_such_an_import_is_noticed(tmp_path: Path, module: str) -> None:
    folder, name = module.split(".")
    for each in {"runs", folder}:
        (tmp_path / each).mkdir()
    (tmp_path / folder / f"{name}.py").touch()
    file = tmp_path / "runs/test_other.py"
    file.write_text(f"from tests.{folder} import {name}")
    assert misplaced(file, tmp_path) == [f"tests.{module}"]


def test_the_exceptions_to_the_engines_tests_exist() -> None:
    assert [path for path in listed() if not path.exists()] == []
