"""The manual's paragraphs stay short, and its links lead somewhere."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
MANUAL = [ROOT / "README.md", ROOT / "CONTRIBUTING.md", *sorted(ROOT.glob("docs/**/*.md"))]
PAGES = [*MANUAL, *sorted(ROOT.glob("platform/*/README.md"))]
PAGES += [
    ROOT / folder / "README.md" for folder in ("experiments", "platform", "selftest/defects", "selftest/track_record")
]
MOST_WORDS_IN_A_PARAGRAPH = 80
MOST_WORDS_IN_THE_README = 900

every_page = pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))


def prose(page: Path) -> str:
    return re.sub(r"^ *```.*?^ *```", "", page.read_text(encoding="utf-8"), flags=re.DOTALL | re.MULTILINE)


def anchors(page: Path) -> set[str]:
    """The anchors that GitHub gives to the page's headings."""
    headings = re.findall(r"^#+ (.*)", prose(page), re.MULTILINE)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def dead_links(page: Path) -> list[str]:
    def resolves(link: str) -> bool:
        name, _, anchor = link.partition("#")
        target = page.parent / name if name else page
        return target.exists() and (not anchor or anchor in anchors(target))

    return [link for link in re.findall(r"\]\(([^)]+)\)", prose(page)) if "://" not in link and not resolves(link)]


@every_page
def test_every_relative_link_resolves(page: Path) -> None:
    assert dead_links(page) == []


def test_a_missing_file_or_heading_is_a_dead_link(tmp_path: Path) -> None:
    page = tmp_path / "page.md"
    page.write_text("# It's `here`\n[a](#its-here) [b](page.md#gone) [c](gone.md) [d](https://example.org)\n")
    assert dead_links(page) == ["page.md#gone", "gone.md"]


@every_page
def test_no_paragraph_or_list_item_is_long(page: Path) -> None:
    text = re.sub(r"^ *[|#].*", "", prose(page), flags=re.MULTILINE)  # tables and headings
    paragraphs = re.split(r"\n\s*\n|\n *(?:-|\d+\.) ", text)
    assert [each for each in paragraphs if len(each.split()) > MOST_WORDS_IN_A_PARAGRAPH] == []


def test_the_readme_is_short() -> None:
    assert len((ROOT / "README.md").read_text(encoding="utf-8").split()) <= MOST_WORDS_IN_THE_README
