"""Answers three questions about a fault, each next to its promise: writes, logins and data."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from statistics import median
from typing import Any

from chaosblink.judgement.checkers.coverage import LOGIN
from chaosblink.judgement.promises import Promise
from chaosblink.report.figures import RoundFigures
from chaosblink.report.verdict_view import FAIL, NOT_RUN, NOT_TIMED, ORDER, PASS, UNKNOWN, word_of

Measured = Sequence[RoundFigures]
Numbers = dict[str, float | None]
Judged = tuple[dict[str, Any], Promise]
"""A verdict and the promise it is about."""

OUTAGES = {"outage": "", "each_outage": " at a time", "after_heal": " after it ended"}
"""Checkers that time the outages of a path, and the words after their figure in a sentence."""
TIMES = {"outage": ("ms", "downtime_ms"), "each_outage": ("longest_downtime_ms",)}
"""The time that such a checker compares with its bound: the first that it reports."""
STEADY = ("steady", "bystanders")
"""Checkers that count failures where users should notice nothing."""
LOGINS = ("logins", "storm_logins")
LOSSES = ("durability", "bounded_loss", "events_delivered")
NOT_MEASURED, NOTHING = "not measured", "no limit"


@dataclass(frozen=True, slots=True)
class Answer:
    """What was measured and what is promised, in words; `figures` holds the numbers, times in ms."""

    measured: str
    promised: str
    verdict: str
    figures: Numbers = field(default_factory=dict)


def writes(judged: Sequence[Judged], rounds: Measured = ()) -> Answer:
    """Return the time until writes succeed again: on the store under fault or, if there is none, on all stores."""
    about = [pair for pair in judged if pair[1].checker in (*OUTAGES, *STEADY) and _of_writes(pair[1])]
    about = [(_without_logins(verdict, promise, rounds), promise) for verdict, promise in about]
    if not about:
        return Answer(NOT_MEASURED, NOTHING, NOT_RUN)
    first = min(about, key=_importance)
    worst, timed = _until_written(*first), [pair for pair in about if pair[1].checker in OUTAGES]
    if first[1].checker in OUTAGES or not timed:
        return worst
    hit = _until_written(*min(timed, key=_importance))
    return replace(hit, measured=f"{hit.measured}; elsewhere {worst.measured}", verdict=worst.verdict)


def _without_logins(verdict: dict[str, Any], promise: Promise, rounds: Measured) -> dict[str, Any]:
    """Return a verdict on writes and logins as one on the writes alone, which recover first."""
    paths, bound = promise.arguments.get("paths", []), verdict.get("bound")
    if promise.checker not in TIMES or LOGIN not in paths or not bound:
        return verdict
    passed_over = verdict.get("not_counted") or {}
    away = []
    for found in rounds:
        one = found.recorded
        named = {one.named(path) for path in paths if path != LOGIN}
        outages = [path.outage for path in found.paths if path.path in named and path.outage]
        if str(one.number) not in passed_over and outages:
            away.append([[getattr(outage, name) for name in TIMES[promise.checker]] for outage in outages])
    if not away or any(None in path for each in away for path in each):
        return verdict
    times = [max(path[0] for path in each) for each in away]
    late = any(ms > bound for each in away for path in each for ms in path)
    measured = {"rounds": times, "median": median(times), "max": max(times)}
    word = word_of(verdict)
    return verdict | {"measured": measured, "verdict": PASS if word in (FAIL, NOT_TIMED) and not late else word}


def _until_written(verdict: dict[str, Any], promise: Promise) -> Answer:
    median, worst, bound = _figure(verdict, "median"), _figure(verdict, "max"), verdict.get("bound")
    if promise.checker in STEADY:
        said = NOT_MEASURED if worst is None else f"{worst:,.0f} failed" if worst else "at once"
        return Answer(said, "at once", word_of(verdict), {"failed": worst})
    after = OUTAGES[promise.checker]
    if word_of(verdict) == FAIL and None in (verdict["measured"].get("rounds") or [None]):
        said = "not back" if median is None else f"{seconds(median)}, once not back"
    elif median is None or worst is None:
        said = NOT_MEASURED
    else:
        middle = seconds(min(round(median, -2), worst))
        said = seconds(worst) if middle == seconds(worst) else f"{middle}, worst {seconds(worst)}"
        said += after * (worst > 0)
    return Answer(said, seconds(bound) + after, word_of(verdict), {"median": median, "worst": worst, "promised": bound})


def logins(judged: Sequence[Judged], rounds: Measured) -> Answer:
    """Return how many logins failed in the rounds whose times count, and when all succeeded again."""
    about = [pair for pair in judged if pair[1].checker in LOGINS or LOGIN in pair[1].arguments.get("paths", [])]
    counted = [one.logins for one in rounds if one.logins and not one.disturbed]
    tried, cut_off = sum(one.attempted for one in counted), sum(len(one.in_flight) for one in counted)
    failed = cut_off + sum(len(one.failed) for one in counted)
    numbers: Numbers = {"tried": tried, "failed": failed, "under_way": cut_off}
    said = f"{failed:,} of {tried:,}" if failed else "none" if tried else NOT_MEASURED
    if not about:
        return Answer(said, NOTHING, NOT_RUN, numbers)
    verdict, promise = min(about, key=_importance)
    if promise.checker == "logins":
        said += ", cut off" * (failed == cut_off > 0)
        return Answer(said, "none later", word_of(verdict), numbers)
    worst, bound = _figure(verdict, "max"), verdict.get("bound")
    after = " after a wave" * (promise.checker == "storm_logins")
    said += f", for {seconds(worst)}{after}" if worst else ""
    numbers |= {"worst": worst, "promised": bound}
    return Answer(said, f"within {seconds(bound)}{after}", word_of(verdict), numbers)


def data(judged: Sequence[Judged], rounds: Measured) -> Answer:
    """Return how many acknowledged writes (or events) are gone, over all rounds."""
    about = [pair for pair in judged if pair[1].checker in LOSSES]
    if not about:
        return Answer(NOT_MEASURED, NOTHING, NOT_RUN)
    verdict, promise = min(about, key=_importance)
    stores = [store for one in rounds for store in one.stores]
    numbers: Numbers = {
        word: sum(getattr(store, word) or 0 for store in stores) for word in ("lost", "phantom", "duplicate")
    }
    if promise.checker == "events_delivered":
        numbers["lost"] = _figure(verdict, "max")
    named = zip(("lost", "refused but stored", "stored twice"), numbers.values(), strict=True)
    said = ", ".join(f"{count:,.0f} {what}" for what, count in named if count)
    return Answer(
        said or (NOT_MEASURED if word_of(verdict) == UNKNOWN else "none"),
        _allowed(verdict),
        word_of(verdict),
        numbers,
    )


def seconds(ms: Any) -> str:
    """Write a time as `4.3 s`, rounded up so that it never looks equal to a bound it exceeds; 0 as `at once`."""
    if isinstance(ms, bool) or not isinstance(ms, int | float):
        return NOTHING
    return f"{math.ceil(ms / 100 - 1e-6) / 10:g} s" if ms else "at once"


def _allowed(verdict: dict[str, Any]) -> str:
    """Return what may be lost: nothing, or what was written shortly before or after the fault."""
    bound, side = verdict.get("bound"), str(verdict.get("unit")).partition(" ")[2]
    return f"only within {seconds(bound)} {side}" if bound else "none"


def _of_writes(promise: Promise) -> bool:
    paths = promise.arguments.get("paths", [])
    return not paths or any(path != "login" and not path.endswith("/read") for path in paths)


def _importance(judged: Judged) -> tuple[int, bool, float]:
    """Order verdicts: the worst first, a time before a count, the longest time first."""
    verdict, promise = judged
    return ORDER.index(word_of(verdict)), promise.checker in STEADY, -(_figure(verdict, "max") or 0)


def _figure(verdict: dict[str, Any], name: str) -> float | None:
    value = (verdict.get("measured") or {}).get(name)
    return value if isinstance(value, int | float) and not isinstance(value, bool) else None
