"""Words the time without writes."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from statistics import median

from chaosblink.history import kind_of
from chaosblink.judgement.checkers.facts import ONLY_AFTER_UNDO, seconds
from chaosblink.judgement.impact.downtime import AFTER_HEAL, EACH
from chaosblink.judgement.impact.writes import STALL_MS, Writes
from chaosblink.report.cells.answer import NO_LIMIT, Answer, Numbers, but, promised, time_figure, with_time
from chaosblink.report.rounds.staged import in_rounds
from chaosblink.report.verdict_view import counted

NO_FAILURE = "no write fails"


def writes_cell(writes: Writes) -> Answer:
    """Return the whole time without writes in the worst round, and what else went wrong with writes."""
    time, several = writes.time, len(writes.downtime.rounds) > 1
    said = f"up to {seconds(time.ms)}" if time.ms and time.ended and several else time_figure(time.ms, time.ended)
    answer = Answer(said, promised(time, NO_FAILURE), writes.verdict, _numbers(writes), [*_details(writes)])
    if writes.steady and not (time.checker or time.allows_no_failure):
        answer = replace(answer, promised="other stores keep writing")
    return but(with_time(but(answer, *_about_outage(writes)), time, "writes"), *_about_clients(writes))


def _numbers(writes: Writes) -> Numbers:
    downtime, worst, times = writes.downtime, writes.downtime.worst, [each.ms for each in writes.downtime.rounds]
    numbers: Numbers = {"median": median(times) if times else None, "worst": worst.ms if worst else None}
    numbers |= {"promised": downtime.bound, "judged": downtime.judged_ms} if downtime.checker else {}
    return numbers | ({"failed": writes.steady.worst} if writes.steady else {})


def _about_outage(writes: Writes) -> Iterator[str]:
    downtime = writes.downtime
    if writes.steady and writes.failed:
        where = " to other stores" if downtime.checker or writes.steady.checker == "bystanders" else ""
        yield f"{counted(writes.failed, 'write')}{where} failed"
    if downtime.worst and (served_ms := downtime.worst.outage.served_ms) and downtime.checker != EACH:
        yield f"writes worked for {seconds(served_ms)} of that time"
    if downtime.only_logins_late:
        yield "writes were back in time, but their promise also covers logins"


def _about_clients(writes: Writes) -> Iterator[str]:
    yield from (f"writes {how}" for how in writes.worse)
    if writes.prober_needed_undo or writes.library_needed_undo:
        yield f"{'service' if writes.prober_needed_undo else 'a client library'} {ONLY_AFTER_UNDO}"
    elif writes.needs_victims:
        yield "writes need the servers that were hit"
    if late := writes.late_library:
        yield f"a client library needed {seconds(late.worst)}" if late.worst else "a client library did not recover"
    if writes.unlimited_library:
        ms, path = writes.unlimited_library
        yield f"the client library {kind_of(path)} was down for {seconds(ms)} ({NO_LIMIT})"


def _details(writes: Writes) -> Iterator[str]:
    """Yield what the worst round's figure leaves out."""
    downtime, worst, rounds = writes.downtime, writes.downtime.worst, writes.downtime.rounds
    if worst:
        alike = len({each.round.only_restarted for each in rounds}) == 1  # a median of both kinds describes neither
        middle = seconds(median(each.ms for each in rounds))
        if never := sum(each.outage.down_at_end for each in rounds):
            yield f"down until the end {in_rounds(never, len(rounds))}"
        elif alike and middle != seconds(worst.ms):
            yield f"median {middle}"
        if downtime.checker == EACH and worst.outage.interruptions > 1:
            yield f"{worst.outage.interruptions} interruptions of up to {seconds(downtime.judged_ms)}"
        elif worst.outage.ms and worst.ms > worst.outage.ms:
            yield f"back after {seconds(worst.outage.ms)}, then failed again"
        elif worst.ms and worst.outage.ms == 0:
            yield f"starting {seconds(worst.outage.spans[0][0])} after the fault"
        if downtime.checker == AFTER_HEAL and (late := downtime.judged_ms) is not None:
            yield f"back {seconds(late)} after the fault ended" if late else "back before the fault ended"
        if not worst.ms and (stall := max(each.outage.longest_gap_ms for each in rounds)) >= STALL_MS:
            yield f"writes waited up to {seconds(stall)}"
        if (aside := max((each.ms for each in downtime.aside), default=0)) > worst.ms:
            yield f"{seconds(aside)} in a round that did not count"
    if writes.other_store_ms > (writes.time.ms or 0):
        yield f"another store: {seconds(writes.other_store_ms)}"
