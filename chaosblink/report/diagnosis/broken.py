"""Lists the promises that were not kept, the most urgent first, and groups those that share a reason."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import dataclass, replace
from itertools import groupby

from chaosblink.judgement.checkers.facts import names, seconds
from chaosblink.judgement.impact.rulings import (
    AMISS,
    FAIL,
    NOT_RUN,
    NOT_TIMED,
    ORDER,
    UNKNOWN,
    Judged,
    facts_of,
    ruling,
    word_of,
)
from chaosblink.judgement.impact.single_points import CHECKER
from chaosblink.recording.own_tests import TESTS
from chaosblink.report.verdict_view import Row, _follows_promises, amount, sentence


@dataclass(frozen=True, slots=True)
class Broken:
    """A promise that was not kept, or could not be judged (`verdict` is then `unknown` or `not timed`)."""

    experiment: str
    promise: str
    sentence: str
    verdict: str
    why: str
    reproduce: str
    measured: str = ""
    """The worst round's time, or its share of another time; empty for a count, which the answers show."""
    follows_from: str = ""
    """The reason of another promise, if this one broke only as a consequence."""
    lost_data: bool = False
    """Whether it is a broken promise about data. Those are listed first, and never left out."""
    told: str = ""
    """The reason in plain words; empty unless it is about rounds."""


def reasons(broken: Iterable[Broken]) -> list[tuple[Broken, int]]:
    """Return one broken promise for each reason, and how many more have the same one. Lost data comes first."""
    alike: dict[tuple[str, str, str], list[Broken]] = {}
    for one in sorted(broken, key=_urgency):
        alike.setdefault((one.experiment, one.verdict, one.follows_from or one.why), []).append(one)
    return [(first, len(more)) for first, *more in alike.values()]


def _urgency(broken: Broken) -> tuple[bool, int]:
    return not broken.lost_data, ORDER.index(broken.verdict)


def _first_reasons(broken: Iterable[Broken], most: int) -> list[tuple[Broken, int]]:
    """Return the `most` urgent reasons, and every further one that is about lost data."""
    return [each for position, each in enumerate(reasons(broken)) if position < most or each[0].lost_data]


def alike(more: int) -> str:
    """Return what follows a promise whose reason others share."""
    return f" (and {more} more for the same reason)" if more else ""


def _broken(verdicts: Iterable[Row], about_data: Collection[str] = ()) -> list[Broken]:
    found = [
        Broken(
            experiment=str(verdict.get("experiment") or ""),
            promise=str(verdict.get("promise") or ""),
            sentence=sentence(verdict),
            verdict=word_of(verdict),
            why=str(verdict.get("why") or "no reason was given"),
            reproduce=str(verdict.get("reproduce") or ""),
            measured=_measured(verdict),
            lost_data=word_of(verdict) == FAIL and verdict.get("promise") in about_data,
            told=_told(verdict),
        )
        for verdict in verdicts
        if word_of(verdict) in AMISS and not (_is_skipped_test(verdict) or _follows_promises(verdict))
    ]
    return sorted(found, key=_urgency)


def _with_one_cause(broken: list[Broken], promised: list[Judged]) -> list[Broken]:
    """Show a single point of failure once, together with the times that are late because we kept it away."""
    checkers = {promise.id: promise.checker for _, promise in promised}
    cause = next((one for one in broken if checkers.get(one.promise) == CHECKER and one.verdict == FAIL), None)
    if cause is None:
        return broken
    aided = {promise.id for row, promise in promised if ruling((row, promise)).needed_undo}
    others = (one for one in broken if one is not cause)
    return [cause, *(replace(one, follows_from=cause.why) if one.promise in aided else one for one in others)]


def _told(verdict: Row) -> str:
    """Word the facts of each round. What several rounds have in common is said once."""
    rounds: dict[str, list[str]] = {}
    of_rounds = [fact for fact in facts_of(verdict) if "round" in fact]
    for number, facts in groupby(of_rounds, key=lambda fact: fact["round"]):
        rounds.setdefault("; ".join(fact["text"] for fact in facts), []).append(str(number))
    return "; ".join(f"{'rounds' if each[1:] else 'round'} {names(each)}: {text}" for text, each in rounds.items())


def _measured(verdict: Row) -> str:
    worst, unit = (verdict.get("measured") or {}).get("max"), str(verdict.get("unit") or "")
    if not isinstance(worst, int | float) or not worst or word_of(verdict) == UNKNOWN:
        return ""
    if unit.startswith("ms"):
        return seconds(worst) + unit.removeprefix("ms")
    return amount(worst, unit) if unit.startswith("%") else ""


def _is_skipped_test(verdict: Row) -> bool:
    return verdict.get("component") == TESTS and word_of(verdict) in (NOT_RUN, NOT_TIMED)
