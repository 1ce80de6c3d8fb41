"""Takes the snapshot of a run: its figures and conditions, which later runs compare themselves with.

`recording.snapshot` defines the record. It is made here, because it also holds words of the report.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path
from statistics import median

from chaosblink.judgement import promises
from chaosblink.judgement.checkers import checker
from chaosblink.judgement.checkers.finding import Kind
from chaosblink.judgement.checkers.outage import configured_ms
from chaosblink.judgement.checkers.rounds import superseded
from chaosblink.judgement.not_timed import about_data
from chaosblink.judgement.verdicts import judge, verdicts_of
from chaosblink.recording import snapshot
from chaosblink.recording.files import FIGURES, RUN, VERDICTS, read_object
from chaosblink.recording.recorded_run import Run, check_folder, read_run
from chaosblink.recording.snapshot import WITH_HELD, Experiment, Figure, Snapshot
from chaosblink.recording.verdicts import FAIL, NOT_RUN, PASS, Verdict
from chaosblink.report import stated_load
from chaosblink.report.conditions import commit, load, logins_through, pairs, recorded_rates, text
from chaosblink.report.overview.fault_row import FaultRow
from chaosblink.report.overview.summary import Summary, summarise
from chaosblink.report.rounds.figures import ExperimentFigures, measure_run
from chaosblink.report.wording import sentence
from chaosblink.signoff import signature


def take(run: Run, verdicts: list[Verdict], experiments: Sequence[ExperimentFigures], summary: Summary) -> Snapshot:
    """Return the snapshot of a judged and measured run."""
    faults = {fault.experiment: fault for fault in summary.faults}
    return replace(without_headline(run, verdicts, experiments, faults), verdict=summary.verdict)


def without_headline(
    run: Run, verdicts: list[Verdict], experiments: Sequence[ExperimentFigures], faults: dict[str, FaultRow]
) -> Snapshot:
    """Return the snapshot without the run's headline, which a comparison of this snapshot may change."""
    used = promises.of_run(run.folder)
    sampled = {promise.id for promise in used if checker(promise.checker).sampled}
    on_data = {promise.id for promise in (*used, *promises.replaced(run.folder)) if about_data(promise.checker)}
    outages = {promise.id for promise in used if _measures_outage(promise.checker)}
    by_today = {each.name for each in experiments if any(one.recorded.rules.held_is_down for one in each.rounds)}
    figures = {
        verdict.key: Figure(
            verdict.experiment,
            sentence(verdict),
            verdict.unit,
            verdict.bound,
            verdict.verdict,
            rounds=[*verdict.measured.rounds],
            sampled=verdict.promise in sampled,
            about_data=verdict.promise in on_data,
            outage_rule=WITH_HELD if verdict.promise in outages and verdict.experiment in by_today else "",
        )
        for verdict in verdicts
        if verdict.verdict != NOT_RUN
    }
    return Snapshot(
        name=run.folder.resolve().name,
        wall=text(run.facts.get("wall")),
        seed=text(run.facts.get("seed")),
        target=run.target,
        commit=commit(run),
        versions=dict(pairs(run.facts.get("versions"))),
        values={name: value for name, value in pairs(run.facts.get("values")) if value != text(None)},
        live_settings=_live_settings(run, experiments),
        machine=dict(pairs(run.facts.get("machine"))),
        experiments={each.name: _experiment(each, faults[each.name]) for each in experiments},
        figures=figures,
        logins_through=logins_through(run),
        rates=load(run),
        subject=str(run.facts.get("subject") or ""),
        offered=stated_load.lowest(recorded_rates(run)),
        capacity=_median(each.get("capacity") for each in recorded_rates(run)),
        rules=_rules(experiments),
    )


def _rules(experiments: Sequence[ExperimentFigures]) -> dict[str, str]:
    """Return `fail` for each rule that failed both before and after a fault, and else `pass` if it ever held."""
    held, failed = set(), set()
    rounds = [one.recorded for experiment in experiments for one in experiment.rounds]
    for readiness in filter(None, (recorded.readiness for recorded in rounds)):
        before = {result.rule: result.status for result in readiness.before.rules}
        after = {result.rule: result.status for result in readiness.after.rules}
        held |= {rule for rule in before if PASS in (before[rule], after.get(rule))}
        failed |= {rule for rule in before if before[rule] == after.get(rule) == FAIL}
    return {rule: FAIL if rule in failed else PASS for rule in sorted(held | failed)}


def _live_settings(run: Run, experiments: Sequence[ExperimentFigures]) -> dict[str, str]:
    """Return what the servers said about their settings: in the check, and before each round."""
    settings = dict(pairs(run.facts.get("settings") or {}))
    for one in (one for each in experiments for one in each.rounds):
        bounds = pairs(one.recorded.settings.get("bounds"))
        settings |= {name.replace(".inputs.", "."): value for name, value in bounds if ".inputs." in name}
        for wait in one.course.waits:
            prefix = f"{one.course.component}."
            settings |= {prefix + name: value for name, value in wait.values.items()}
            if unknown := [name for name in wait.settings if prefix + name not in settings]:
                settings[f"{prefix}{', '.join(unknown)} in words"] = wait.says
    return settings


def _measures_outage(name: str) -> bool:
    """Return whether the figure of the checker with this name depends on the definition of an outage."""
    return checker(name).kind in (Kind.OUTAGE, Kind.RECOVERY, Kind.COMPARISON) or name == "storm_logins"


def _experiment(experiment: ExperimentFigures, fault: FaultRow) -> Experiment:
    left_out = superseded(one.recorded for one in experiment.rounds)
    timed = [one for one in experiment.rounds if one.recorded.number not in left_out]
    machines = [one.machine for one in timed if one.machine and not one.disturbed]
    return Experiment(
        experiment.title,
        {"writes": fault.writes.measured, "logins": fault.logins.measured, "data": fault.data.measured},
        _median(configured_ms(one.recorded) for one in experiment.rounds),
        _median(machine.pace for machine in machines),
        _median(machine.others for machine in machines),
    )


def _median(values: Iterable[float | None]) -> float | None:
    known = [value for value in values if value is not None]
    return median(known) if known else None


def snapshot_of(folder: Path) -> Snapshot:
    """Return a run's snapshot without writing into its folder; that of a signed run must be the one that was signed.

    It names its signer only if git's allowed signers have the key.
    """
    if signature.is_signed(folder):
        statement = signature.verified(folder)
        signature.check_figures(folder, statement)
        is_trusted = statement.decision.accepted and not signature.why_untrusted(folder)
        return replace(snapshot.read(folder / FIGURES, Snapshot), signed_by=statement.decision.by if is_trusted else "")
    if (folder / FIGURES).exists():
        return replace(_upgraded(snapshot.read(folder / FIGURES, Snapshot), folder), signed_by="")
    check_folder(folder)
    stored = verdicts_of(folder, []) if (folder / VERDICTS).exists() else []
    verdicts = stored or judge(folder)
    run, experiments = measure_run(read_run(folder))
    return take(run, verdicts, experiments, summarise(run, verdicts, experiments))


def _upgraded(stored: Snapshot, folder: Path) -> Snapshot:
    """Add the servers' settings from run.json, which early releases left out of figures.json."""
    checked = read_object(folder / RUN, {}).get("settings") or {}
    return replace(stored, live_settings=dict(pairs(checked)) | stored.live_settings)
