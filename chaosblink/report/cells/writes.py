"""Words the cell "Time without writes" in the table of faults, from the figures in a `WriteImpact`.

A promise is an assertion about the experiment, and a store is a replicated database. The cell draws on three fields:

- `writes.time` is the main figure: the worst round's `ms`, and whether that outage has `ended`.
- `writes.downtime` has the outage of each round (repetition) behind that figure. In both fields, `checker` names the
  kind of limit, and is empty if no promise limits the time.
- `writes.no_failures` is the verdict on another promise, if there is one: that no write fails. It is either about this
  store, or about the `bystanders`, which are the stores that the fault did not hit.

A cell's `details` are folded away on the page, and its `remarks` stand below the row.
"""

from __future__ import annotations

from collections.abc import Iterator
from statistics import median

from chaosblink.history import client_kind_of
from chaosblink.judgement.checkers.facts import BACK_ONLY_AFTER_UNDO, format_duration
from chaosblink.judgement.impact.downtime import (
    AFTER_HEAL_CHECKER,
    EACH_OUTAGE_CHECKER,
    Downtime,
    RoundDowntime,
    RoundT,
)
from chaosblink.judgement.impact.writes import WriteImpact
from chaosblink.report.cells import NO_LIMIT, Cell, CellNumbers
from chaosblink.report.cells.outage_time import (
    describe_limit,
    describe_promised_time,
    format_outage_ms,
    notes_on_older_rule,
)
from chaosblink.report.wording import counted, in_rounds


def writes_cell(writes: WriteImpact) -> Cell:
    """Word the worst round's time without writes, and what else went wrong with writes."""
    time = writes.time
    limit = describe_limit(time, clients="writes")
    figure = format_outage_ms(time.ms, time.ended)
    is_worst_of_several = time.ms and time.ended and len(writes.downtime.rounds) > 1
    has_promise_for_this_store = time.checker or time.allows_no_failure
    if writes.no_failures and not has_promise_for_this_store:
        promised = "other stores keep writing"
    else:
        promised = describe_promised_time(time, if_no_failure="no write fails")
    return Cell(
        measured=f"up to {figure}" if is_worst_of_several else figure,
        promised=promised,
        verdict=writes.verdict,
        figures=_write_numbers(writes),
        details=[*_write_details(writes), *notes_on_older_rule(time)],
        remarks=[*_remarks_on_outage(writes), *limit.remarks, *_remarks_on_writers(writes)],
        figure=figure,
        limit=limit.text,
        is_measured=time.ms is not None,
        is_unlimited=limit.text == NO_LIMIT,
    )


def _write_numbers(writes: WriteImpact) -> CellNumbers:
    """Return the cell's numbers for summary.json, without those of a promise that was not made."""
    downtime = writes.downtime
    numbers: CellNumbers = {
        "median": median(each.ms for each in downtime.rounds) if downtime.rounds else None,
        "worst": downtime.worst.ms if downtime.worst else None,
    }
    if downtime.checker:
        # `judged` is the time that was compared with the bound. A promise may limit only a part of the outage.
        numbers |= {"promised": downtime.bound, "judged": downtime.judged_ms}
    if writes.no_failures:
        numbers["failed"] = writes.no_failures.worst
    return numbers


def _remarks_on_outage(writes: WriteImpact) -> Iterator[str]:
    """Yield why a promise may be broken although the cell's time looks fine."""
    downtime = writes.downtime
    if writes.no_failures and writes.failed:
        # If this store may be down for a time, the promise that no write fails can only be about the others.
        is_about_other_stores = downtime.checker or writes.no_failures.checker == "bystanders"
        where = " to other stores" if is_about_other_stores else ""
        yield f"{counted(writes.failed, 'write')}{where} failed"
    if downtime.only_logins_late:
        yield "writes were back in time, but their promise also covers logins"


def _remarks_on_writers(writes: WriteImpact) -> Iterator[str]:
    """Yield which clients recovered badly: our own prober, or a client library with its default settings."""
    yield from (f"writes {how}" for how in writes.worse)  # in which ways they stayed worse after the fault
    if writes.prober_needed_undo:
        yield f"service {BACK_ONLY_AFTER_UNDO}"
    elif writes.library_needed_undo:
        yield f"a client library {BACK_ONLY_AFTER_UNDO}"
    elif writes.needs_victims:
        yield "writes need the servers that were hit"
    if late := writes.late_library:
        what = f"needed {format_duration(late.worst)}" if late.worst else "did not recover"
        yield f"a client library {what}"
    if outage := writes.unlimited_library:  # of a library about which nothing is promised
        library = client_kind_of(outage.path)
        yield f"the client library {library} was down for {format_duration(outage.ms)} ({NO_LIMIT})"


def _write_details(writes: WriteImpact) -> Iterator[str]:
    """Yield more about the rounds, and any longer outage that the cell's figure leaves out."""
    if worst := writes.downtime.worst:
        yield from _about_other_rounds(writes.downtime, worst)
        yield from _about_worst_round(writes.downtime, worst)
        # A round does not count if a repeat has replaced it.
        not_counted_ms = max((each.ms for each in writes.downtime.not_counted), default=0)
        if not_counted_ms > worst.ms:
            yield f"{format_duration(not_counted_ms)} in a round that did not count"
    if writes.other_store_ms > (writes.time.ms or 0):
        yield f"another store: {format_duration(writes.other_store_ms)}"


def _about_other_rounds(downtime: Downtime[RoundT], worst: RoundDowntime[RoundT]) -> Iterator[str]:
    """Yield how often writes never returned, or else the median if it differs from the worst time."""
    rounds = downtime.rounds
    # If the leader only restarted in some rounds and was replaced in others, their median means nothing.
    are_alike = len({each.round.only_restarted for each in rounds}) == 1
    median_text = format_duration(median(each.ms for each in rounds))
    if never_back := sum(each.outage.down_at_end for each in rounds):
        yield f"down until the end {in_rounds(never_back, len(rounds))}"
    elif are_alike and median_text != format_duration(worst.ms):
        yield f"median {median_text}"


def _about_worst_round(downtime: Downtime[RoundT], worst: RoundDowntime[RoundT]) -> Iterator[str]:
    """Yield the shape of its outage, unless that was one interruption from the fault on."""
    spans = worst.outage.spans  # the start and end of each interruption, in ms after the fault
    start_ms, end_ms = spans[0] if spans else (0, 0)
    limits_each_interruption = downtime.checker == EACH_OUTAGE_CHECKER
    counts_from_end_of_fault = downtime.checker == AFTER_HEAL_CHECKER
    if limits_each_interruption and len(spans) > 1:
        yield f"{len(spans)} interruptions of up to {format_duration(worst.outage.longest_ms)}"
    elif len(spans) > 1:
        yield f"back after {format_duration(end_ms)}, then failed again"
    elif start_ms >= 1000:
        yield f"starting {format_duration(start_ms)} after the fault"
    if counts_from_end_of_fault and (late_ms := downtime.judged_ms) is not None:
        yield f"back {format_duration(late_ms)} after the fault ended" if late_ms else "back before the fault ended"
