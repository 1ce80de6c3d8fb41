"""The record of how experiments ended, and the reference page that is generated from it.

A new run replaces earlier green ones. Red runs stay, so that a later green run cannot hide them.
"""

from __future__ import annotations

import csv
from collections import Counter
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import NamedTuple

BROKEN, NOT_JUDGED = RED = "broken", "not judged"
INTERRUPTED, KEPT = "interrupted", "kept"
OUTCOMES = (BROKEN, INTERRUPTED, NOT_JUDGED, "not timed", KEPT)
"""How a run or one of its experiments ended; the first that applies."""
TARGETS = ("local", "kind")
INTRODUCTION = """# Results by experiment

This page shows how each experiment last ended on BlinkChamber, locally and on kind. \
`python -m measurements.results FOLDER...` generates it; do not edit it.

An experiment is in the table of the commit at which it last ran, so a cell is empty if it ran on that target at \
another commit, or not at all. *Besides* counts its earlier red runs, which [a file](outcomes.csv) lists."""


class Entry(NamedTuple):
    """One experiment in one run; `started` tells the runs of one commit apart."""

    experiment: str
    target: str
    outcome: str
    """One of `OUTCOMES`, or why it was not run."""
    commit: str
    started: str


def read(file: Path) -> list[Entry]:
    """Return the recorded entries, oldest first; none if the file does not exist."""
    if not file.exists():
        return []
    with file.open(encoding="utf-8", newline="") as lines:
        return [Entry(**row) for row in csv.DictReader(lines)]


def write(file: Path, entries: Iterable[Entry]) -> None:
    with file.open("w", encoding="utf-8", newline="") as lines:
        csv.writer(lines, lineterminator="\n").writerows([Entry._fields, *entries])


def remaining(recorded: Iterable[Entry], new: Sequence[Entry]) -> list[Entry]:
    """Return the recorded entries that the new ones neither repeat nor replace."""
    ran = {(each.experiment, each.target) for each in new}
    others = (each for each in recorded if each not in new)
    return [each for each in others if each.outcome in RED or (each.experiment, each.target) not in ran]


def tally(outcomes: Iterable[str]) -> str:
    """Count the outcomes, as in `2 kept, **1 broken**`."""
    counts = Counter(outcomes)
    said = {word: f"{counts[word]} {word}" for word in reversed(OUTCOMES) if counts[word]}
    return ", ".join(f"**{text}**" if word == BROKEN else text for word, text in said.items())


def besides(entries: Iterable[Entry], experiment: str, target: str) -> str:
    """Return what follows an experiment's result if some of these entries are red runs of it."""
    red = [e.outcome for e in entries if (e.experiment, e.target) == (experiment, target) and e.outcome in RED]
    return f"; besides: {tally(red)}" if red else ""


def page(entries: Sequence[Entry], experiments: Iterable[str]) -> str:
    """Return the reference page for these experiments, with one table for each commit, newest first."""
    names = sorted(experiments)
    last = {(each.experiment, each.target): each.commit for each in entries if each.experiment in names}

    def cell(name: str, target: str, commit: str) -> str:
        if last.get((name, target)) != commit:
            return ""
        own = [each for each in entries if (each.experiment, each.target, each.commit) == (name, target, commit)]
        earlier = (each for each in entries if each.commit != commit)
        return (tally(each.outcome for each in own) or own[-1].outcome) + besides(earlier, name, target)

    sections = [INTRODUCTION]
    for commit in dict.fromkeys(each.commit for each in reversed(entries) if each.commit in last.values()):
        cells = {name: [cell(name, target, commit) for target in TARGETS] for name in names}
        rows = [f"| `{name}` | {' | '.join(both)} |" for name, both in cells.items() if any(both)]
        sections.append("\n".join([f"## At commit {commit}", "| experiment | local | kind |", "|---|---|---|", *rows]))
    if never := [name for name in names if all((name, target) not in last for target in TARGETS)]:
        rows = [f"| `{name}` |" for name in never]
        sections.append("\n".join(["## Not run on BlinkChamber", "| experiment |", "|---|", *rows]))
    return "\n\n".join(sections) + "\n"
