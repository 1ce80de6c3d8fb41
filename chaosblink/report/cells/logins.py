"""Words the cell "Time without logins" in the table of faults, from the figures in a `LoginImpact`.

Two clients log in: our prober at a fixed interval (`probed`), and Locust as the `background` load.
"""

from __future__ import annotations

from collections.abc import Iterator

from chaosblink.judgement.checkers.facts import BACK_ONLY_AFTER_UNDO
from chaosblink.judgement.impact.logins import LoginImpact
from chaosblink.judgement.impact.service import NO_FAILED_LOGINS_CHECKER
from chaosblink.recording.verdicts import PASS
from chaosblink.report.cells import NO_LIMIT, NOT_MEASURED, Cell, CellNumbers
from chaosblink.report.cells.outage_time import (
    describe_limit,
    describe_promised_time,
    format_outage_ms,
    notes_on_older_rule,
)


def logins_cell(logins: LoginImpact) -> Cell:
    """Word how many logins failed in all rounds, and the worst round's time without logins."""
    time, limit = logins.time, describe_limit(logins.time, "logins")
    early = logins.probed.in_flight if time.checker == NO_FAILED_LOGINS_CHECKER else 0
    aftermath = [*logins.worse, *([BACK_ONLY_AFTER_UNDO] if logins.needed_undo else [])]
    return Cell(
        measured=_failed_share(logins),
        promised=describe_promised_time(time, "no new login fails"),
        verdict=logins.verdict,
        figures=_login_numbers(logins),
        details=[
            *([f"{early:,} of the failed logins began before the fault"] if early else []),
            *notes_on_older_rule(time),
        ],
        remarks=[
            *_remarks_on_failures(logins),
            *limit.remarks,
            *(f"logins {how}" for how in aftermath),
            *_remarks_on_lockouts(logins),
        ],
        figure=format_outage_ms(time.ms, time.ended),
        limit=limit.text,
        is_measured=time.ms is not None,
        is_unlimited=limit.text == NO_LIMIT,
    )


def _failed_share(logins: LoginImpact) -> str:
    """Count the failed logins, or Locust's failed requests if their share is higher."""
    probed, load = logins.probed, logins.background
    if load.failed and load.failed / load.tried > probed.failed / (probed.tried or 1):
        return f"{load.failed:,} of {load.tried:,} Locust requests"
    return f"{probed.failed:,} of {probed.tried:,}" if probed.failed else "none" if probed.tried else NOT_MEASURED


def _login_numbers(logins: LoginImpact) -> CellNumbers:
    probed, load, time = logins.probed, logins.background, logins.time
    numbers: CellNumbers = {"tried": probed.tried, "failed": probed.failed, "under_way": probed.in_flight}
    numbers |= {"locust_tried": load.tried, "locust_failed": load.failed} if load.tried else {}
    numbers |= {} if time.ms is None else {"down": time.ms}
    numbers |= {} if logins.never_back is None else {"never_back": logins.never_back, "slowest": logins.slowest_ms}
    if logins.promise and time.checker != NO_FAILED_LOGINS_CHECKER:
        numbers |= {"worst": logins.promise.worst, "promised": time.bound, "judged": time.judged_ms}
    return numbers


def _remarks_on_failures(logins: LoginImpact) -> Iterator[str]:
    clients, promise = {"logins": logins.probed, "requests of the background load": logins.background}, logins.promise
    if shares := [f"{each.failed:,} of {each.tried:,} {what}" for what, each in clients.items() if each.failed]:
        in_flight = (
            promise and promise.checker == NO_FAILED_LOGINS_CHECKER and promise.verdict == PASS and not promise.worst
        )
        yield f"{' and '.join(shares)} failed{' in flight, as the fault hit' if in_flight else ''}"
    elif logins.time.ms:
        yield "logins had to wait, but none failed"


def _remarks_on_lockouts(logins: LoginImpact) -> Iterator[str]:
    during = " while logins were down" if logins.excused else ""
    for count, when in ((logins.locked_out, during), (logins.locked_out_before, " before the fault")):
        if count:
            yield f"{'1 person' if count == 1 else f'{count:,} people'} never got in{when}"
