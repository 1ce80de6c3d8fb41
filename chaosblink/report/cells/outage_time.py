"""Words the length of an outage and its promised limit, for the cells about writes, logins and applications.

An `OutageTime` has three lengths, all from the worst round. `ms` is the whole outage. `limited_ms` is the part to which
the promise's `bound` applies, such as the longest interruption or the time after the fault ended; its `checker` decides
which. `judged_ms` is the figure on which the verdict rests, and is usually the same as `limited_ms`.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from chaosblink.judgement.checkers.facts import format_duration
from chaosblink.judgement.impact.downtime import (
    AFTER_HEAL_CHECKER,
    EACH_OUTAGE_CHECKER,
)
from chaosblink.judgement.impact.service import OutageTime
from chaosblink.recording.verdicts import FAIL, NOT_TIMED
from chaosblink.report.cells import NO_LIMIT, NOT_MEASURED, NOTHING_PROMISED
from chaosblink.report.rounds.outages import LIMIT_SUFFIXES


class LimitText(NamedTuple):
    """The text beside a time, and remarks if the verdict rests on another time than the cell's."""

    text: str = ""
    remarks: tuple[str, ...] = ()


def format_outage_ms(ms: float | None, ended: bool = True) -> str:
    """Return `4.2 s`, `over 60 s`, `none` or `not measured`."""
    if not ms:
        return NOT_MEASURED if ms is None else "none"
    return format_duration(ms) if ended else f"over {format_duration(ms)}"


def describe_promised_time(time: OutageTime, if_no_failure: str) -> str:
    if time.bound:
        return format_duration(time.bound) + LIMIT_SUFFIXES.get(time.checker, "")
    return if_no_failure if time.allows_no_failure else NOTHING_PROMISED


def describe_limit(time: OutageTime, clients: str) -> LimitText:
    if time.bound:
        if remark := explain_surprising_verdict(time, time.bound, clients):
            return LimitText(remarks=(remark,))
        is_about_whole = time.checker not in LIMIT_SUFFIXES or (
            time.checker == EACH_OUTAGE_CHECKER and time.limited_ms == time.ms
        )
        if is_about_whole or time.limited_ms is None:
            return LimitText(format_duration(time.bound))
        part = (
            f"{clients} down{LIMIT_SUFFIXES[time.checker]}: "
            f"{format_duration(time.limited_ms)} (limit {format_duration(time.bound)})"
        )
        return LimitText(remarks=(part,))
    if not time.ms:
        return LimitText()
    if time.allows_no_failure:
        return LimitText("0 s" if time.verdict in (FAIL, NOT_TIMED) else "")
    return LimitText(NO_LIMIT)


def explain_surprising_verdict(time: OutageTime, bound: float, clients: str) -> str:
    """Explain a verdict that the outage and its limit alone would not give; empty for any other."""
    limited_ms, judged_ms = time.limited_ms or 0, time.judged_ms or 0
    took, limit = format_duration(judged_ms) + LIMIT_SUFFIXES.get(time.checker, ""), f"(limit {format_duration(bound)})"
    if limited_ms <= bound < judged_ms or (time.checker == AFTER_HEAL_CHECKER and 0 < (time.ms or 0) < judged_ms):
        return f"{clients} needed {took} to recover for good {limit}"
    if time.by_older_rule and judged_ms <= bound < limited_ms:
        return f"judged as {took} {limit}, because the BlinkChaos of this run ignored {clients} that only had to wait"
    return ""


def notes_on_older_rule(time: OutageTime) -> Iterator[str]:
    """Explain why a stored run's promise has another figure than the cell."""
    if time.by_older_rule and time.judged_ms is not None and abs(time.judged_ms - (time.limited_ms or 0)) >= 100:
        yield f"{format_duration(time.judged_ms)} by the older rule that judged this run, which counts only failures"
