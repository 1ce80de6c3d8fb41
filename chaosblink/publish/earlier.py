"""Takes the snapshot of a run, and finds the earlier runs for its report: the baseline and the trend."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import chain
from pathlib import Path
from statistics import median

import click

from chaosblink.instances import PlatformError
from chaosblink.judgement import promises
from chaosblink.judgement.checkers import checker
from chaosblink.judgement.checkers.outage import configured_ms
from chaosblink.judgement.checkers.rounds import superseded
from chaosblink.judgement.deciding.outcome import decide
from chaosblink.judgement.not_timed import about_data
from chaosblink.judgement.verdicts import judge, verdicts_of
from chaosblink.recording import circumstances, snapshot
from chaosblink.recording.circumstances import NOT_WORSE, RunFailure
from chaosblink.recording.files import RUN, VERDICTS, read_object
from chaosblink.recording.recorded_run import Run, check_folder, read_run
from chaosblink.recording.run_facts import ASKED_FOR, SHARDS
from chaosblink.recording.snapshot import BASELINE, FIGURES, Experiment, Figure, Snapshot, started
from chaosblink.recording.verdicts import FAIL, NOT_RUN, NOT_TIMED, PASS, Verdict
from chaosblink.report import comparison_view, stated_load
from chaosblink.report.conditions import commit, load, logins_through, pairs, recorded_rates, text
from chaosblink.report.overview.fault_row import FaultRow
from chaosblink.report.overview.summary import Summary, summarise
from chaosblink.report.rounds.figures import ExperimentFigures, measure_run
from chaosblink.report.wording import sentence
from chaosblink.signoff import gate as signoff_gate
from chaosblink.signoff import signature, trend
from chaosblink.signoff.comparison import WORSE, Comparison, compare, rounds_against

_ACCEPT = f"If that is deliberate, sign this run with `--waive {NOT_WORSE} YYYY-MM-DD REASON`."
_FIRST = "first.json"
"""In the folder of `--gate`: the figures of its first run, or of the last one that needed a signature to pass."""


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
        figures={
            row.key: _figure(row, row.promise in sampled, row.promise in on_data)
            for row in verdicts
            if row.verdict != NOT_RUN
        },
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
    for read in filter(None, (one.recorded.readiness for each in experiments for one in each.rounds)):
        before, after = ({each.rule: each.status for each in one.rules} for one in (read.before, read.after))
        held |= {rule for rule in before if PASS in (before[rule], after.get(rule))}
        failed |= {rule for rule in before if before[rule] == after.get(rule) == FAIL}
    return {rule: FAIL if rule in failed else PASS for rule in sorted(held | failed)}


def _live_settings(run: Run, experiments: Sequence[ExperimentFigures]) -> dict[str, str]:
    """Return what the servers said about their settings: in the check, and before each round."""
    found = dict(pairs(run.facts.get("settings") or {}))
    for one in (one for each in experiments for one in each.rounds):
        bounds = pairs(one.recorded.settings.get("bounds"))
        found |= {name.replace(".inputs.", "."): value for name, value in bounds if ".inputs." in name}
        for wait in one.course.waits:
            prefix = f"{one.course.component}."
            found |= {prefix + name: value for name, value in wait.values.items()}
            if unknown := [name for name in wait.settings if prefix + name not in found]:
                found[f"{prefix}{', '.join(unknown)} in words"] = wait.says
    return found


def _figure(row: Verdict, sampled: bool, on_data: bool) -> Figure:
    rounds = [*row.measured.rounds]
    return Figure(row.experiment, sentence(row), row.unit, row.bound, row.verdict, rounds, sampled, on_data)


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
        if not signature.has_signed_figures(folder, statement):
            raise signature.NotVerified(f"{folder / FIGURES} is not the file that was signed: restore it")
        signer = statement.decision.by if statement.decision.accepted and not signature.distrust(folder) else ""
        return replace(snapshot.read(folder / FIGURES, Snapshot), signed_by=signer)
    if (folder / FIGURES).exists():
        taken = snapshot.read(folder / FIGURES, Snapshot)
        checked = read_object(folder / RUN, {}).get("settings") or {}  # earlier releases left these out
        return replace(taken, signed_by="", live_settings=dict(pairs(checked)) | taken.live_settings)
    check_folder(folder)
    stored = verdicts_of(folder, []) if (folder / VERDICTS).exists() else []
    verdicts = stored or judge(folder)
    run, experiments = measure_run(read_run(folder))
    return take(run, verdicts, experiments, summarise(run, verdicts, experiments))


def comparison_of(folder: Path, own: Snapshot) -> Comparison | None:
    """Compare a run with the baseline that is stored in its folder; None if it has none."""
    return compare(snapshot.read(folder / BASELINE, Snapshot), own) if (folder / BASELINE).exists() else None


@dataclass(frozen=True, slots=True)
class Earlier:
    """The baseline and the history file that a user named; the runs beside a run are used in any case."""

    baseline: Snapshot | None = None
    history: Path | None = None
    gate: Path | None = None
    """The folder of `--gate`, which holds the figures of the last run that passed."""
    _first: Snapshot | None = None
    """The figures against which `--gate` looks for a slow drift."""
    few_rounds: bool = False
    """Whether the user accepts a comparison with too few rounds."""

    @classmethod
    def named(cls, baseline: Path | None, history: Path | None, few_rounds: bool = False) -> Earlier:
        """Read both now, so that a mistake shows before a run begins."""
        if few_rounds and not baseline:
            raise PlatformError("--few-rounds is about the comparison with --baseline: name one, or leave it out")
        if history:
            trend.check(history)
            if not os.access(history if history.exists() else history.parent, os.W_OK):
                raise PlatformError(f"{history} cannot be written: name a file in an existing folder of yours")
            signature.check_unsigned(history.parent)
        return cls(snapshot_of(baseline) if baseline else None, history, few_rounds=few_rounds)

    def rounds(self, experiments: Sequence[str]) -> int | None:
        """Return the rounds that can rule out a slowdown; PlatformError if the baseline has too few for that."""
        if not self.baseline or self.few_rounds:
            return None
        good, enough = rounds_against(self.baseline, experiments)
        if not enough:
            step = f"make one by running the old version with --rounds {good}, or accept that with --few-rounds"
            raise PlatformError(f"the baseline has too few rounds to rule out a slowdown: {step}")
        return enough

    def with_gate(self, gate: Path) -> Earlier:
        """Take the baseline from the folder of `--gate`, which is empty or missing before the first run."""
        signature.check_unsigned(gate)
        if (gate / RUN).exists() or not os.access(gate if gate.exists() else gate.parent, os.W_OK):
            raise PlatformError(f"--gate {gate}: name a folder of its own, inside an existing one of yours")
        if (gate / _FIRST).exists() and not (gate / FIGURES).exists():
            raise PlatformError(f"--gate {gate} has lost its {FIGURES}: restore it, or remove the folder to start anew")
        last = snapshot_of(gate) if (gate / FIGURES).exists() else None
        first = snapshot.read(gate / _FIRST, Snapshot) if last and (gate / _FIRST).exists() else last
        return replace(self, baseline=last, gate=gate, _first=first)

    def for_run(self, folder: Path, own: Snapshot) -> Earlier:
        """Let a run that was signed since replace the baseline of `--gate`."""
        if not self.gate:
            return self
        both = filter(None, (_last_signed(_runs_before(folder, own), own), self.baseline))
        last = max(both, key=lambda each: started(each.wall), default=None)
        has_passed = last and self.baseline and last.wall == self.baseline.wall  # so its signature accepts no change
        return replace(self, baseline=last, _first=self._first if has_passed else last)

    def attach(self, folder: Path, own: Snapshot) -> None:
        """Store baseline and trend in a run's folder, so that its report needs no other folder from now on."""
        beside = _runs_before(folder, own)
        baseline = self.baseline or (None if (folder / BASELINE).exists() else _last_signed(beside, own))
        if baseline:
            snapshot.write(folder / BASELINE, baseline)
        last, entries = trend.entry(own), [trend.entry(baseline)] if baseline else []
        for run in [folder, *beside[: trend.SHOWN]]:
            with _or_skipped():
                entries += trend.read(run / trend.TREND)
        if self.history:
            with _or_skipped():  # it was usable when the run began, and must not cost the run its report
                entries = trend.until(last, chain(entries, trend.read(self.history)))
                trend.append(self.history, last)
        trend.write(folder / trend.TREND, trend.until(last, entries))
        if self.gate and decide(folder).code == 0:
            self.gate.mkdir(exist_ok=True)
            snapshot.write(self.gate / _FIRST, signoff_gate.with_new_figures(self._first or own, own))
            snapshot.write(self.gate / FIGURES, own)
            click.echo(f"This run is the {'new' if self.baseline else 'first'} baseline in {self.gate}.")

    def judge(self, folder: Path, own: Snapshot) -> None:
        """Store a failure if a figure is worse than in the named baseline, or if that cannot be told."""
        if not self.baseline:
            return
        compared, promised = compare(self.baseline, own), "Nothing is worse than in the baseline"
        if worse := comparison_view.sentence(compared) if compared.of(WORSE) else self._drift(own):
            why = worse + (f" {_ACCEPT}" if self.gate else "")
            circumstances.fail(folder, RunFailure(NOT_WORSE, promised, why, verdict="fail"))
            return
        is_copy = (self.baseline.wall, self.baseline.figures) == (own.wall, own.figures)
        if is_copy and any(each.id == NOT_WORSE for each in circumstances.read(folder).failures):
            return  # a run's own figures cannot clear it
        with circumstances.changed(folder) as stored:
            stored.was_worse += [each.why for each in stored.failures if (each.id, each.verdict) == (NOT_WORSE, "fail")]
        known = decide(folder).known  # a time that may be broken may also be not timed
        if self.gate:
            compared = signoff_gate.compared(self.baseline, own, known, timed=True)
        untimed = {key for key, figure in own.figures.items() if key in known and figure.verdict == NOT_TIMED}
        compared = replace(compared, changes=[each for each in compared.changes if each.key not in untimed])
        if self.gate:
            why = compared.obstacle and f"{compared.obstacle}. {_ACCEPT}"
        else:
            why = comparison_view.doubt(compared, partial=_names_experiments(folder), few_rounds=self.few_rounds)
        if why:
            circumstances.fail(folder, RunFailure(NOT_WORSE, promised, f"cannot compare: {why}", 2))
        else:
            circumstances.clear(folder, NOT_WORSE)

    def _drift(self, own: Snapshot) -> str:
        """Say what has grown worse in small steps; empty if nothing has."""
        if not (
            self._first and self.baseline and (found := signoff_gate.drift(self._first, self.baseline, own)).changes
        ):
            return ""
        return f"Many small rises have added up. {comparison_view.sentence(found)}"


def check_distinct(baseline: Path | None, run: Path) -> None:
    """Raise PlatformError if a run is its own baseline, which could never show a regression."""
    if baseline and baseline.samefile(run):
        raise PlatformError(f"{run} would be compared with itself: name an earlier run as the baseline")


def _names_experiments(folder: Path) -> bool:
    """Return whether the user chose a run's experiments, and so left out the baseline's other ones on purpose."""
    facts = read_object(folder / RUN, {})
    return SHARDS not in facts and any(name in (facts.get("options") or ()) for name in (ASKED_FOR, "if_possible"))


def _runs_before(folder: Path, own: Snapshot) -> list[Path]:
    """Return the earlier chaos runs on the same target beside a run, latest first."""
    found = {}
    with contextlib.suppress(OSError):
        for run in folder.resolve().parent.iterdir():
            facts = read_object(run / RUN, {})
            if facts.get("target") == own.target:
                found[run] = started(str(facts.get("wall")))
    return sorted((run for run in found if found[run] < started(own.wall)), key=found.__getitem__, reverse=True)


def _last_signed(runs: list[Path], own: Snapshot) -> Snapshot | None:
    """Return the first of these runs that an allowed signer has accepted, and say if a signature is ignored."""
    is_explained = False
    for run in filter(signature.is_signed, runs):
        with _or_skipped():
            if not (found := snapshot_of(run)).figures.keys() & own.figures.keys():
                continue
            if found.signed_by:
                return found
            if not is_explained and (why := signature.distrust(run)):
                is_explained = True
                raise signature.NotVerified(f"the signed run {run}: {why}")
    return None


@contextlib.contextmanager
def _or_skipped() -> Iterator[None]:
    try:
        yield
    except (PlatformError, OSError) as error:
        click.echo(f"left out of the report: {error}", err=True)
