"""A plug-in needs only the names that the manual lists, and all of them exist."""

from __future__ import annotations

import pkgutil
import re
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).parents[2]


def imported(text: str) -> Iterator[str]:
    """Yield the full name of everything that a text imports from our packages."""
    for module, names in re.findall(r"from ((?:chaosblink|blinkchamber)[\w.]*) import (\([^)]*|[\w, ]*)", text):
        yield from (f"{module}.{name}" for name in re.findall(r"(\w+)(?: as \w+)?", re.sub(r"#.*", "", names)))
    yield from re.findall(r"(?m)^ *import ((?:chaosblink|blinkchamber)[\w.]*)", text)


def for_plug_ins() -> set[str]:
    rows = re.findall(r"(?m)^\| `([\w.]+)` \|(.*?)\|", (ROOT / "docs/reference/plug-in-imports.md").read_text("utf-8"))
    return {f"{module}.{name}" for module, names in rows for name in re.findall(r"`(\w+)`", names)}


def test_every_name_for_plug_ins_imports() -> None:
    assert "chaosblink.clients.stores.Store" in for_plug_ins()
    for name in for_plug_ins():
        pkgutil.resolve_name(name)


def test_the_examples_and_the_guide_import_only_those_names() -> None:
    listed = for_plug_ins()
    modules = {name.rpartition(".")[0] for name in listed}
    for file in (*ROOT.glob("examples/**/*.py"), ROOT / "docs/extending.md"):
        text = file.read_text("utf-8")
        used = set(imported(text))
        for module in used & modules:
            used |= {f"{module}.{name}" for name in re.findall(rf"(?<![\w.]){module.split('.')[-1]}\.(\w+)", text)}
        assert used - listed - modules == set(), file
