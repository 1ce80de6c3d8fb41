"""Reads from a run's folder what decides its outcome: the verdicts, the options, and what may excuse a failure."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from datetime import UTC, date, datetime
from pathlib import Path
from typing import Any

from chaosblink.judgement import promises, reruns
from chaosblink.judgement.checkers import of_kind
from chaosblink.judgement.checkers.finding import Kind
from chaosblink.judgement.deciding import known_failures
from chaosblink.judgement.deciding.known import Known
from chaosblink.judgement.deciding.outcome_rules import Case, RunFailure
from chaosblink.judgement.impact.rulings import FAIL, NOT_TIMED, key, word_of
from chaosblink.judgement.promises import Promise
from chaosblink.judgement.verdicts import MACHINE_CARRIES, OVERRULED, STOPPED
from chaosblink.recording import circumstances, stored_promises
from chaosblink.recording.circumstances import ENDS, Circumstances, Failure
from chaosblink.recording.own_tests import TESTS
from chaosblink.recording.recorded_run import Run, read_run
from chaosblink.recording.run_facts import ASKED_FOR
from chaosblink.report.verdict_view import Row, _follows_promises, read_rows
from chaosblink.system import text_files


@dataclass(frozen=True, slots=True, kw_only=True)
class Facts:
    """A judged run. `cases` and `run_failures` are the input of `judgement._outcome_rules`."""

    verdicts: list[Row]
    missing: list[str]
    """Why the verdicts could not be read."""
    failures: list[Failure]
    """What fails the run besides its verdicts, such as an interruption."""
    options: dict[str, Any]
    left_out: Collection[str]
    """The experiments that were not run."""
    day: date
    stored: Circumstances

    promises: dict[str, Promise]
    checkers: dict[str, str]
    """The checker of each promise, including those that `report --promises` has replaced."""
    other_promises: str
    """The file that `report --promises` named; empty if the run's own promises judge it."""
    overruled: list[Row]
    """The failures by the run's own promises, if that file judges them differently."""

    entries: list[Known]
    """The entries of `--known` that have not expired."""
    known: known_failures.Matches
    passed_again: set[str]
    """Each `experiment/promise` that the second run of `--confirm` kept."""

    def cases(self) -> list[Case]:
        """Return the verdicts as the rules see them."""
        return [self._case(row) for row in self.verdicts]

    def run_failures(self) -> list[RunFailure]:
        """Return the failures of the run itself as the rules see them."""
        return [RunFailure(each.verdict, each.code, ended_run=each.id == ENDS) for each in self.failures]

    def _case(self, row: Row) -> Case:
        word, checked_by = word_of(row), self.checkers.get(row["promise"])
        return Case(
            word,
            known=key(row) in self.known.covered,
            above_ceiling=key(row) in self.known.above_ceiling,
            passed_again=key(row) in self.passed_again,
            only_late=word in (FAIL, NOT_TIMED) and reruns.is_late(FAIL, row["measured"], checked_by),
            too_small=bool((row["measured"] or {}).get("too_small")),
            essential=row["promise"] == MACHINE_CARRIES or checked_by in of_kind(Kind.PROOF, Kind.LOSS),
            own_test=row["component"] == TESTS,
            experiment=row["experiment"],
            follows_promises=_follows_promises(row),
        )


def read(folder: Path, verdicts: list[Row] | None = None) -> Facts:
    """Return the facts about a run. Pass its `verdicts` if they have been read already."""
    missing: list[str] = []
    verdicts = read_rows(folder, missing) if verdicts is None else verdicts
    run, stored = read_run(folder), circumstances.read(folder)

    used, replaced = promises.of_run(folder), promises.replaced(folder)
    checkers = {promise.id: promise.checker for promise in (*used, *replaced)}
    overruled = text_files.read_json(folder / OVERRULED) if (folder / OVERRULED).exists() else []

    # The second run of `--confirm` was judged by the run's own promises, so it says nothing about a changed one.
    changed = {promise.id for promise in replaced if promise not in used}
    passed_again = {key(row) for row in verdicts if row["promise"] not in changed} & {*stored.passed_again}

    day = _day(run)
    entries = [entry for entry in stored.known if entry.until >= day]
    return Facts(
        verdicts=verdicts,
        missing=missing,
        failures=[*stored.failures, *_not_run(run), *known_failures.expired(stored.known, day)],
        options=run.facts.get("options") or {},
        left_out=run.plan.get("not_run") or {},
        day=day,
        stored=stored,
        promises={promise.id: promise for promise in used},
        checkers=checkers,
        other_promises=stored_promises.asked_from(folder),
        overruled=overruled,
        entries=entries,
        known=known_failures.match([*verdicts, *overruled], entries, checkers),
        passed_again=passed_again,
    )


def _not_run(run: Run) -> list[Failure]:
    """Return a failure for each experiment that the user named, and that the platform could not run."""
    asked = () if run.plan.get(STOPPED) else (run.facts.get("options") or {}).get(ASKED_FOR, ())
    step = "leave it out, or add --if-possible"
    return [
        Failure(f"{each.name}-is-run", f"The experiment {each.name} is run", f"{each.not_run}; {step}", code=2)
        for each in run.experiments
        if each.not_run and each.name in asked
    ]


def _day(run: Run) -> date:
    """Return the day on which the run or its last shard began, in UTC, so that its outcome does not change later."""
    parts = run.facts_with_shards
    try:
        return max(datetime.fromisoformat(str(part.get("wall"))).astimezone(UTC).date() for part in parts)
    except ValueError:
        return datetime.now(UTC).date()
