"""Answers three questions about a fault, each next to its promise: writes, logins and data."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass, field, replace
from statistics import median
from typing import Any

from chaosblink.history import LOCUST, OWN_PATH, kind_of, store_of
from chaosblink.judgement.checkers import checker
from chaosblink.judgement.checkers._readiness import vanished
from chaosblink.judgement.checkers.coverage import LOGIN
from chaosblink.judgement.checkers.durability import AS_CLIENTS, DIRECTLY, way_of
from chaosblink.judgement.checkers.facts import seconds as seconds
from chaosblink.judgement.checkers.unaided import ONLY_AFTER_UNDO
from chaosblink.report._overview import stated_load
from chaosblink.report.canvas import is_number
from chaosblink.report.downtime import (
    AFTER_HEAL,
    EACH,
    Judged,
    _about_application,
    _about_rounds,
    _of_servers,
    about_writes,
    downtimes,
)
from chaosblink.report.downtime import STALL_MS as STALL_MS
from chaosblink.report.figures import RoundFigures
from chaosblink.report.offered import _before_faults
from chaosblink.report.served import SLOW
from chaosblink.report.verdict_view import FAIL, NOT_RUN, NOT_TIMED, ORDER, PASS, UNKNOWN, counted, word_of

Measured = Sequence[RoundFigures]
Numbers = dict[str, float | None]

AFTER = {EACH: " at a time", AFTER_HEAL: " after the fault's end", "storm_logins": " after a wave"}
"""The words after a time that is not the whole time without service, by checker."""
STEADY = ("steady", "bystanders")
"""Checkers that count failures where users should notice nothing."""
LOGINS = ("logins", "storm_logins")
NORMAL = "normal_service"
KINDS_OF_WRITES = {"plain": "plain writes", "confirmed": "with WAIT"}
NOT_MEASURED, NOTHING, NO_FAILURE = "not measured", "nothing", "no write fails"
_NO_LIMIT, _NO_NEW_FAILURE, _VANISHED = "no limit", "no new login fails", "most existing data"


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


@dataclass(frozen=True, slots=True)
class Application:
    """What one of the user's own applications went through: its time without service, and its lost writes."""

    name: str
    service: Answer
    data: Answer

    @property
    def title(self) -> str:
        """The heading of its row."""
        return f"your application: {self.name}"

    @property
    def verdict(self) -> str:
        """The worse verdict of its two answers."""
        return min(self.service.verdict, self.data.verdict, key=ORDER.index)


def applications(judged: Sequence[Judged], rounds: Measured) -> list[Application]:
    """Return the answers for each of the user's paths, and for the locustfile."""
    found = []
    readable = [one.recorded for one in rounds if isinstance(one.recorded.settings.get("paths"), dict)]
    for path in dict.fromkeys(path for recorded in readable for path in recorded.paths() if path.startswith(OWN_PATH)):
        store = store_of(path)
        answer = _time_away([pair for pair in judged if path in pair[1].arguments.get("paths", [])])
        worse = sorted({f"it {how}" for each, how in _worse(judged, rounds) if each == path})
        answer = _but(answer, worse, _verdict_of(judged, NORMAL))
        if any(path in one.served.aided for one in rounds):
            answer = _but(answer, [f"it {ONLY_AFTER_UNDO}"], FAIL)
        if rate := stated_load.rate(path, [one.recorded for one in rounds]):
            answer = replace(answer, details=[f"at {rate} requests a second"])
        about_loss = [pair for pair in judged if pair[1].arguments.get("stores") == store]
        found.append(Application(store.removeprefix(OWN_PATH), answer, _lost_by(store, about_loss, rounds)))
    return found


def _time_away(about: Sequence[Judged]) -> Answer:
    if not about:
        return Answer(NOT_MEASURED, NOTHING, NOT_RUN)
    verdict, promise = min(about, key=_importance)
    ms, after = _figure(verdict, "max"), AFTER.get(promise.checker, "")
    if ms is None:
        said = "not back" if word_of(verdict) == FAIL else NOT_MEASURED
    else:
        said = f"down for {seconds(ms)}{after}" if ms or promise.checker == AFTER_HEAL else "stayed up"
    bound = verdict.get("bound")
    answer = Answer(said, seconds(bound) + after, word_of(verdict), {"worst": ms, "promised": bound})
    return replace(answer, figure=said if ms is None else _time(ms), limit=answer.promised)


def _time(ms: float | None, ended: bool = True) -> str:
    return NOT_MEASURED if ms is None else f"{'' if ended else 'over '}{seconds(ms)}" if ms else "none"


def _with_limit(answer: Answer, what: str, checked_by: str) -> Answer:
    """Add the limit of a cell's time. One that bounds only a part of that time becomes a remark."""
    limit, judged = answer.figures.get("promised"), answer.figures.get("judged")
    if limit and checked_by in AFTER and judged is not None:
        return _but(answer, [f"{what} down{AFTER[checked_by]}: {seconds(judged)} (limit {seconds(limit)})"], NOT_RUN)
    if limit or answer.figure in ("none", NOT_MEASURED):
        return replace(answer, limit=seconds(limit) if limit else "")
    if answer.promised in (NO_FAILURE, _NO_NEW_FAILURE):
        return replace(answer, limit="0 s" if answer.verdict in (FAIL, NOT_TIMED) else "")
    return replace(answer, limit=_NO_LIMIT)


def _lost_by(store: str, about: Sequence[Judged], rounds: Measured) -> Answer:
    verdict = min(about, key=_importance)[0] if about else {"verdict": NOT_RUN}
    mine = [each for one in rounds for each in one.stores if each.store == store]
    lost, written = sum(each.lost or 0 for each in mine), sum(each.acknowledged for each in mine)
    said = f"{lost:,} of {written:,} lost" if lost or word_of(verdict) == PASS else NOT_MEASURED
    answer = Answer(said, _allowed(verdict) if about else NOTHING, word_of(verdict), {"lost": lost})
    return _with_loss(answer, verdict)


def _with_loss(answer: Answer, verdict: dict[str, Any], with_wait: bool = False) -> Answer:
    """Make the number of lost writes the cell's figure, and say which losses are allowed."""
    if not (lost := answer.figures["lost"]):
        return answer if answer.measured in (NOT_MEASURED, _VANISHED) else replace(answer, figure="none")
    allowed = _allowed(verdict) if verdict.get("bound") else "writes without WAIT" if with_wait else ""
    said = f"{lost:,.0f} lost; {f'allowed: {allowed}' if allowed else 'no promise covers them'}"
    return replace(
        answer, figure=f"{lost:,.0f}", remarks=[said] if verdict.get("bound") or answer.verdict != FAIL else []
    )


def writes(judged: Sequence[Judged], rounds: Measured = ()) -> Answer:
    """Return the whole time without writes in the worst round, and what else went wrong with writes."""
    own = [replace(one, paths=[each for each in one.paths if not each.path.startswith(OWN_PATH)]) for one in rounds]
    answer = _writes(_of_servers(judged), own) if _has_a_store(rounds) else _writes(judged, rounds)
    worse = {how for path, how in _worse(judged, rounds) if _is_writer(path)}
    answer = _but(answer, [f"writes {how}" for how in sorted(worse)], _verdict_of(judged, NORMAL))
    if aided := [path for one in rounds for path in one.served.aided if _is_writer(path)]:
        probed = any(path.path in aided for one in rounds for path in one.paths)
        answer = _but(answer, [f"{'service' if probed else 'a client library'} {ONLY_AFTER_UNDO}"], FAIL)
    elif answer.figures.get("worst") and any(one.served.needs_victims for one in rounds):
        answer = _but(answer, ["writes need the servers that were hit"], NOT_RUN)
    for verdict, _ in [] if aided else _amiss(judged, "applications", "each_stock_outage")[:1]:
        ms = _figure(verdict, "max")
        told = f"a client library needed {seconds(ms)}" if ms else "a client library did not recover"
        answer = _but(answer, [told], word_of(verdict))
    ms, path = max(_unlimited_libraries(judged, rounds), default=(0, ""))
    if ms >= (answer.figures["worst"] or 0) + STALL_MS:
        answer = _but(answer, [f"the client library {kind_of(path)} was down for {seconds(ms)} ({_NO_LIMIT})"], NOT_RUN)
    return answer


def _unlimited_libraries(judged: Sequence[Judged], rounds: Measured) -> Iterator[tuple[float, str]]:
    """Yield the outage and the path of each stock client whose time no promise limits."""
    about = [each for _, each in judged if each.checker in ("applications", "each_stock_outage")]
    for one in rounds:
        limited = {
            store for each in about for store in one.recorded.stores(each.arguments.get("stores", "under-fault"))
        }
        yield from ((ms, path) for path, ms in one.libraries.items() if store_of(path) not in limited)


def _worse(judged: Sequence[Judged], rounds: Measured) -> list[tuple[str, str]]:
    """Return each client that did not return to normal service, and how.

    Runs without that promise ended soon after the outage, so that failures near their end are part of it.
    """
    broken = _verdict_of(judged, NORMAL) == FAIL
    return [(path, how) for one in rounds for path, how in one.served.worse.items() if broken or how == SLOW]


def _is_writer(path: str) -> bool:
    return path not in (LOGIN, LOCUST) and not path.endswith("/read") and not path.startswith(OWN_PATH)


def _has_a_store(rounds: Measured) -> bool:
    """Return whether we wrote to a store ourselves. Its figures then stand apart from those of the application."""
    return any(not each.store.startswith(OWN_PATH) for one in rounds for each in one.stores)


def _but(answer: Answer, wrong: list[str], verdict: str) -> Answer:
    """Add what is wrong to an answer whose figure alone would look harmless."""
    if not wrong:
        return answer
    worst = min(answer.verdict, verdict, key=ORDER.index)
    return replace(answer, remarks=[*answer.remarks, *wrong], verdict=worst)


def _amiss(judged: Sequence[Judged], *checkers: str) -> list[Judged]:
    """Return the promises of these checkers that were broken or late, the worst first."""
    mine = [pair for pair in judged if pair[1].checker in checkers and (word_of(pair[0]) == FAIL or _late(pair[0]))]
    return sorted(mine, key=_importance)


def _late(verdict: dict[str, Any]) -> bool:
    """Return whether a time that was not timed is beyond its bound; with late clients, a good one is not timed too."""
    return word_of(verdict) == NOT_TIMED and (_figure(verdict, "max") or 0) > (verdict.get("bound") or 0)


def _verdict_of(judged: Sequence[Judged], name: str) -> str:
    words = [word_of(verdict) for verdict, promise in judged if promise.checker == name]
    return min(words, key=ORDER.index, default=NOT_RUN)


def _writes(judged: Sequence[Judged], rounds: Measured) -> Answer:
    first, *others = downtimes(judged, rounds)
    steady = [pair for pair in judged if pair[1].checker in STEADY and about_writes(pair[1])]
    steady = sorted((pair for pair in steady if word_of(pair[0]) != NOT_RUN), key=_importance)
    worst = first.worst
    times = [each.ms for each in first.rounds]
    numbers: Numbers = {"median": median(times) if times else None, "worst": worst.ms if worst else None}
    details = _about_rounds(first)
    elsewhere = [each.worst for each in others if each.worst and not each.worst.outage.path.startswith(OWN_PATH)]
    longer = max((each.ms for each in elsewhere), default=0)
    if longer > (numbers["worst"] or 0):
        details.append(f"another store: {seconds(longer)}")
    words = [first.verdict, *(word_of(verdict) for verdict, _ in steady)]
    promised, remarks = NOTHING, []
    if first.checker:
        promised = seconds(first.bound) + AFTER.get(first.checker, "") if first.bound else NO_FAILURE
        numbers |= {"promised": first.bound, "judged": first.judged_ms}
    elif steady:
        only_others = any(times) and all(word_of(verdict) == PASS for verdict, _ in steady)
        promised = "other stores keep writing" if only_others else NO_FAILURE
    if steady:
        numbers["failed"] = failed = _figure(steady[0][0], "max")
        failed = sum(filter(None, (steady[0][0].get("measured") or {}).get("rounds") or [failed]))
        where = " to other stores" if first.checker or steady[0][1].checker == "bystanders" else ""
        remarks = [f"{counted(failed, 'write')}{where} failed"] if failed else []
    is_known = worst and (worst.ms or (worst.complete and first.verdict != UNKNOWN))
    figure = _time(worst.ms, worst.complete) if worst and is_known else NOT_MEASURED
    if worst and worst.outage.served_ms and first.checker != EACH:
        remarks.append(f"writes worked for {seconds(worst.outage.served_ms)} of that time")
    said = f"up to {figure}" if worst and worst.ms and worst.complete and len(times) > 1 else figure
    answer = Answer(said, promised, min(words, key=ORDER.index), numbers, details, remarks, figure)
    return _with_limit(answer, "writes", first.checker)


def logins(judged: Sequence[Judged], rounds: Measured) -> Answer:
    """Return how many logins failed in all rounds and for how long."""
    answer = _logins(judged, rounds)
    worse = {how for path, how in _worse(judged, rounds) if path in (LOGIN, LOCUST)}
    answer = _but(answer, [f"logins {how}" for how in sorted(worse)], _verdict_of(judged, NORMAL))
    if any(path in (LOGIN, LOCUST) for one in rounds for path in one.served.aided):
        answer = _but(answer, [f"logins {ONLY_AFTER_UNDO}"], FAIL)
    word = _verdict_of(judged, "people")
    when = " while logins were down" if word == PASS else ""
    down_ms = max((one.locked_out.down_ms for one in rounds), default=0)
    if when and down_ms > (answer.figures.get("down") or 0) + 100:  # a row rounds to 0.1 s
        when += f" ({seconds(down_ms)} with all failed logins and background requests)"
    counts = {
        when: sum(one.people["gave up"] + one.people["crowded"] for one in rounds),
        " before the fault": _before_faults([one.locked_out for one in rounds]),
    }
    said = [f"{'1 person' if n == 1 else f'{n:,} people'} never got in{time}" for time, n in counts.items() if n]
    return _but(answer, said, FAIL if word == FAIL else NOT_RUN)


def _logins(judged: Sequence[Judged], rounds: Measured) -> Answer:
    about = [pair for pair in judged if pair[1].checker in LOGINS or LOGIN in pair[1].arguments.get("paths", [])]
    answer, checked_by = _failed_logins(rounds), ""
    numbers = answer.figures | _waits(rounds, in_a_row=any(each.checker in (EACH, "storm_logins") for _, each in about))
    whole = numbers.pop("whole", None)
    if about:
        verdict, promise = min(about, key=_importance)
        answer, checked_by = replace(answer, verdict=word_of(verdict)), promise.checker
        if checked_by == "logins":
            if answer.verdict == PASS:
                numbers["down"] = 0
                when = "" if _figure(verdict, "max") else " in flight, as the fault hit"
                answer = replace(answer, remarks=[each + when for each in answer.remarks])
            early = (
                [f"{count:,} of the failed logins began before the fault"] if (count := numbers["under_way"]) else []
            )
            answer = replace(answer, promised=_NO_NEW_FAILURE, details=early)
        else:
            worst, bound, after = _figure(verdict, "max"), verdict.get("bound"), AFTER.get(checked_by, "")
            if checked_by == EACH and worst and about_writes(promise):  # its figure may be that of the writes
                own = (each.longest_downtime_ms for one in rounds for each in one.served.login_outages)
                worst = min(worst, max(own, default=worst))
            numbers |= {"worst": worst, "promised": bound, "judged": worst if after else whole}
            answer = replace(answer, promised=seconds(bound) + after if bound else _NO_NEW_FAILURE)
    figure = _time(numbers.get("down"), not numbers.get("never_back"))
    return _with_logins_limit(replace(answer, figures=numbers, figure=figure), checked_by)


def _with_logins_limit(answer: Answer, checked_by: str) -> Answer:
    """Add the limit. If it was held against a longer time than the cell shows, a remark names that time."""
    down, judged, limit = (answer.figures.get(name) or 0 for name in ("down", "judged", "promised"))
    if limit and 0 < down < judged and (checked_by == AFTER_HEAL or (checked_by not in AFTER and judged > limit)):
        took = seconds(judged) + AFTER.get(checked_by, "")
        return _but(answer, [f"logins needed {took} to recover for good (limit {seconds(limit)})"], NOT_RUN)
    return _with_limit(answer, "logins", checked_by)


def _waits(rounds: Measured, in_a_row: bool) -> Numbers:
    """Return how long logins were down in the worst round, in how many rounds for good, and the slowest login."""
    outages = [each for one in rounds for each in one.served.login_outages if each.operations]
    if not outages:
        return {}
    return {
        "down": max(each.downtime_ms if in_a_row else each.down_ms for each in outages),
        "whole": max(each.downtime_ms if in_a_row else each.whole_at_least_ms for each in outages),
        "never_back": sum(any(each.down_at_end for each in one.served.login_outages) for one in rounds),
        "slowest": max(one.served.slowest_login_ms or 0 for one in rounds),
    }


def _failed_logins(rounds: Measured) -> Answer:
    """Count the bad logins, and Locust's bad requests. `measured` has those with the higher share."""
    probed, loads = (
        [one.logins for one in rounds if one.logins],
        [one.served.locust for one in rounds if one.served.locust],
    )
    tried, sent = (sum(one.attempted for one in each) for each in (probed, loads))
    failed, bad = (sum(len(one.failed) + len(one.in_flight) for one in each) for each in (probed, loads))
    numbers: Numbers = {"tried": tried, "failed": failed, "under_way": sum(len(one.in_flight) for one in probed)}
    numbers |= {"locust_tried": sent, "locust_failed": bad} if sent else {}
    said = f"{failed:,} of {tried:,}" if failed else "none" if tried else NOT_MEASURED
    told = [f"{said} logins"] if failed else []
    told += [f"{bad:,} of {sent:,} background requests"] if bad else []
    if bad and bad / sent > failed / (tried or 1):
        said = f"{bad:,} of {sent:,} Locust requests"
    return Answer(said, NOTHING, NOT_RUN, numbers, remarks=[f"{' and '.join(told)} failed"] if told else [])


def data(judged: Sequence[Judged], rounds: Measured) -> Answer:
    """Return how many acknowledged writes (or events) are gone over all rounds, also those that no promise covers."""
    if _has_a_store(rounds):  # an application that cannot be read casts no doubt on the store, but its losses count
        judged = [pair for pair in judged if word_of(pair[0]) != UNKNOWN or not _about_application(pair[1])]
    broken = sorted((pair for pair in judged if word_of(pair[0]) == FAIL), key=_importance)
    wrong = dict.fromkeys(checker(promise.checker).wrong_data for _, promise in broken)
    return _but(_data(judged, rounds), list(filter(None, wrong)), FAIL)


def _data(judged: Sequence[Judged], rounds: Measured) -> Answer:
    about = [pair for pair in judged if checker(pair[1].checker).is_about_loss]
    stores = [asdict(store) for one in rounds for store in one.stores]
    numbers: Numbers = {word: sum(store[word] or 0 for store in stores) for word in ("lost", "phantom", "duplicate")}
    if not about and not any(numbers.values()):
        return Answer(NOT_MEASURED, NOTHING, NOT_RUN)
    verdict, promise = min(about, key=_importance) if about else ({"verdict": NOT_RUN}, None)
    if promise and checker(promise.checker).counts_losses:
        numbers["lost"] = _figure(verdict, "max")
    named = zip(("lost", "refused but stored", "stored twice"), numbers.values(), strict=True)
    said = ", ".join(f"{count:,.0f} {what}" for what, count in named if count)
    if not said and any(vanished(one.recorded, beyond_turnover=True) for one in rounds):
        said = _VANISHED
    kinds = {kind for one in rounds for kind in one.kinds_of_writes}
    with_wait = " with WAIT" if any(one.only_confirmed for one in rounds) else ""
    nothing = "none" if "plain" in kinds else f"none{with_wait}"
    answer = Answer(
        said or (NOT_MEASURED if word_of(verdict) in (UNKNOWN, FAIL, NOT_RUN) else nothing),
        _allowed(verdict) + with_wait if about else NOTHING,
        word_of(verdict),
        numbers,
        [f"{name}: {_losses(rounds, kind)}" for kind, name in KINDS_OF_WRITES.items() if kinds] + _by_way(rounds),
    )
    hides = numbers["phantom"] or numbers["duplicate"] or answer.measured == nothing != "none"
    return _but(
        _with_loss(answer, verdict, bool(with_wait)), [f"data lost: {answer.measured}"] if hides else [], NOT_RUN
    )


def _by_way(rounds: Measured) -> list[str]:
    """Return the lost writes by the way that they took, unless all took the usual one."""
    ways = Counter[str]()
    for each in (store for one in rounds for store in one.stores):
        ways.update({way_of(each.store): (each.lost or 0) - each.lost_directly, DIRECTLY: each.lost_directly})
    words = {AS_CLIENTS: "through the service", DIRECTLY: "sent straight to a server"}
    return (
        [f"{count:,} {words.get(way, way)}" for way, count in (+ways).items()] if (+ways).keys() - {AS_CLIENTS} else []
    )


def _losses(rounds: Measured, kind: str) -> str:
    tallies = [one.kinds_of_writes[kind] for one in rounds if kind in one.kinds_of_writes]
    read = [tally for tally in tallies if tally.lost is not None]
    if not read:
        return "not read" if tallies else "not tested"
    waits = [tally.waited_ms for tally in tallies if tally.waited_ms is not None]
    waited = f", which waited for up to {max(waits) / 1000:.1f} s" if waits else ""
    return f"{sum(tally.lost or 0 for tally in read):,} of {sum(tally.acknowledged for tally in read):,}{waited}"


def _allowed(verdict: dict[str, Any]) -> str:
    """Return what may be lost: nothing, or what was written shortly before or after the fault."""
    bound, side = verdict.get("bound"), str(verdict.get("unit")).partition(" ")[2]
    return f"only within {seconds(bound)} {side or 'of an interruption'}" if bound else "none"


def _importance(judged: Judged) -> tuple[int, bool, float]:
    """Order verdicts: the worst first, a time before a count, the longest time first."""
    verdict, promise = judged
    return ORDER.index(word_of(verdict)), promise.checker in STEADY, -(_figure(verdict, "max") or 0)


def _figure(verdict: dict[str, Any], name: str) -> float | None:
    value = (verdict.get("measured") or {}).get(name)
    return value if is_number(value) else None
