"""Reads from a run's folder the facts that decide its outcome."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, replace
from datetime import UTC, date, datetime
from pathlib import Path
from typing import Any

from chaosblink import text_files
from chaosblink.judgement import promises, reruns
from chaosblink.judgement._outcome_rules import Case, RunFailure
from chaosblink.judgement.checkers import of_kind
from chaosblink.judgement.checkers.finding import Kind
from chaosblink.judgement.own_tests import TESTS
from chaosblink.judgement.promises import Promise
from chaosblink.judgement.recorded_run import Run, read_run
from chaosblink.judgement.verdicts import MACHINE_CARRIES, OVERRULED
from chaosblink.report import circumstances
from chaosblink.report.circumstances import ENDS, Circumstances, Failure
from chaosblink.report.known import Known
from chaosblink.report.verdict_view import FAIL, NOT_TIMED, UNKNOWN, Row, _follows_promises, amount, read_rows, word_of
from chaosblink.signoff.signature import Waiver

AMISS = (FAIL, UNKNOWN, NOT_TIMED)


@dataclass(frozen=True, slots=True, kw_only=True)
class Facts:
    """A run's verdicts and circumstances. `known`, `beyond` and `overruled` are those of `Outcome`."""

    verdicts: list[Row]
    missing: list[str]
    """Why the verdicts could not be read."""
    overruled: list[Row]
    other_promises: str | None
    """The source of the promises that replace the run's own."""
    promises: dict[str, Promise]
    checkers: dict[str, str]
    """The checker of each promise."""
    options: dict[str, Any]
    left_out: Collection[str]
    """The experiments that were not run."""
    day: date
    stored: Circumstances
    failures: list[Failure]
    entries: list[Known]
    """The known failures that have not expired."""
    known: dict[str, Waiver]
    beyond: dict[str, str]
    passed_again: set[str]

    def cases(self) -> list[Case]:
        """Return the verdicts as the rules see them."""
        essential = of_kind(Kind.PROOF, Kind.LOSS)
        return [
            Case(
                word_of(row),
                known=key(row) in self.known,
                above_ceiling=key(row) in self.beyond,
                passed_again=key(row) in self.passed_again,
                only_late=word_of(row) in (FAIL, NOT_TIMED)
                and reruns.is_late(FAIL, row["measured"], self.checkers.get(row["promise"])),
                too_small=bool((row["measured"] or {}).get("too_small")),
                essential=row["promise"] == MACHINE_CARRIES or self.checkers.get(row["promise"]) in essential,
                own_test=row["component"] == TESTS,
                experiment=row["experiment"],
                follows_promises=_follows_promises(row),
            )
            for row in self.verdicts
        ]

    def run_failures(self) -> list[RunFailure]:
        """Return the failures of the run itself as the rules see them."""
        return [RunFailure(each.verdict, each.code, ended_run=each.id == ENDS) for each in self.failures]


def read(folder: Path, verdicts: list[Row] | None = None) -> Facts:
    """Return the facts about a run. Pass its `verdicts` if they have been read already."""
    missing: list[str] = []
    verdicts = read_rows(folder, missing) if verdicts is None else verdicts
    overruled = text_files.read_json(folder / OVERRULED) if (folder / OVERRULED).exists() else []
    run, stored = read_run(folder), circumstances.read(folder)
    replaced, used = promises.replaced(folder), promises.of_run(folder)
    checkers = {promise.id: promise.checker for promise in (*used, *replaced)}
    changed = {promise.id for promise in replaced if promise not in used}  # a second run kept only the run's own
    day = _day(run)
    entries = [entry for entry in stored.known if entry.until >= day]
    known, beyond = _known([*verdicts, *overruled], entries, checkers)
    return Facts(
        verdicts=verdicts,
        missing=missing,
        overruled=overruled,
        other_promises=promises.asked_from(folder),
        promises={promise.id: promise for promise in used},
        checkers=checkers,
        options=run.facts.get("options") or {},
        left_out=run.plan.get("not_run") or {},
        day=day,
        stored=stored,
        failures=[*stored.failures, *_expired(stored.known, day)],
        entries=entries,
        known=known,
        beyond=beyond,
        passed_again={key(row) for row in verdicts if row["promise"] not in changed} & {*stored.passed_again},
    )


def key(row: Row) -> str:
    """Return `experiment/promise`."""
    return f"{row.get('experiment')}/{row.get('promise')}"


def _day(run: Run) -> date:
    """Return the day on which the run or its last shard began, in UTC, so that its outcome does not change later."""
    parts = run.facts_with_shards
    try:
        return max(datetime.fromisoformat(str(part.get("wall"))).astimezone(UTC).date() for part in parts)
    except ValueError:
        return datetime.now(UTC).date()


def _known(
    verdicts: list[Row], entries: list[Known], checkers: Mapping[str, str]
) -> tuple[dict[str, Waiver], dict[str, str]]:
    """Return a waiver for each row that an entry covers, and how each other listed row exceeds its ceiling."""
    known, beyond, uncovered = {}, {}, set()
    for row in (row for row in verdicts if word_of(row) in AMISS):
        listed = listing(row, entries) if may_be_known(row, checkers) else []
        if entry := max((each for each in listed if not each.excess(row)), key=lambda each: each.until, default=None):
            ceiling = "" if entry.ceiling is None else amount(entry.limit(row), entry._unit(row))
            known[key(row)] = replace(entry.waivers[0], promise=key(row), ceiling=ceiling)
            continue
        uncovered.add(key(row))
        has_figures = None not in ((row["measured"] or {}).get("rounds") or [None])
        if listed and (word_of(row) == FAIL or has_figures or row["measured"].get("too_small")):
            beyond[key(row)] = listed[-1].excess(row)
    return {name: waiver for name, waiver in known.items() if name not in uncovered}, beyond


def listing(row: Row, entries: list[Known]) -> list[Known]:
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


def _expired(entries: list[Known], day: date) -> Iterator[Failure]:
    ended = [f"{each.until} ({each.reason})" for each in entries if each.until < day]
    if ended:
        why = f"an entry ended on {', and one on '.join(ended)}; remove it, or give it a later date"
        yield Failure("no-entry-has-expired", "No known failure has expired", why, verdict="fail")
