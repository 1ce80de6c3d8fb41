"""Holds the judgement's result for a whole run. The summary, the snapshot and the page are all made from it."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from chaosblink.judgement import promises
from chaosblink.judgement.impact import Impact, impact_of
from chaosblink.judgement.impact.rulings import Judged
from chaosblink.recording.recorded_run import Run
from chaosblink.report.overview.fault_row import Fault, _fault
from chaosblink.report.rounds.figures import ExperimentFigures, RoundFigures
from chaosblink.report.verdict_view import Row


@dataclass(frozen=True, slots=True)
class JudgedRun:
    """A run with its verdicts and figures. The last three fields are by experiment."""

    run: Run
    verdicts: list[Row]
    experiments: Sequence[ExperimentFigures]
    promised: dict[str, list[Judged]]
    impacts: dict[str, Impact[RoundFigures]]
    faults: dict[str, Fault]
    """The impacts in words."""


def judged_run(run: Run, verdicts: list[Row], experiments: Sequence[ExperimentFigures]) -> JudgedRun:
    """Join the verdicts with the figures that `measure_run` has returned."""
    promised, impacts, faults = with_promises(run, verdicts), {}, {}
    for experiment in experiments:
        judged = promised.get(experiment.name, [])
        impact = impacts[experiment.name] = impact_of(judged, experiment.rounds)
        faults[experiment.name] = _fault(run, experiment, verdicts, judged, impact)
    return JudgedRun(run, verdicts, experiments, promised, impacts, faults)


def with_promises(run: Run, verdicts: list[Row]) -> dict[str, list[Judged]]:
    """Return each experiment's verdicts together with their promises."""
    known = {promise.id: promise for promise in (*promises.for_own_experiments(), *promises.of_run(run.folder))}
    found: dict[str, list[Judged]] = {}
    for verdict in verdicts:
        if verdict.get("promise") in known:
            found.setdefault(str(verdict.get("experiment")), []).append((verdict, known[verdict["promise"]]))
    return found
