"""Prints the test files of the engine, which CI runs where nothing else is installed (.ci/engine-alone.sh).

A file is the engine's unless it imports another part of the product, by itself or through the tests' helpers, or is
listed in whole_product.txt. This script needs only the standard library.
"""

import ast
from functools import cache
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
ROOT = TESTS.parent
OTHER_PARTS = {
    *("blinkchamber", "eventrelay", "videoapp", "zitadel_standin"),
    *("nightly", "selftest", "suites"),
}


@cache
def imported(file: Path) -> set[str]:
    """Return what a file imports by absolute names; `from a import b` counts as `a` and `a.b`."""
    names = set()
    for node in ast.walk(ast.parse(file.read_bytes())):
        if isinstance(node, ast.Import):
            names |= {each.name for each in node.names}
        elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
            names |= {node.module, *(f"{node.module}.{each.name}" for each in node.names)}
    return names


def needs_other_parts(test: Path) -> bool:
    """Return whether a test file, a conftest.py above it or one of their helpers imports another part."""
    waiting = [test, *(TESTS / folder / "conftest.py" for folder in test.relative_to(TESTS).parents)]
    seen = set()
    while waiting:
        if (file := waiting.pop()) in seen or not file.exists():
            continue
        seen.add(file)
        if OTHER_PARTS & {name.partition(".")[0] for name in imported(file)}:
            return True
        waiting += [ROOT / f"{name.replace('.', '/')}.py" for name in imported(file) if name.startswith("tests.")]
    return False


def listed() -> list[Path]:
    """Return the files and folders of whole_product.txt."""
    lines = Path(__file__).with_name("whole_product.txt").read_text().splitlines()
    return [TESTS / line for line in lines if line and not line.startswith("#")]


def of_the_engine() -> list[Path]:
    """Return the engine's test files, relative to the checkout."""
    excepted = listed()
    files = [file for file in sorted(TESTS.rglob("test_*.py")) if not any(map(file.is_relative_to, excepted))]
    return [file.relative_to(ROOT) for file in files if not needs_other_parts(file)]


if __name__ == "__main__":
    print(*of_the_engine(), sep="\n")
