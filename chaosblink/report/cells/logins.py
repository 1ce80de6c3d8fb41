"""Words the cell "Time without logins" in the table of faults, from the figures in a `LoginImpact`.

A fault is injected in several rounds. Two clients log in meanwhile: our prober at a fixed interval (`probed`), and
Locust's simulated people as the `background` load. `time` is the worst round's time without logins.

A promise is an assertion about the experiment, and `logins.promise` is the worst verdict on one about logins. Its
`checker` tells which of two kinds it is:

1. It limits the time without logins to a `bound`.
2. NO_FAILED_LOGINS_CHECKER: only those logins may fail that were in flight when the fault hit.

A cell shows the time (`figure`) and its `limit`, how many logins failed (`measured`), and further sentences.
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
    time = logins.time
    limit = describe_limit(time, clients="logins")
    details = []
    if time.checker == NO_FAILED_LOGINS_CHECKER and logins.probed.in_flight:
        details.append(f"{logins.probed.in_flight:,} of the failed logins began before the fault")
    details += notes_on_older_rule(time)  # for a run that an earlier release has judged without held requests

    remarks = [*_remarks_on_failures(logins), *limit.remarks]
    remarks += [f"logins {how}" for how in logins.worse]  # `stayed slow` or `kept failing`
    if logins.needed_undo:
        remarks.append(f"logins {BACK_ONLY_AFTER_UNDO}")
    remarks += _remarks_on_lockouts(logins)
    return Cell(
        measured=_failed_share(logins),
        promised=describe_promised_time(time, if_no_failure="no new login fails"),
        verdict=logins.verdict,
        figures=_login_numbers(logins),
        details=details,
        remarks=remarks,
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
    if probed.failed:
        return f"{probed.failed:,} of {probed.tried:,}"
    return "none" if probed.tried else NOT_MEASURED


def _login_numbers(logins: LoginImpact) -> CellNumbers:
    """Return the cell's numbers for summary.json, without those that were not measured or promised."""
    probed, load, time = logins.probed, logins.background, logins.time
    numbers: CellNumbers = {"tried": probed.tried, "failed": probed.failed, "under_way": probed.in_flight}
    if load.tried:
        numbers |= {"locust_tried": load.tried, "locust_failed": load.failed}
    if time.ms is not None:
        numbers["down"] = time.ms
    if logins.never_back is not None:  # the number of rounds that ended with logins still down
        numbers |= {"never_back": logins.never_back, "slowest": logins.slowest_ms}
    if logins.promise and time.checker != NO_FAILED_LOGINS_CHECKER:
        # `judged_ms` is the time that was compared with the bound, which may be only a part of the outage.
        numbers |= {"worst": logins.promise.worst, "promised": time.bound, "judged": time.judged_ms}
    return numbers


def _remarks_on_failures(logins: LoginImpact) -> Iterator[str]:
    """Yield how many requests of each client failed or, after an outage, that none did."""
    clients = {"logins": logins.probed, "requests of the background load": logins.background}
    if shares := [f"{each.failed:,} of {each.tried:,} {what}" for what, each in clients.items() if each.failed]:
        when = " in flight, as the fault hit" if _only_logins_in_flight_failed(logins) else ""
        yield f"{' and '.join(shares)} failed{when}"
    elif logins.time.ms:
        yield "logins had to wait, but none failed"


def _only_logins_in_flight_failed(logins: LoginImpact) -> bool:
    """Return whether a promise of the second kind was kept, and counted no failure in any round."""
    promise = logins.promise
    if not promise or promise.checker != NO_FAILED_LOGINS_CHECKER:
        return False
    return promise.verdict == PASS and not promise.worst


def _remarks_on_lockouts(logins: LoginImpact) -> Iterator[str]:
    """Yield how many of Locust's simulated people never managed to log in."""
    outage_explains_it = logins.excused
    during = " while logins were down" if outage_explains_it else ""
    for count, when in ((logins.locked_out, during), (logins.locked_out_before, " before the fault")):
        if count:
            people = "1 person" if count == 1 else f"{count:,} people"
            yield f"{people} never got in{when}"
