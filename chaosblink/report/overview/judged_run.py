"""Holds the judgement's result for a whole run. The summary, the snapshot and the page are all made from it."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from chaosblink.judgement.impact.fault import Impact, impact_of
from chaosblink.judgement.verdicts import by_experiment
from chaosblink.recording.recorded_run import Run
from chaosblink.recording.verdicts import Verdict
from chaosblink.report.overview.fault_row import FaultRow, build_fault_row
from chaosblink.report.rounds.figures import ExperimentFigures, RoundFigures


@dataclass(frozen=True, slots=True)
class JudgedRun:
    """A run with its verdicts and figures. The last three fields are by experiment."""

    run: Run
    verdicts: list[Verdict]
    experiments: Sequence[ExperimentFigures]
    promised: dict[str, list[Verdict]]
    impacts: dict[str, Impact[RoundFigures]]
    faults: dict[str, FaultRow]
    """The impacts in words."""


def gather_judged_run(run: Run, verdicts: list[Verdict], experiments: Sequence[ExperimentFigures]) -> JudgedRun:
    """Join the verdicts with the figures that `measure_run` has returned."""
    promised, impacts, faults = by_experiment(verdicts), {}, {}
    for experiment in experiments:
        judged = promised.get(experiment.name, [])
        impact = impacts[experiment.name] = impact_of(judged, experiment.rounds)
        faults[experiment.name] = build_fault_row(run, experiment, verdicts, judged, impact)
    return JudgedRun(run, verdicts, experiments, promised, impacts, faults)
