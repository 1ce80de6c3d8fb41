"""Matches the entries of `--known` with the promises that a run did not keep."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from datetime import date

from chaosblink.judgement.checkers import of_kind
from chaosblink.judgement.checkers.finding import Kind
from chaosblink.judgement.deciding.ceilings import compare
from chaosblink.judgement.deciding.known import Known
from chaosblink.judgement.impact.rulings import AMISS, FAIL, UNKNOWN, key, word_of
from chaosblink.recording.circumstances import Failure
from chaosblink.report.verdict_view import Row, _follows_promises, amount
from chaosblink.signoff.signature import Waiver


@dataclass(frozen=True, slots=True)
class Matches:
    """What the entries mean for a run. Its promises are named `experiment/promise`."""

    covered: dict[str, Waiver]
    """The failures that do not fail the run."""
    above_ceiling: dict[str, str]
    """How each failure that is listed, but not covered, exceeds its ceiling."""


def match(rows: list[Row], entries: list[Known], checkers: Mapping[str, str]) -> Matches:
    """Match entries that have not expired. `checkers` has the checker of each promise."""
    covered, above_ceiling, uncovered = {}, {}, set()
    for row in (row for row in rows if word_of(row) in AMISS):
        listed = about(row, entries) if may_be_known(row, checkers) else []
        if within_ceiling := [entry for entry in listed if not compare(row, entry.ceiling).excess]:
            covered[key(row)] = _waiver(row, max(within_ceiling, key=lambda entry: entry.until))
        else:
            uncovered.add(key(row))
            if listed and _can_exceed(row):
                above_ceiling[key(row)] = listed[-1].excess(row)
    # A run that is judged by other promises may have two rows of one name. Both must be covered.
    return Matches({name: waiver for name, waiver in covered.items() if name not in uncovered}, above_ceiling)


def about(row: Row, entries: list[Known]) -> list[Known]:
    """Return the entries about a row. If one has a ceiling, those without do not count."""
    word = UNKNOWN if word_of(row) == UNKNOWN else FAIL
    found = [each for each in entries if each.verdict == word and any(one.covers(key(row)) for one in each.waivers)]
    return [each for each in found if each.ceiling is not None] or found


def may_be_known(row: Row, checkers: Mapping[str, str]) -> bool:
    """Return whether an entry may cover a row. None covers a fault that did not happen, or data that was not read."""
    name = checkers.get(row["promise"])
    if word_of(row) == FAIL:
        return name not in of_kind(Kind.PROOF) and not _follows_promises(row)
    return name is not None and name not in of_kind(Kind.PROOF, Kind.LOSS)


def expired(entries: list[Known], day: date) -> Iterator[Failure]:
    """Yield one failure of the run if any entry ended before its day."""
    if ended := [f"{each.until} ({each.reason})" for each in entries if each.until < day]:
        why = f"an entry ended on {', and one on '.join(ended)}; remove it, or give it a later date"
        yield Failure("no-entry-has-expired", "No known failure has expired", why, verdict="fail")


def _waiver(row: Row, entry: Known) -> Waiver:
    compared = compare(row, entry.ceiling)
    ceiling = "" if entry.ceiling is None else amount(compared.limit, compared.unit)
    return replace(entry.waivers[0], promise=key(row), ceiling=ceiling)


def _can_exceed(row: Row) -> bool:
    """Return false for a promise that is merely not timed, and lacks a figure to compare with the ceiling."""
    measured = row["measured"] or {}
    return word_of(row) == FAIL or None not in (measured.get("rounds") or [None]) or bool(measured.get("too_small"))
