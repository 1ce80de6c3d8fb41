"""Words the cells of a fault's row: writes, logins, data, and the user's own applications.

Every figure and verdict comes from `judgement.impact`. A cell shows one figure against its limit. Remarks stand below
the row and say what that figure would hide; details are folded away.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from statistics import median
from typing import NamedTuple

from chaosblink.history import USER_PATH_PREFIX, client_kind_of, store_of
from chaosblink.judgement.checkers.facts import BACK_ONLY_AFTER_UNDO, format_duration, join_names
from chaosblink.judgement.checkers.server_copies import BY_DIRECT_WRITER, THROUGH_SERVICE, WriteTally
from chaosblink.judgement.impact.applications import ApplicationImpact
from chaosblink.judgement.impact.downtime import (
    AFTER_HEAL_CHECKER,
    EACH_OUTAGE_CHECKER,
    Downtime,
    RoundDowntime,
    RoundT,
)
from chaosblink.judgement.impact.logins import LoginImpact
from chaosblink.judgement.impact.service import NO_FAILED_LOGINS_CHECKER, OutageTime
from chaosblink.judgement.impact.stored_data import DataImpact
from chaosblink.judgement.impact.writes import WriteImpact
from chaosblink.recording.verdicts import FAIL, NOT_RUN, NOT_TIMED, PASS, UNKNOWN, Verdict, worst_judgement
from chaosblink.report.rounds.outages import AFTER
from chaosblink.report.wording import counted, in_rounds

Numbers = dict[str, float | None]

NOT_MEASURED, NOTHING, NO_LIMIT = "not measured", "nothing", "no limit"
_KINDS_OF_WRITES = {"plain": "plain writes", "confirmed": "with WAIT"}
_WAYS = {THROUGH_SERVICE: "through the service", BY_DIRECT_WRITER: "sent straight to a server"}


@dataclass(frozen=True, slots=True)
class Cell:
    """What was measured and what is promised, in words. summary.json has these fields."""

    measured: str
    promised: str
    verdict: str
    figures: Numbers = field(default_factory=dict)
    """The numbers behind the words; times are in ms."""
    details: list[str] = field(default_factory=list)
    remarks: list[str] = field(default_factory=list)
    figure: str = ""
    """The one figure that the table shows, if that is not `measured`."""
    limit: str = ""
    """The time that bounds this figure, or the words that none does."""
    is_measured: bool = True
    is_unlimited: bool = False
    """Whether it is an outage that no promise limits."""

    def with_remarks(self, *remarks: str) -> Cell:
        """Return the cell with further remarks."""
        return replace(self, remarks=[*self.remarks, *remarks])


# A time and its limit


class _Limit(NamedTuple):
    """The text beside a time, and remarks if the verdict rests on another time than the cell's."""

    text: str = ""
    remarks: tuple[str, ...] = ()


def _time_figure(ms: float | None, ended: bool = True) -> str:
    """Return `4.2 s`, `over 60 s`, `none` or `not measured`."""
    if not ms:
        return NOT_MEASURED if ms is None else "none"
    return format_duration(ms) if ended else f"over {format_duration(ms)}"


def _promised_time(time: OutageTime, if_no_failure: str) -> str:
    if time.bound:
        return format_duration(time.bound) + AFTER.get(time.checker, "")
    return if_no_failure if time.allows_no_failure else NOTHING


def _limit(time: OutageTime, clients: str) -> _Limit:
    if time.bound:
        if remark := _why_judged_otherwise(time, time.bound, clients):
            return _Limit(remarks=(remark,))
        is_about_whole = time.checker not in AFTER or (
            time.checker == EACH_OUTAGE_CHECKER and time.limited_ms == time.ms
        )
        if is_about_whole or time.limited_ms is None:
            return _Limit(format_duration(time.bound))
        part = (
            f"{clients} down{AFTER[time.checker]}: "
            f"{format_duration(time.limited_ms)} (limit {format_duration(time.bound)})"
        )
        return _Limit(remarks=(part,))
    if not time.ms:
        return _Limit()
    if time.allows_no_failure:
        return _Limit("0 s" if time.verdict in (FAIL, NOT_TIMED) else "")
    return _Limit(NO_LIMIT)


def _why_judged_otherwise(time: OutageTime, bound: float, clients: str) -> str:
    """Explain a verdict that the outage and its limit alone would not give; empty for any other."""
    limited_ms, judged_ms = time.limited_ms or 0, time.judged_ms or 0
    took, limit = format_duration(judged_ms) + AFTER.get(time.checker, ""), f"(limit {format_duration(bound)})"
    if limited_ms <= bound < judged_ms or (time.checker == AFTER_HEAL_CHECKER and 0 < (time.ms or 0) < judged_ms):
        return f"{clients} needed {took} to recover for good {limit}"
    if time.by_older_rule and judged_ms <= bound < limited_ms:
        return f"judged as {took} {limit}, because the BlinkChaos of this run ignored {clients} that only had to wait"
    return ""


def _older_figure(time: OutageTime) -> Iterator[str]:
    """Explain why a stored run's promise has another figure than the cell."""
    if time.by_older_rule and time.judged_ms is not None and abs(time.judged_ms - (time.limited_ms or 0)) >= 100:
        yield f"{format_duration(time.judged_ms)} by the older rule that judged this run, which counts only failures"


# Writes


def writes_cell(writes: WriteImpact) -> Cell:
    """Word the worst round's time without writes, and what else went wrong with writes."""
    time, limit = writes.time, _limit(writes.time, "writes")
    figure = _time_figure(time.ms, time.ended)
    is_worst_of_several = time.ms and time.ended and len(writes.downtime.rounds) > 1
    only_other_stores = writes.no_failures and not (time.checker or time.allows_no_failure)
    return Cell(
        measured=f"up to {figure}" if is_worst_of_several else figure,
        promised="other stores keep writing" if only_other_stores else _promised_time(time, "no write fails"),
        verdict=writes.verdict,
        figures=_write_numbers(writes),
        details=[*_write_details(writes), *_older_figure(time)],
        remarks=[*_remarks_on_outage(writes), *limit.remarks, *_remarks_on_writers(writes)],
        figure=figure,
        limit=limit.text,
        is_measured=time.ms is not None,
        is_unlimited=limit.text == NO_LIMIT,
    )


def _write_numbers(writes: WriteImpact) -> Numbers:
    downtime, worst, times = writes.downtime, writes.downtime.worst, [each.ms for each in writes.downtime.rounds]
    numbers: Numbers = {"median": median(times) if times else None, "worst": worst.ms if worst else None}
    numbers |= {"promised": downtime.bound, "judged": downtime.judged_ms} if downtime.checker else {}
    return numbers | ({"failed": writes.no_failures.worst} if writes.no_failures else {})


def _remarks_on_outage(writes: WriteImpact) -> Iterator[str]:
    downtime = writes.downtime
    if writes.no_failures and writes.failed:
        where = " to other stores" if downtime.checker or writes.no_failures.checker == "bystanders" else ""
        yield f"{counted(writes.failed, 'write')}{where} failed"
    if downtime.only_logins_late:
        yield "writes were back in time, but their promise also covers logins"


def _remarks_on_writers(writes: WriteImpact) -> Iterator[str]:
    yield from (f"writes {how}" for how in writes.worse)
    if writes.prober_needed_undo or writes.library_needed_undo:
        yield f"{'service' if writes.prober_needed_undo else 'a client library'} {BACK_ONLY_AFTER_UNDO}"
    elif writes.needs_victims:
        yield "writes need the servers that were hit"
    if late := writes.late_library:
        yield (
            f"a client library needed {format_duration(late.worst)}"
            if late.worst
            else "a client library did not recover"
        )
    if library := writes.unlimited_library:
        yield (
            f"the client library {client_kind_of(library.path)} was down for {format_duration(library.ms)} ({NO_LIMIT})"
        )


def _write_details(writes: WriteImpact) -> Iterator[str]:
    if worst := writes.downtime.worst:
        yield from _about_other_rounds(writes.downtime, worst)
        yield from _about_worst_round(writes.downtime, worst)
        if (not_counted_ms := max((each.ms for each in writes.downtime.not_counted), default=0)) > worst.ms:
            yield f"{format_duration(not_counted_ms)} in a round that did not count"
    if writes.other_store_ms > (writes.time.ms or 0):
        yield f"another store: {format_duration(writes.other_store_ms)}"


def _about_other_rounds(downtime: Downtime[RoundT], worst: RoundDowntime[RoundT]) -> Iterator[str]:
    """Yield how often writes never returned, or else the median. A median of restarts and failovers means nothing."""
    rounds = downtime.rounds
    are_alike = len({each.round.only_restarted for each in rounds}) == 1
    middle = format_duration(median(each.ms for each in rounds))
    if never_back := sum(each.outage.down_at_end for each in rounds):
        yield f"down until the end {in_rounds(never_back, len(rounds))}"
    elif are_alike and middle != format_duration(worst.ms):
        yield f"median {middle}"


def _about_worst_round(downtime: Downtime[RoundT], worst: RoundDowntime[RoundT]) -> Iterator[str]:
    """Yield the shape of its outage, unless that was one interruption from the fault on."""
    spans = worst.outage.spans
    start_ms, end_ms = spans[0] if spans else (0, 0)
    if downtime.checker == EACH_OUTAGE_CHECKER and len(spans) > 1:
        yield f"{len(spans)} interruptions of up to {format_duration(worst.outage.longest_ms)}"
    elif len(spans) > 1:
        yield f"back after {format_duration(end_ms)}, then failed again"
    elif start_ms >= 1000:
        yield f"starting {format_duration(start_ms)} after the fault"
    if downtime.checker == AFTER_HEAL_CHECKER and (late_ms := downtime.judged_ms) is not None:
        yield f"back {format_duration(late_ms)} after the fault ended" if late_ms else "back before the fault ended"


# Logins


def logins_cell(logins: LoginImpact) -> Cell:
    """Word how many logins failed in all rounds, and the worst round's time without logins."""
    time, limit = logins.time, _limit(logins.time, "logins")
    early = logins.probed.in_flight if time.checker == NO_FAILED_LOGINS_CHECKER else 0
    aftermath = [*logins.worse, *([BACK_ONLY_AFTER_UNDO] if logins.needed_undo else [])]
    return Cell(
        measured=_failed_share(logins),
        promised=_promised_time(time, "no new login fails"),
        verdict=logins.verdict,
        figures=_login_numbers(logins),
        details=[*([f"{early:,} of the failed logins began before the fault"] if early else []), *_older_figure(time)],
        remarks=[*_failures(logins), *limit.remarks, *(f"logins {how}" for how in aftermath), *_locked_out(logins)],
        figure=_time_figure(time.ms, time.ended),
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


def _login_numbers(logins: LoginImpact) -> Numbers:
    probed, load, time = logins.probed, logins.background, logins.time
    numbers: Numbers = {"tried": probed.tried, "failed": probed.failed, "under_way": probed.in_flight}
    numbers |= {"locust_tried": load.tried, "locust_failed": load.failed} if load.tried else {}
    numbers |= {} if time.ms is None else {"down": time.ms}
    numbers |= {} if logins.never_back is None else {"never_back": logins.never_back, "slowest": logins.slowest_ms}
    if logins.promise and time.checker != NO_FAILED_LOGINS_CHECKER:
        numbers |= {"worst": logins.promise.worst, "promised": time.bound, "judged": time.judged_ms}
    return numbers


def _failures(logins: LoginImpact) -> Iterator[str]:
    clients, promise = {"logins": logins.probed, "requests of the background load": logins.background}, logins.promise
    if shares := [f"{each.failed:,} of {each.tried:,} {what}" for what, each in clients.items() if each.failed]:
        in_flight = (
            promise and promise.checker == NO_FAILED_LOGINS_CHECKER and promise.verdict == PASS and not promise.worst
        )
        yield f"{' and '.join(shares)} failed{' in flight, as the fault hit' if in_flight else ''}"
    elif logins.time.ms:
        yield "logins had to wait, but none failed"


def _locked_out(logins: LoginImpact) -> Iterator[str]:
    during = " while logins were down" if logins.excused else ""
    for count, when in ((logins.locked_out, during), (logins.locked_out_before, " before the fault")):
        if count:
            yield f"{'1 person' if count == 1 else f'{count:,} people'} never got in{when}"


# Data


def data_cell(data: DataImpact) -> Cell:
    """Word how many acknowledged writes (or events) are gone, and what else is wrong with the data."""
    counts = {"lost": data.lost, "refused but stored": data.phantom, "stored twice": data.duplicate}
    damage = ", ".join(f"{count:,.0f} {what}" for what, count in counts.items() if count)
    if not (data.promise or damage):
        return Cell(NOT_MEASURED, NOTHING, data.verdict, remarks=data.wrong, is_measured=False)
    with_wait = " with WAIT" if data.only_confirmed else ""
    promised = allowed_loss(data.promise) + with_wait if data.promise else NOTHING
    numbers: Numbers = {"lost": data.lost, "phantom": data.phantom, "duplicate": data.duplicate}
    figure = NOT_MEASURED if data.promise and data.promise.verdict == UNKNOWN else "none"
    cell = Cell(damage, promised, data.verdict, numbers, [*_data_details(data)], figure=figure)
    if data.lost:
        cell = with_loss(cell, data.lost, data.promise, data.only_confirmed)
    if data.phantom or data.duplicate:
        cell = cell.with_remarks(f"data lost: {damage}")
    if not damage:
        cell = _without_damage(cell, data)
    if data.not_looked_for and cell.is_measured:
        cell = _with_unchecked_writes(cell, data.not_looked_for)
    return cell.with_remarks(*data.wrong)


def allowed_loss(promise: Verdict) -> str:
    """Say what a promise allows to be lost: nothing, or what was written shortly before or after the fault."""
    side = promise.unit.partition(" ")[2] or "of an interruption"
    return f"only within {format_duration(promise.bound)} {side}" if promise.bound else "none"


def with_loss(cell: Cell, lost: float, promise: Verdict | None, only_confirmed: bool = False) -> Cell:
    """Make the number of lost writes the cell's figure. Say what allows them, unless they plainly break a promise."""
    cell = replace(cell, figure=f"{lost:,.0f}")
    if promise and promise.bound:
        return cell.with_remarks(f"{lost:,.0f} lost; allowed: {allowed_loss(promise)}")
    if promise and promise.verdict == FAIL:
        return cell
    why = "allowed, because they did not wait for a replica (WAIT)" if only_confirmed else "no promise covers them"
    return cell.with_remarks(f"{lost:,.0f} lost; {why}")


def _without_damage(cell: Cell, data: DataImpact) -> Cell:
    """Say `none` only if a promise shows that the stores were read and are intact."""
    if data.vanished:
        return replace(cell, measured="most existing data", figure="")
    if not data.promise or data.promise.verdict not in (PASS, NOT_TIMED):
        return replace(cell, measured=NOT_MEASURED, figure="", is_measured=False)
    if data.only_confirmed and "plain" not in data.kinds:
        return replace(cell, measured="none with WAIT").with_remarks("only writes that wait for a replica were tried")
    return replace(cell, measured="none")


def _with_unchecked_writes(cell: Cell, by_path: dict[str, int]) -> Cell:
    """Count the writes that were not looked for beside the cell's figure, which says nothing about them."""
    count = sum(by_path.values())
    beside = f"; {count:,} not checked"
    figure, figures = cell.figure and cell.figure + beside, cell.figures | {"not_looked_for": count}
    cell = replace(cell, measured=cell.measured + beside, figure=figure, figures=figures)
    return cell.with_remarks(f"we could not check whether the writes of {join_names(sorted(by_path))} survived")


def _data_details(data: DataImpact) -> Iterator[str]:
    if data.kinds:
        yield from (f"{name}: {_lost_share(data.kinds.get(kind))}" for kind, name in _KINDS_OF_WRITES.items())
    if data.ways.keys() - {THROUGH_SERVICE}:
        yield from (f"{count:,} {_WAYS.get(way, way)}" for way, count in data.ways.items())


def _lost_share(tally: WriteTally | None) -> str:
    if tally is None or tally.lost is None:
        return "not read" if tally else "not tested"
    waited = "" if tally.waited_ms is None else f", which waited for up to {tally.waited_ms / 1000:.1f} s"
    return f"{tally.lost:,} of {tally.acknowledged:,}{waited}"


# The user's applications


@dataclass(frozen=True, slots=True)
class ApplicationRow:
    """The row of one of the user's own applications: its time without service, and its lost writes."""

    name: str
    service: Cell
    data: Cell

    @property
    def title(self) -> str:
        """The heading of the row."""
        return f"your application: {self.name}"

    @property
    def verdict(self) -> str:
        """The worse verdict of its two cells."""
        return worst_judgement(self.service.verdict, self.data.verdict)


def application_row(application: ApplicationImpact, rate: str) -> ApplicationRow:
    """Word an application's row. `rate` is the requests a second that it got, or empty."""
    aftermath = [*application.after.worse, *([BACK_ONLY_AFTER_UNDO] if application.after.needed_undo else [])]
    details, remarks = [f"at {rate} requests a second"] if rate else [], [f"it {how}" for how in aftermath]
    if bound := application.time.bound:
        details += _older_figure(application.time)
        remarks += filter(None, [_why_judged_otherwise(application.time, bound, "requests")])
    service = replace(_application_service(application), details=details, remarks=remarks)
    return ApplicationRow(
        store_of(application.path).removeprefix(USER_PATH_PREFIX), service, _application_data(application)
    )


def _application_service(application: ApplicationImpact) -> Cell:
    if not (promise := application.service):
        return Cell(NOT_MEASURED, NOTHING, application.service_verdict, is_measured=False)
    after = AFTER.get(promise.checker, "")
    ms = application.time.limited_ms if promise.worst is not None and application.time.by_round else promise.worst
    is_measured = ms is not None or promise.verdict == FAIL
    if ms is None:
        measured = figure = "not back" if is_measured else NOT_MEASURED
    else:
        measured = (
            f"down for {format_duration(ms)}{after}" if ms or promise.checker == AFTER_HEAL_CHECKER else "stayed up"
        )
        figure = _time_figure(ms)
    limit, numbers = format_duration(promise.bound) + after, {"worst": ms, "promised": promise.bound}
    cell = Cell(measured, limit, application.service_verdict, numbers, figure=figure, limit=limit)
    return replace(cell, is_measured=is_measured, is_unlimited=promise.bound is None)


def _application_data(application: ApplicationImpact) -> Cell:
    promise, lost, written = application.loss, application.writes.lost, application.writes.acknowledged
    verdict, promised = (promise.verdict, allowed_loss(promise)) if promise else (NOT_RUN, NOTHING)
    if not lost and verdict != PASS:
        return Cell(NOT_MEASURED, promised, verdict, {"lost": lost}, is_measured=False)
    cell = Cell(f"{lost:,} of {written:,} lost", promised, verdict, {"lost": lost}, figure="none")
    return with_loss(cell, lost, promise) if lost else cell
