"""Reads a stored verdict and its promise as one typed record."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from math import isfinite
from typing import Any

from chaosblink.history import OWN_PATH
from chaosblink.judgement.checkers.coverage import LOGIN
from chaosblink.judgement.checkers.facts import What, is_about
from chaosblink.judgement.promises import Promise
from chaosblink.recording import releases

PASS, FAIL, UNKNOWN, NOT_RUN, NOT_TIMED = "pass", "fail", "unknown", "not run", "not timed"
ORDER = (FAIL, UNKNOWN, NOT_TIMED, PASS, NOT_RUN)
"""Most important first."""
AMISS = (FAIL, UNKNOWN, NOT_TIMED)
STEADY = ("steady", "bystanders")
"""Checkers that count failures where users should notice nothing."""
NORMAL = "normal_service"

Judged = tuple[dict[str, Any], Promise]
"""An entry of verdicts.json and the promise it is about."""


@dataclass(frozen=True, slots=True)
class Ruling:
    """The verdict on one promise. `worst` is the highest figure of its `rounds`, in `unit`."""

    source: Judged
    verdict: str
    checker: str
    bound: float | None
    unit: str
    worst: float | None
    rounds: Sequence[float | None]
    not_counted: Collection[str]
    paths: Sequence[str]
    stores: str

    @property
    def about_application(self) -> bool:
        """Whether it is about one of the user's own paths."""
        return any(each.startswith(OWN_PATH) for each in (*self.paths, self.stores))

    @property
    def ended(self) -> bool:
        """Whether every round has a figure."""
        return self.worst is not None and None not in self.rounds

    @property
    def exceeded(self) -> bool:
        """Whether a higher bound could have kept it."""
        return self.ended and (self.worst or 0) > (self.bound or 0)

    @property
    def needed_undo(self) -> bool:
        """Whether service returned only after we undid the fault."""
        return any(fact.get("needed_undo") for fact in self.facts())

    def facts(self, *kinds: What) -> list[dict[str, Any]]:
        """Return its stored facts, or only those of some kinds."""
        return facts_of(self.source[0], *kinds)


def word_of(verdict: dict[str, Any]) -> str:
    """Return the verdict's word; any other word is unknown."""
    word = str(verdict.get("verdict", ""))
    return word if word in ORDER else UNKNOWN


def key(row: dict[str, Any]) -> str:
    """Return `experiment/promise`."""
    return f"{row.get('experiment')}/{row.get('promise')}"


def facts_of(row: dict[str, Any], *kinds: What) -> list[dict[str, Any]]:
    """Return a verdict's facts, or only those of some kinds."""
    found = row.get("facts") or releases.facts_in(str(row.get("why")))
    return [fact for fact in found if not kinds or is_about(fact, *kinds)]


def ruling(judged: Judged) -> Ruling:
    """Return a verdict as a record. A figure that is no finite number counts as missing."""
    row, promise = judged
    measured = row.get("measured") or {}
    figure = measured.get("max")
    return Ruling(
        source=judged,
        verdict=word_of(row),
        checker=promise.checker,
        bound=row.get("bound"),
        unit=str(row.get("unit")),
        worst=figure if isinstance(figure, int | float) and isfinite(figure) else None,
        rounds=measured.get("rounds") or (),
        not_counted=row.get("not_counted") or (),
        paths=promise.arguments.get("paths", ()),
        stores=str(promise.arguments.get("stores", "")),
    )


def of_servers(judged: Iterable[Judged]) -> list[Judged]:
    """Leave out the promises about the user's applications, which have their own rows."""
    return [each for each in judged if not ruling(each).about_application]


def covers_a_writer(paths: Sequence[str]) -> bool:
    """Return whether a promise's paths include a writer; one without paths covers the stores that were not attacked."""
    return not paths or any(path != LOGIN and not path.endswith("/read") for path in paths)


def worst_of(rulings: Iterable[Ruling]) -> Ruling | None:
    """Return the one with the worst verdict; among those, a time before a count, and then the highest figure."""
    return min(
        rulings, key=lambda each: (ORDER.index(each.verdict), each.checker in STEADY, -(each.worst or 0)), default=None
    )


def worst_word(*verdicts: str) -> str:
    """Return the most important of these verdicts."""
    return min(verdicts, key=ORDER.index, default=NOT_RUN)


def verdict_by(checker: str, judged: Iterable[Judged]) -> str:
    """Return the worst verdict that a checker gave."""
    return worst_word(*(word_of(row) for row, promise in judged if promise.checker == checker))
