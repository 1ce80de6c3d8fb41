"""Works out for how long a fault stopped writes, and what else went wrong with them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from chaosblink.history import LOCUST, OWN_PATH, store_of
from chaosblink.judgement.checkers.coverage import LOGIN
from chaosblink.judgement.impact import rulings
from chaosblink.judgement.impact.aftermath import aftermath
from chaosblink.judgement.impact.downtime import Downtime, Time, downtimes
from chaosblink.judgement.impact.measured import Measured, has_a_store
from chaosblink.judgement.impact.rulings import FAIL, NOT_RUN, NOT_TIMED, PASS, UNKNOWN, Judged, Ruling

STALL_MS = 1000
"""A pause of this length between successful writes is reported, although no write failed."""
_ABOUT_LIBRARIES = ("applications", "each_stock_outage")


@dataclass(frozen=True, slots=True, kw_only=True)
class Writes:
    """The writes of our own clients. Those of the user's applications count only if we wrote to no store."""

    verdict: str
    time: Time
    downtime: Downtime[Measured]
    """The rounds behind `time`."""
    other_store_ms: float
    """The longest time under any other promise."""
    steady: Ruling | None
    """The worst of the promises that no write fails."""
    failed: float
    """How many writes failed under that promise, in all rounds."""
    worse: list[str]
    """How writers were served worse than before the fault."""
    prober_needed_undo: bool
    library_needed_undo: bool
    needs_victims: bool
    """Whether the fault hit most of the store's servers, so that writes had to wait for one of them."""
    late_library: Ruling | None
    """The worst promise about client libraries, if one of them was late."""
    unlimited_library: tuple[float, str] | None
    """The ms and the path of a client library that was down for clearly longer, and that no promise limits."""


def writes_of(judged: Sequence[Judged], rounds: Sequence[Measured]) -> Writes:
    """Return the whole time without writes in the worst round, and what that figure alone would hide."""
    own, timed = _without_applications(judged, rounds)
    first, *others = downtimes(own, timed)
    steady = rulings.worst_of(
        each
        for each in map(rulings.ruling, own)
        if each.checker in rulings.STEADY and rulings.covers_a_writer(each.paths) and each.verdict != NOT_RUN
    )
    time, after = _time(first, steady), aftermath(judged, rounds, _is_writer)
    probed = {path.path for one in rounds for path in one.paths}
    late_libraries = filter(_is_late_library, map(rulings.ruling, judged))
    late_library = None if after.needed_undo else rulings.worst_of(late_libraries)
    library = max(_unlimited_libraries(judged, rounds), default=(0, ""))
    elsewhere = [each.worst for each in others if each.worst and not each.worst.outage.path.startswith(OWN_PATH)]
    return Writes(
        verdict=rulings.worst_word(time.verdict, after.verdict, late_library.verdict if late_library else NOT_RUN),
        time=time,
        downtime=first,
        other_store_ms=max((each.ms for each in elsewhere), default=0),
        steady=steady,
        failed=sum(filter(None, steady.rounds or [steady.worst])) if steady else 0,
        worse=after.worse,
        prober_needed_undo=bool(after.needed_undo & probed),
        library_needed_undo=bool(after.needed_undo - probed),
        needs_victims=bool(time.ms) and any(one.served.needs_victims for one in rounds),
        late_library=late_library,
        unlimited_library=library if library[0] >= (time.ms or 0) + STALL_MS else None,
    )


def _without_applications(
    judged: Sequence[Judged], rounds: Sequence[Measured]
) -> tuple[Sequence[Judged], Sequence[Measured]]:
    if not has_a_store(rounds):
        return judged, rounds
    ours = [replace(one, paths=[each for each in one.paths if not each.path.startswith(OWN_PATH)]) for one in rounds]
    return rulings.of_servers(judged), ours


def _time(downtime: Downtime[Measured], steady: Ruling | None) -> Time:
    """Return the worst round's time. That no write failed is known only from a complete recording."""
    worst = downtime.worst
    is_known = worst and (worst.ms or (worst.complete and downtime.verdict != UNKNOWN))
    if downtime.checker:
        allows_no_failure = not downtime.bound
    else:  # if writes failed and a steady promise is kept, it is about other stores
        allows_no_failure = bool(steady and (steady.verdict != PASS or not any(each.ms for each in downtime.rounds)))
    return Time(
        ms=worst.ms if worst and is_known else None,
        ended=bool(worst and worst.complete),
        verdict=rulings.worst_word(downtime.verdict, steady.verdict if steady else NOT_RUN),
        checker=downtime.checker,
        bound=downtime.bound,
        judged_ms=downtime.judged_ms,
        allows_no_failure=allows_no_failure,
    )


def _is_writer(path: str) -> bool:
    return path not in (LOGIN, LOCUST) and not path.endswith("/read") and not path.startswith(OWN_PATH)


def _is_late_library(promise: Ruling) -> bool:
    """Tell a late time from a good one that is not timed because our clients were late."""
    is_late = promise.verdict == FAIL or (promise.verdict == NOT_TIMED and (promise.worst or 0) > (promise.bound or 0))
    return promise.checker in _ABOUT_LIBRARIES and is_late


def _unlimited_libraries(judged: Sequence[Judged], rounds: Sequence[Measured]) -> Iterator[tuple[float, str]]:
    about = [each.stores or "under-fault" for each in map(rulings.ruling, judged) if each.checker in _ABOUT_LIBRARIES]
    for one in rounds:
        limited = {store for which in about for store in one.recorded.stores(which)}
        yield from ((ms, path) for path, ms in one.libraries.items() if store_of(path) not in limited)
