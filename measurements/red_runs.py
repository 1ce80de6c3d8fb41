"""The list of red runs in docs/results.md. It only grows, so that a later green run cannot hide one."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from dataclasses import astuple, dataclass

BROKEN, NOT_JUDGED = RED = "broken", "not judged"
NOT_RECORDED = "not recorded"
TARGETS = ("local", "kind")
HEADING = "Every run that broke a promise or could not be judged:"
_ROW = re.compile(
    rf"^\| `?([^|`]+)`? \| (local|kind) \| \**({'|'.join(RED)})\** \| ([^|]+) \| ([^|]+) \|$", re.MULTILINE
)
_IN_A_CELL = re.compile(rf"(?:(\d+) )?({'|'.join(RED)})")


@dataclass(frozen=True, slots=True, order=True)
class Red:
    """One experiment in one run; `started` tells the runs of one commit apart."""

    experiment: str
    target: str
    outcome: str
    commit: str
    started: str = NOT_RECORDED


def listed(page: str, cells: dict[str, list[str]]) -> list[Red]:
    """Return the red runs that a page lists, and those that only its `cells` show, by experiment and target."""
    found = [Red(*row) for row in _ROW.findall(page)]
    known = {(each.experiment, each.target) for each in found}
    for name, both in cells.items():
        for target, cell in zip(TARGETS, both, strict=True):
            found += [] if (name, target) in known else _in_cell(name, target, cell)
    return found


def _in_cell(name: str, target: str, cell: str) -> Iterator[Red]:
    outcomes, _, commits = cell.partition(" (")
    for count, outcome in _IN_A_CELL.findall("" if cell.startswith("not run") else outcomes):
        commit = commits.partition(")")[0].replace(", ", " or ") or NOT_RECORDED
        yield from [Red(name, target, outcome, commit)] * int(count or 1)


def table(runs: Iterable[Red]) -> list[str]:
    """Return the lines of the list; none without a red run."""
    rows = [
        f"| {name if ' ' in name else f'`{name}`'} | {target} | {bold(outcome, outcome)} | {commit} | {started} |"
        for name, target, outcome, commit, started in map(astuple, sorted(runs))
    ]
    head = ["", HEADING, "", "| experiment | target | result | commit | started |", "|---|---|---|---|---|"]
    return [*head, *rows] if rows else []


def bold(outcome: str, text: str) -> str:
    """Emphasise the text if it is about broken runs."""
    return f"**{text}**" if outcome == BROKEN else text
