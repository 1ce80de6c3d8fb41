"""Words the length of an outage and its promised limit, for the cells about writes, logins and applications.

The report has a table with one row for each fault, and these are its cells. A promise is an assertion with a `bound`,
such as "no interruption lasts over 5 s". Its `checker` says what the bound limits: the whole outage, or only a part,
such as each interruption or the time after the fault's end. LIMIT_SUFFIXES has the words for each such part.

An `OutageTime` has three lengths. If writes stop for 2 s and later for 3 s under the promise above, then:

- `ms` is 5 s, the whole outage. The cell shows this.
- `limited_ms` is 3 s, the part to which the bound applies.
- `judged_ms` is 3 s too, the figure on which the verdict rests. It differs from `limited_ms` if single failures went on
  beyond the bound, or if an earlier release judged the run (`by_older_rule`), which ignored requests that only waited.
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
    """Return the promised time or, if the promise is that no request fails, the text `if_no_failure`."""
    if time.bound:
        return format_duration(time.bound) + LIMIT_SUFFIXES.get(time.checker, "")
    return if_no_failure if time.allows_no_failure else NOTHING_PROMISED


def describe_limit(time: OutageTime, clients: str) -> LimitText:
    """Return the limit that stands beside the outage of these `clients`, such as `writes`.

    If the verdict rests on another time than the one in the cell, a bare limit would mislead. It then moves into a
    remark that names that other time.
    """
    if not time.bound:
        return _describe_missing_bound(time)
    if remark := explain_surprising_verdict(time, time.bound, clients):
        return LimitText(remarks=(remark,))
    limit = format_duration(time.bound)
    is_one_interruption = time.checker == EACH_OUTAGE_CHECKER and time.limited_ms == time.ms
    limits_whole_outage = time.checker not in LIMIT_SUFFIXES or is_one_interruption
    if limits_whole_outage or time.limited_ms is None:
        return LimitText(limit)
    remark = f"{clients} down{LIMIT_SUFFIXES[time.checker]}: {format_duration(time.limited_ms)} (limit {limit})"
    return LimitText(remarks=(remark,))


def _describe_missing_bound(time: OutageTime) -> LimitText:
    """Return the text beside an outage whose length no promise limits."""
    if not time.ms:  # there was no outage, or it was not measured
        return LimitText()
    if not time.allows_no_failure:
        return LimitText(NO_LIMIT)
    # The promise is that no request fails. Requests may wait, so an outage exceeds "0 s" only if that was not kept.
    was_not_kept = time.verdict in (FAIL, NOT_TIMED)
    return LimitText("0 s" if was_not_kept else "")


def explain_surprising_verdict(time: OutageTime, bound: float, clients: str) -> str:
    """Explain a verdict that the outage and its limit alone would not give; empty for any other."""
    limited_ms = time.limited_ms or 0
    judged_ms = time.judged_ms or 0
    took = format_duration(judged_ms) + LIMIT_SUFFIXES.get(time.checker, "")
    limit = f"(limit {format_duration(bound)})"
    # Single failures may go on after the outage has ended, and the verdict counts those too.
    failed_despite_short_outage = limited_ms <= bound < judged_ms
    recovery_outlasted_outage = time.checker == AFTER_HEAL_CHECKER and 0 < (time.ms or 0) < judged_ms
    if failed_despite_short_outage or recovery_outlasted_outage:
        return f"{clients} needed {took} to recover for good {limit}"
    passed_despite_long_outage = judged_ms <= bound < limited_ms
    if time.by_older_rule and passed_despite_long_outage:
        return f"judged as {took} {limit}, because the BlinkChaos of this run ignored {clients} that only had to wait"
    return ""


def notes_on_older_rule(time: OutageTime) -> Iterator[str]:
    """Yield a note if an earlier release judged the run, and its figure differs from the cell's by 0.1 s or more."""
    if time.by_older_rule and time.judged_ms is not None and abs(time.judged_ms - (time.limited_ms or 0)) >= 100:
        yield f"{format_duration(time.judged_ms)} by the older rule that judged this run, which counts only failures"
