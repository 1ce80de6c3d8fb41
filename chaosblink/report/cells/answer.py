"""Defines a cell of the first page, and words a time without service together with its limit."""

from __future__ import annotations

from dataclasses import dataclass, field, replace

from chaosblink.judgement.checkers.facts import seconds
from chaosblink.judgement.impact.downtime import AFTER_HEAL, EACH, Time
from chaosblink.judgement.impact.logins import IN_WAVES
from chaosblink.judgement.impact.rulings import FAIL, NOT_TIMED

Numbers = dict[str, float | None]

AFTER = {EACH: " at a time", AFTER_HEAL: " after the fault's end", IN_WAVES: " after a wave"}
"""The words after a time that is not the whole time without service, by checker."""
NOT_MEASURED, NOTHING, NO_LIMIT = "not measured", "nothing", "no limit"


@dataclass(frozen=True, slots=True)
class Answer:
    """What was measured and what is promised, in words; `figures` holds the numbers, times in ms."""

    measured: str
    promised: str
    verdict: str
    figures: Numbers = field(default_factory=dict)
    details: list[str] = field(default_factory=list)
    """Further figures, which the first page folds away."""
    remarks: list[str] = field(default_factory=list)
    """What the figure alone would hide."""
    figure: str = ""
    """The one figure of its cell, if that is not `measured`."""
    limit: str = ""
    """The time that bounds this figure, or the words that none does."""
    is_measured: bool = True
    is_unlimited: bool = False
    """Whether it is an outage that no promise limits."""


def unmeasured(verdict: str) -> Answer:
    """Return the cell for something that was neither measured nor promised."""
    return Answer(NOT_MEASURED, NOTHING, verdict, is_measured=False)


def time_figure(ms: float | None, ended: bool = True) -> str:
    """Return `4.2 s`, `over 60 s`, `none` or `not measured`."""
    return NOT_MEASURED if ms is None else f"{'' if ended else 'over '}{seconds(ms)}" if ms else "none"


def promised(time: Time, no_failure: str) -> str:
    """Return the promise about a time. `no_failure` is that for a bound of 0."""
    if time.bound:
        return seconds(time.bound) + AFTER.get(time.checker, "")
    return no_failure if time.allows_no_failure else NOTHING


def with_time(answer: Answer, time: Time, what: str) -> Answer:
    """Make a time the cell's figure, and add its limit. A limit on only a part of that time becomes a remark."""
    answer = replace(answer, figure=time_figure(time.ms, time.ended), is_measured=time.ms is not None)
    if time.bound and time.checker in AFTER and time.judged_ms is not None:
        part = f"{what} down{AFTER[time.checker]}: {seconds(time.judged_ms)} (limit {seconds(time.bound)})"
        return but(answer, part)
    if time.bound or not time.ms:
        return replace(answer, limit=seconds(time.bound) if time.bound else "")
    if time.allows_no_failure:
        return replace(answer, limit="0 s" if time.verdict in (FAIL, NOT_TIMED) else "")
    return replace(answer, limit=NO_LIMIT, is_unlimited=True)


def but(answer: Answer, *remarks: str) -> Answer:
    """Add what the figure alone would hide."""
    return replace(answer, remarks=[*answer.remarks, *remarks])
