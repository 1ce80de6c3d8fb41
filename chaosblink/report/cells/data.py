"""Words the cell "Data lost" in the table of faults, from the counts of all rounds in a `DataImpact`.

A promise is an assertion about the experiment. Its `bound`, if any, is the time around the fault in which writes may be
lost. Some stores take two kinds of writes: `confirmed` ones wait for a replica (WAIT), and `plain` ones do not.

A `Cell` says what was `measured` in full, as in `3 lost, 1 stored twice`. The table shows the shorter `figure` (`3`),
unless that is empty. `remarks` stand below the row, and `details` are folded away.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from chaosblink.judgement.checkers.facts import format_duration, join_names
from chaosblink.judgement.checkers.server_copies import BY_DIRECT_WRITER, THROUGH_SERVICE, WriteTally
from chaosblink.judgement.impact.stored_data import DataImpact
from chaosblink.recording.verdicts import FAIL, NOT_TIMED, PASS, UNKNOWN, Verdict
from chaosblink.report.cells import NOT_MEASURED, NOTHING_PROMISED, Cell

_KINDS_OF_WRITES = {"plain": "plain writes", "confirmed": "with WAIT"}
_ROUTE_WORDS = {THROUGH_SERVICE: "through the service", BY_DIRECT_WRITER: "sent straight to a server"}


def data_cell(data: DataImpact) -> Cell:
    """Word how many acknowledged writes (or events) are gone, and what else is wrong with the data."""
    counts = {"lost": data.lost, "refused but stored": data.phantom, "stored twice": data.duplicate}
    damage = ", ".join(f"{count:,.0f} {what}" for what, count in counts.items() if count)
    if not (data.promise or damage):
        return Cell(NOT_MEASURED, NOTHING_PROMISED, data.verdict, remarks=data.wrong, is_measured=False)
    promised = NOTHING_PROMISED
    if data.promise:
        promised = describe_allowed_loss(data.promise) + (" with WAIT" if data.only_confirmed else "")
    cell = Cell(
        measured=damage,
        promised=promised,
        verdict=data.verdict,
        figures={"lost": data.lost, "phantom": data.phantom, "duplicate": data.duplicate},
        details=[*_data_details(data)],
        figure=NOT_MEASURED if data.promise and data.promise.verdict == UNKNOWN else "none",
    )
    if data.lost:
        cell = with_lost_writes(cell, data.lost, data.promise, data.only_confirmed)
    if data.phantom or data.duplicate:
        cell = cell.with_remarks(f"data lost: {damage}")
    if not damage:
        cell = _without_damage(cell, data)
    if data.not_looked_for and cell.is_measured:
        cell = _with_unchecked_writes(cell, data.not_looked_for)
    return cell.with_remarks(*data.wrong)  # what else is wrong with the data, in words


def describe_allowed_loss(promise: Verdict) -> str:
    """Say what a promise allows to be lost: nothing, or what was written shortly before or after the fault."""
    side = promise.unit.partition(" ")[2] or "of an interruption"  # from a unit such as `ms before the fault`
    return f"only within {format_duration(promise.bound)} {side}" if promise.bound else "none"


def with_lost_writes(cell: Cell, lost: float, promise: Verdict | None, only_confirmed: bool = False) -> Cell:
    """Make the number of lost writes the cell's figure. Say what allows them, unless they plainly break a promise."""
    cell = replace(cell, figure=f"{lost:,.0f}")
    if promise and promise.bound:
        return cell.with_remarks(f"{lost:,.0f} lost; allowed: {describe_allowed_loss(promise)}")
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


def _with_unchecked_writes(cell: Cell, counts_by_client: dict[str, int]) -> Cell:
    """Count the writes that were not looked for beside the cell's figure, which says nothing about them."""
    count = sum(counts_by_client.values())
    suffix = f"; {count:,} not checked"
    cell = replace(
        cell,
        measured=cell.measured + suffix,
        figure=cell.figure + suffix if cell.figure else "",
        figures=cell.figures | {"not_looked_for": count},
    )
    return cell.with_remarks(
        f"we could not check whether the writes of {join_names(sorted(counts_by_client))} survived"
    )


def _data_details(data: DataImpact) -> Iterator[str]:
    """Break the losses down by kind of write, and by the route that the writes took if any bypassed the service."""
    if data.kinds:
        yield from (f"{name}: {_lost_share(data.kinds.get(kind))}" for kind, name in _KINDS_OF_WRITES.items())
    if data.ways.keys() - {THROUGH_SERVICE}:
        yield from (f"{count:,} {_ROUTE_WORDS.get(way, way)}" for way, count in data.ways.items())


def _lost_share(tally: WriteTally | None) -> str:
    """Return `3 of 400` for the writes of one kind."""
    if tally is None:
        return "not tested"
    if tally.lost is None:
        return "not read"
    waited = "" if tally.waited_ms is None else f", which waited for up to {tally.waited_ms / 1000:.1f} s"
    return f"{tally.lost:,} of {tally.acknowledged:,}{waited}"
