"""`report.recording` of earlier releases: a run folder as the report read it. `judgement.recorded_run` replaced it."""

from __future__ import annotations

from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import Any

from chaosblink.history import Event, Operation
from chaosblink.judgement.checkers import rounds
from chaosblink.judgement.recorded_run import read_run
from chaosblink.report.figures import RoundFigures, figures, since_first_success
from chaosblink.report.verdict_view import read_rows, title

read_verdicts = read_rows


@dataclass
class Round:
    """One round; `missing` says which of its files cannot be used."""

    recorded: rounds.Round
    logins: list[dict[str, Any]] = field(default_factory=list)
    journal: dict[str, Any] = field(default_factory=dict)
    missing: list[str] = field(default_factory=list)

    @cached_property
    def _figures(self) -> RoundFigures:
        return figures(self.recorded)

    @property
    def experiment(self) -> str:
        return self.recorded.experiment

    @property
    def name(self) -> str:
        return self._figures.name

    @property
    def details(self) -> dict[str, Any]:
        return dict(self.recorded.settings)

    @cached_property
    def operations(self) -> list[Operation]:
        return since_first_success(self.recorded).operations

    def on(self, path: str) -> list[Operation]:
        return [operation for operation in self.operations if operation.path == path]

    @property
    def events(self) -> list[Event]:
        return self.recorded.events

    @property
    def t0(self) -> int | None:
        return self.recorded.t0

    @property
    def healed(self) -> int | None:
        gone = self.recorded.faults("healed") or self.recorded.faults("reverted")
        return gone[-1].at if gone else None

    @property
    def victims(self) -> list[str]:
        bitten = self.recorded.faults("bitten")
        return list(self.details.get("victims") or (bitten[0].data.get("victims", []) if bitten else []))

    @property
    def ended_early(self) -> str:
        status = self.journal.get("status", "completed")
        failed = "" if status == "completed" else f"the Chaos Toolkit ended with the status {status}"
        return str(self.details.get("ended_early") or failed)

    def path_settings(self, path: str) -> dict[str, Any]:
        return dict(self.details.get("paths", {}).get(path, {}))


@dataclass
class Experiment:
    """All rounds of one experiment."""

    name: str
    title: str
    rounds: list[Round]


@dataclass
class Run:
    """A run folder; `missing` says which of its own files cannot be used."""

    folder: Path
    facts: dict[str, Any]
    plan: dict[str, Any]
    verdicts: list[dict[str, Any]]
    experiments: list[Experiment]
    missing: list[str]


def load(folder: Path) -> Run:
    """Read everything below a run folder; NotADirectoryError if there is none."""
    if not folder.is_dir():
        raise NotADirectoryError(f"{folder}: no such run folder")
    run = read_run(folder)
    missing = list(run.problems.values())
    experiments = [Experiment(each.name, title(each.name), [*map(_round, each.rounds)]) for each in run.experiments]
    return Run(folder, run.facts, run.plan, read_verdicts(folder, missing), experiments, missing)


def _round(recorded: rounds.Round) -> Round:
    return Round(recorded, recorded.load or [], recorded.journal, list(recorded.problems.values()))


def measure(experiment: Experiment) -> list[tuple[Round, RoundFigures]]:
    """Return each round with its figures."""
    return [(one, one._figures) for one in experiment.rounds]
