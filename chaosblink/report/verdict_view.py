"""Prepares verdicts for readers: numbers with units, and promises folded by component."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping
from dataclasses import asdict
from functools import cache
from pathlib import Path
from typing import Any

from chaosblink.components import KNOWN, Server
from chaosblink.instances import PlatformError
from chaosblink.judgement import kinds
from chaosblink.judgement.checkers.facts import What
from chaosblink.judgement.impact.rulings import AMISS, FAIL, NOT_RUN, NOT_TIMED, ORDER, PASS, UNKNOWN, facts_of, word_of
from chaosblink.judgement.verdicts import read_verdicts, write_verdicts
from chaosblink.recording import releases
from chaosblink.recording.own_tests import _FOLLOWS
from chaosblink.report.graphs.canvas import is_number
from chaosblink.system import yaml_files
from chaosblink.system.locations import EXPERIMENTS

Row = dict[str, Any]

SYMBOLS = {PASS: "✓", FAIL: "✗", UNKNOWN: "?", NOT_RUN: "\u2013", NOT_TIMED: "~"}
WHOLE = {"KEPT": PASS, "BROKEN": FAIL, "UNKNOWN": UNKNOWN, "INCONCLUSIVE": NOT_TIMED}
"""The whole run's verdict as that of a promise."""
WORDS = {FAIL: "broken", UNKNOWN: "could not be judged", PASS: "kept", NOT_RUN: "not run", NOT_TIMED: "not timed here"}
_NOT_APPLICABLE = "not for this platform"
NO_FIGURE = "\u2013"
COMPONENTS = {
    "": "The run itself",
    "bystanders": "Stores that were not attacked",
    "tests": "Tests",
    "clients": "The measurement itself",
}
"""Titles of the groups of promises that belong to no component."""


def read_rows(run: Path, missing: list[str]) -> list[Row]:
    """Return a run's verdicts, judging it if that was not done yet; `missing` gets the reason if there are none."""
    try:
        judged = (run / "verdicts.json").exists()
        return [asdict(verdict) for verdict in (read_verdicts(run) if judged else write_verdicts(run))]
    except Exception as error:  # the page must show what else the run holds
        missing.append(f"verdicts.json cannot be used: {error}")
        return []


@cache
def title(experiment: str) -> str:
    """Return the title from an experiment's file or, without such a file, the experiment's name."""
    file = kinds.files_in(EXPERIMENTS).get(experiment)
    return str(yaml_files.read_yaml(file).get("title") or experiment) if file else experiment


def class_of(component: str) -> type[Server]:
    """Return a component's class; the base of all, with its defaults, if it is not installed where the run is read."""
    try:
        return KNOWN[component]
    except (KeyError, PlatformError):
        return Server


def counted(count: float, noun: str) -> str:
    """Return `1 round` or `3 rounds`."""
    return f"1 {noun}" if count == 1 else f"{count:,.0f} {noun}s"


def _is_conformance(verdict: Row) -> bool:
    """Return whether a verdict is that of a conformance test. A user's experiment of that name has rounds."""
    return verdict.get("experiment") == "conformance" and "round.json" not in str(verdict.get("evidence"))


def _follows_promises(verdict: Row) -> bool:
    """Return whether a verdict is that of a test which only repeats that a promise was not kept."""
    return bool((verdict.get("measured") or {}).get(_FOLLOWS))


def _does_not_apply(verdict: Row) -> bool:
    """Return whether a conformance test was not run because it is about something that this platform does not have."""
    return word_of(verdict) == NOT_RUN and _is_conformance(verdict) and bool(facts_of(verdict, What.DOES_NOT_APPLY))


def counts(verdicts: list[Row]) -> list[tuple[str, int]]:
    """Count the verdicts of each word, most important first; words without any are left out."""
    words = Counter(_NOT_APPLICABLE if _does_not_apply(each) else word_of(each) for each in verdicts)
    return [(word, words[word]) for word in (*ORDER, _NOT_APPLICABLE) if words[word]]


def sentence(verdict: Row) -> str:
    """Return the promise as a sentence, its id when there is none."""
    return str(verdict.get("sentence") or verdict.get("promise") or "a promise without a name")


def amount(value: Any, unit: str = "") -> str:
    """Write a number with its unit, `12,000 ms`; a missing one as a dash, so that it is seen."""
    if isinstance(value, bool) or not isinstance(value, int | float):
        return NO_FIGURE if value in (None, "") else str(value)
    digits = 0 if abs(value) >= 100 or float(value).is_integer() else 1 if abs(value) >= 10 else 2
    return f"{value:,.{digits}f} {unit}".rstrip()


def unbroken(text: str) -> str:
    """Keep each time and each `3 of 400` on one line."""
    return re.sub(r"(?<=\d) (s\b|of (?=\d))", lambda found: found[0].replace(" ", "\u00a0"), text)


def scale(verdict: Row) -> Row | None:
    """Place the bound and every measured round on a line, percent of its width; None when they cannot be drawn.

    Only durations are drawn: a count against a bound of zero says more as a number.
    """
    bound, rounds = verdict.get("bound"), (verdict.get("measured") or {}).get("rounds") or []
    known = [value for value in rounds if is_number(value)]
    if verdict.get("unit") not in ("ms", "s") or not isinstance(bound, int | float) or bound <= 0 or not known:
        return None
    whole_line = max([*known, bound]) * 1.04 / 100
    marks = [{"at": round(value / whole_line), "beyond": value > bound} for value in known]
    return {"bound": round(bound / whole_line), "rounds": marks}


def anchor(experiment: str, promise: str = "") -> str:
    """Return the id of an experiment's section or of a promise's row, safe in HTML and in a URL."""
    return re.sub(r"[^A-Za-z0-9_-]+", "-", f"promise-{experiment}-{promise}" if promise else f"experiment-{experiment}")


def folds(rows: list[Row], titles: Mapping[str, str]) -> list[Row]:
    """Fold the promises by component, those with a broken one first; `titles` are those of the page's experiments."""
    members: dict[str, list[Row]] = {}
    for verdict in rows:
        component = str(verdict.get("component") or "")
        if component == "unknown":  # no round says which component the fault hits
            component = "faults that were not run" if word_of(verdict) == NOT_RUN else "faults without a recording"
        if titles and _is_conformance(verdict):
            component = f"conformance: {class_of(component).title or component}"
        members.setdefault(component, []).append(verdict)
    found = [
        {
            "name": _heading(component),
            "counts": counts(verdicts),
            "verdict": min(map(word_of, verdicts), key=ORDER.index),
            "rows": [_row(verdict, titles) for verdict in sorted(verdicts, key=lambda one: ORDER.index(word_of(one)))],
        }
        for component, verdicts in members.items()
    ]
    return sorted(found, key=lambda fold: (ORDER.index(fold["verdict"]), fold["name"]))


def _heading(component: str) -> str:
    name = COMPONENTS.get(component) or class_of(component).title or component
    return name[:1].upper() + name[1:]


def _row(verdict: Row, titles: Mapping[str, str]) -> Row:
    unit, word = str(verdict.get("unit") or ""), word_of(verdict)
    measured, experiment = verdict.get("measured") or {}, str(verdict.get("experiment") or "")
    amiss = word in AMISS
    rounds = measured.get("rounds") or []
    why = str(verdict.get("why") or "No reason was given.")
    not_counted = (verdict.get("not_counted") or {}).items()
    repeated = [f"round {number} did not count: {reason}" for number, reason in not_counted if str(reason) not in why]
    notes = (fact["text"] for fact in facts_of(verdict, What.NOTE))
    is_weaker = facts_of(verdict, What.WEAKER_EVIDENCE) or any(map(releases.says_weaker, notes))
    # as text, since a link is dead once the page is mailed
    places = [str(path).rpartition("/")[0] or str(path) for path in verdict.get("evidence") or []]
    return {
        "verdict": word,
        "sentence": sentence(verdict),
        "id": anchor(experiment, str(verdict.get("promise") or "none")),
        "fault": titles.get(experiment) or title(experiment),
        "anchor": anchor(experiment) if experiment in titles else "",
        "bound": amount(verdict.get("bound"), unit),
        "median": amount(measured.get("median")),
        "worst": amount(measured.get("max")),
        "why": "; ".join([why, *repeated] if word != PASS or is_weaker else repeated),
        "evidence": ", ".join(dict.fromkeys(places)) if amiss else "",
        "reproduce": str(verdict.get("reproduce") or "") if amiss else "",
        "scale": scale(verdict),
        "rounds": ", ".join(map(amount, rounds)) or NO_FIGURE,
    }
