"""What the Containerfiles may not do to the images that others are built from."""

from __future__ import annotations

from pathlib import Path

import pytest

from chaosblink.system.locations import PLATFORM_FOLDER

RECIPES = sorted(PLATFORM_FOLDER.rglob("*Containerfile"))


def empty_stages(recipe: str) -> list[str]:
    """The FROM lines that no instruction follows; an ARG makes no layer."""
    words = [line.split(None, 1)[0] for line in recipe.splitlines() if line.strip() and line[0] not in "# "]
    made = [word for word in words if word != "ARG"]
    return [word for word, following in zip(made, [*made[1:], "FROM"], strict=True) if word == following == "FROM"]


@pytest.mark.parametrize("recipe", RECIPES, ids=lambda path: f"{path.parent.name}-{path.stem}")
def test_a_build_deletes_no_other_image(recipe: Path) -> None:
    """A stage without instructions is the image it is made from, and podman removes stages when a build is done."""
    assert not empty_stages(recipe.read_text())


def test_a_stage_without_instructions_is_found() -> None:
    assert empty_stages("ARG A\nFROM ${A} AS a\n# a\nARG B\n\nFROM b\nCOPY --from=a /a /a\n")
    assert not empty_stages("FROM a AS a\nUSER root\nFROM b\nRUN a \\\n && b\n")
