"""Today's code, chart and manual use no name of an earlier release, and a plug-in needs only the listed names."""

from __future__ import annotations

import importlib
import pkgutil
import re
import warnings
from collections.abc import Iterator
from functools import cache
from pathlib import Path

import pytest

from blinkchamber._left import LEFT
from blinkchamber._moved import present_name

ROOT = Path(__file__).parents[2]
FOLDERS = ("chaosblink", "defects", "docs", "examples", "experiments", "loadtests", "measurements", "platform")
FOLDERS += ("nightly", "scripts", "suites", "track_record", ".ci")
KINDS = {".py", ".sh", ".md", ".yaml", ".toml", ".tpl"}
ABOUT_OLD_NAMES = re.compile(r"_moved\.py|_left\.py|_retired\w*\.py|upgrading\.md|early-releases\.md")
ENTRY_POINT_GROUPS = {"chaosblink.checkers", "chaosblink.promises"}
HAVE_LEFT = {
    f"{module if module.startswith('blinkchamber') else f'chaosblink.{module}'}.{name}"
    for module, homes in LEFT.items()
    for names in homes.values()
    for name in names.split()
}


def imported(text: str) -> Iterator[str]:
    """Yield the full name of everything that a text imports from our packages."""
    for module, names in re.findall(r"from ((?:chaosblink|blinkchamber)[\w.]*) import (\([^)]*|[\w, ]*)", text):
        yield from (f"{module}.{name}" for name in re.findall(r"(\w+)(?: as \w+)?", re.sub(r"#.*", "", names)))
    yield from re.findall(r"(?m)^ *import ((?:chaosblink|blinkchamber)[\w.]*)", text)


@cache
def is_old(name: str) -> bool:
    return name not in ENTRY_POINT_GROUPS and (name in HAVE_LEFT or present_name(name) is not None)


def old_names_in(text: str) -> list[str]:
    return sorted(filter(is_old, {*re.findall(r"(?:chaosblink|blinkchamber)(?:\.\w+)+", text), *imported(text)}))


def test_no_file_uses_an_old_name() -> None:
    files = [file for folder in FOLDERS for file in (ROOT / folder).rglob("*") if file.suffix in KINDS]
    files = [file for file in (*files, *ROOT.glob("*.md")) if not ABOUT_OLD_NAMES.fullmatch(file.name)]
    assert {file: old for file in files if (old := old_names_in(file.read_text("utf-8")))} == {}


def test_an_old_name_would_be_found() -> None:
    text = "exec python -m chaosblink.clients.canary\nfrom chaosblink.environment import (\n  DESCRIPTION,\n  ROOT,\n)"
    assert old_names_in(text) == ["chaosblink.clients.canary", "chaosblink.environment.ROOT"]


def test_a_test_that_uses_an_old_name_fails() -> None:
    with pytest.raises((DeprecationWarning, AttributeError), match="ROOT"):
        _ = importlib.import_module("chaosblink.environment").ROOT


def for_plug_ins() -> set[str]:
    rows = re.findall(r"(?m)^\| `([\w.]+)` \|(.*?)\|", (ROOT / "docs/reference/plug-in-imports.md").read_text("utf-8"))
    return {f"{module}.{name}" for module, names in rows for name in re.findall(r"`(\w+)`", names)}


def test_every_name_for_plug_ins_imports_without_a_warning() -> None:
    assert "chaosblink.clients.stores.Store" in for_plug_ins()
    with warnings.catch_warnings():
        warnings.filterwarnings("error", "(chaosblink|blinkchamber)")
        for name in for_plug_ins():
            pkgutil.resolve_name(name)
    assert not any(map(is_old, for_plug_ins()))


def test_the_examples_and_the_guide_import_only_those_names() -> None:
    listed = for_plug_ins()
    modules = {name.rpartition(".")[0] for name in listed}
    for file in (*ROOT.glob("examples/**/*.py"), ROOT / "docs/extending.md"):
        text = file.read_text("utf-8")
        used = set(imported(text))
        for module in used & modules:
            used |= {f"{module}.{name}" for name in re.findall(rf"(?<![\w.]){module.split('.')[-1]}\.(\w+)", text)}
        assert used - listed - modules == set(), file


def test_the_replacement_of_every_removed_name_exists() -> None:
    page = (ROOT / "docs/reference/early-releases.md").read_text("utf-8")
    replacements = re.findall(r"`((?:chaosblink|blinkchamber)\.[\w.]+)`", page)
    assert replacements
    for name in replacements:
        pkgutil.resolve_name(name)
