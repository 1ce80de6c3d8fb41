"""Words the lost data."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from chaosblink.judgement.checkers.durability import AS_CLIENTS, DIRECTLY, Tally
from chaosblink.judgement.checkers.facts import names, seconds
from chaosblink.judgement.impact.data import Data
from chaosblink.judgement.impact.rulings import FAIL, NOT_TIMED, PASS, UNKNOWN, Ruling
from chaosblink.report.cells.answer import NOT_MEASURED, NOTHING, Answer, Numbers, but, unmeasured

KINDS_OF_WRITES = {"plain": "plain writes", "confirmed": "with WAIT"}
_WAYS = {AS_CLIENTS: "through the service", DIRECTLY: "sent straight to a server"}


def data_cell(data: Data) -> Answer:
    """Return how many acknowledged writes (or events) are gone, and what else is wrong with the data."""
    counts = {"lost": data.lost, "refused but stored": data.phantom, "stored twice": data.duplicate}
    counted = ", ".join(f"{count:,.0f} {what}" for what, count in counts.items() if count)
    if not (data.promise or counted):
        return but(unmeasured(data.verdict), *data.wrong)
    with_wait = " with WAIT" if data.only_confirmed else ""
    terms = allowed(data.promise) + with_wait if data.promise else NOTHING
    numbers: Numbers = {"lost": data.lost, "phantom": data.phantom, "duplicate": data.duplicate}
    answer = Answer(counted, terms, data.verdict, numbers, [*_details(data)], figure="none")
    if data.promise and data.promise.verdict == UNKNOWN:
        answer = replace(answer, figure=NOT_MEASURED)
    if data.lost:
        answer = with_loss(answer, data.lost, data.promise, data.only_confirmed)
    if data.phantom or data.duplicate:
        answer = but(answer, f"data lost: {counted}")
    return but(_with_others(answer if counted else _without_count(answer, data), data.not_looked_for), *data.wrong)


def _with_others(answer: Answer, others: dict[str, int]) -> Answer:
    """Count the writes that were not looked for beside the cell's figure, which says nothing about them."""
    if not others or not answer.is_measured:
        return answer
    count = sum(others.values())
    beside = f"; {count:,} not looked for"
    figure, figures = answer.figure and answer.figure + beside, answer.figures | {"not_looked_for": count}
    answer = replace(answer, measured=answer.measured + beside, figure=figure, figures=figures)
    return but(answer, f"the writes of {names(sorted(others))} were not looked for")


def _without_count(answer: Answer, data: Data) -> Answer:
    if data.vanished:
        return replace(answer, measured="most existing data", figure="")
    if not data.promise or data.promise.verdict not in (PASS, NOT_TIMED):
        return replace(answer, measured=NOT_MEASURED, figure="", is_measured=False)
    if data.only_confirmed and "plain" not in data.kinds:
        return but(replace(answer, measured="none with WAIT"), "data lost: none with WAIT")
    return replace(answer, measured="none")


def with_loss(answer: Answer, lost: float, promise: Ruling | None, only_confirmed: bool = False) -> Answer:
    """Make the number of lost writes the cell's figure. Say what allows them, unless they plainly break a promise."""
    answer = replace(answer, figure=f"{lost:,.0f}")
    if promise and promise.bound:
        return but(answer, f"{lost:,.0f} lost; allowed: {allowed(promise)}")
    if promise and promise.verdict == FAIL:
        return answer
    why = "allowed: writes without WAIT" if only_confirmed else "no promise covers them"
    return but(answer, f"{lost:,.0f} lost; {why}")


def allowed(promise: Ruling) -> str:
    """Return what may be lost: nothing, or what was written shortly before or after the fault."""
    side = promise.unit.partition(" ")[2] or "of an interruption"
    return f"only within {seconds(promise.bound)} {side}" if promise.bound else "none"


def _details(data: Data) -> Iterator[str]:
    if data.kinds:
        yield from (f"{name}: {_of_kind(data.kinds.get(kind))}" for kind, name in KINDS_OF_WRITES.items())
    if data.ways.keys() - {AS_CLIENTS}:
        yield from (f"{count:,} {_WAYS.get(way, way)}" for way, count in data.ways.items())


def _of_kind(tally: Tally | None) -> str:
    if tally is None or tally.lost is None:
        return "not read" if tally else "not tested"
    waited = "" if tally.waited_ms is None else f", which waited for up to {tally.waited_ms / 1000:.1f} s"
    return f"{tally.lost:,} of {tally.acknowledged:,}{waited}"
