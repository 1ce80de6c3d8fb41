"""Checks that logins through the HTML forms worked before the fault, and again after it."""

from __future__ import annotations

from chaosblink.history import HistoryError, read_operations
from chaosblink.judgement.checkers.facts import Fact, What
from chaosblink.judgement.checkers.finding import Finding, checks, ns_to_ms, unknown
from chaosblink.judgement.checkers.logins import count_error_codes
from chaosblink.judgement.checkers.rounds import T0, Round
from chaosblink.recording.files import FORM_LOGINS, TIMELINE


@checks(FORM_LOGINS, TIMELINE, T0, timing=True, sampled=False)
def form_logins(recorded: Round, bound: float) -> Finding:
    """Check that the last login succeeded, and that none failed which began over `bound` ms after the fault.

    These logins are seconds apart, so the figure is only the least time for which the forms were down.
    """
    try:
        logins = read_operations(recorded.folder / FORM_LOGINS)
    except (HistoryError, OSError) as error:
        return unknown(f"logins through the forms were not recorded: {error}")
    t0 = recorded.fault_at
    if not logins or not logins[0].end <= t0 < logins[-1].start:
        return unknown("logins through the forms were not recorded both before and after the fault")
    failed = [op for op in logins if op.outcome != "ok"]
    summary = Fact(What.FORM_LOGINS, count=len(failed), of=len(logins), errors=count_error_codes(failed))
    if not any(op.outcome == "ok" and op.end <= t0 for op in logins):
        return Finding.of("fail", None, Fact(What.FORMS_DOWN_BEFORE), summary)
    if logins[-1].outcome != "ok":
        return Finding.of("fail", None, Fact(What.FORMS_NOT_BACK), summary)
    last_failure = max([t0, *(op.start for op in failed)])
    down_ms = ns_to_ms(last_failure - t0)
    return Finding.of("pass" if down_ms <= bound else "fail", down_ms, summary)
