"""Runs chaos experiments on a platform that is up: injects their faults in the seed's order, judges, and reports.

`run_experiments` is the entry point of `chaosblink run`, and adds the second run of `--confirm`. A `Session` is one
run. It runs each experiment's rounds, and repeats those that say nothing about the platform: a false start, which ends
before its fault, and a round that a slow machine or *our own trouble* (a dead recorder or a full disk) has spoilt.

A round is one injection of an experiment's fault. A promise is a limit that the rounds must keep, and gets a verdict.
`earlier` names the runs with which the report compares this one, such as the `--baseline`.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

import click

from chaosblink.experiments import plan, resolver, single_points
from chaosblink.experiments.experiment import Experiment
from chaosblink.experiments.options import Options
from chaosblink.experiments.plan import PlannedRound
from chaosblink.history import read_events
from chaosblink.injection.driver import rollback
from chaosblink.judgement import assertions, attempts, experiment_verdicts, reruns, run_promises, verdicts
from chaosblink.judgement.checkers.slowness import MACHINE_TOO_SMALL_TEXT
from chaosblink.judgement.deciding import known
from chaosblink.judgement.deciding.outcome import decide, not_confirmed
from chaosblink.judgement.deciding.outcome_rules import EXIT_BROKEN, EXIT_INTERRUPTED
from chaosblink.platforms import PlatformError, Target
from chaosblink.publish.earlier import Earlier
from chaosblink.publish.outputs import render
from chaosblink.recording import circumstances, own_tests, round_facts
from chaosblink.recording.files import PAGE, TIMELINE
from chaosblink.recording.recorded_run import read_run
from chaosblink.recording.run_facts import ASKED_FOR
from chaosblink.recording.verdicts import Verdict
from chaosblink.report import highest_load, outcome_words
from chaosblink.report.overview import scope, summary
from chaosblink.report.terminal import Terminal
from chaosblink.runs import for_pytest, health_check, load_search, rates, run_folder, run_rates
from chaosblink.runs.background_clients import LoginHandover
from chaosblink.runs.false_start import FalseStart, set_aside
from chaosblink.runs.own_trouble import RecordingDamaged, retry_if_disk_full, wait_for_disk_space
from chaosblink.runs.round import run_rounds
from chaosblink.runs.round_end import write_round_facts
from chaosblink.runs.service_monitor import FailedBaseline
from chaosblink.system import plugins
from chaosblink.waiting import Timeout

Progress = Callable[[str], None]
_LONG_ROUND_S = 120
"""Caps a round's estimate, because the experiments of a platform file state only their longest possible time."""
_STOPPED = "the run stopped, because the machine was too slow"


def check_options(options: Options, earlier: Earlier) -> None:
    """Raise PlatformError for options that contradict each other."""
    if options.load is not None:
        rates.parse_load_option(options.load)
    if options.find_load:
        load_search.check_options(options, earlier)
    if earlier.baseline and options.slow_machine:
        raise PlatformError("--baseline compares times, but --slow-machine ignores them: leave out one of them")
    if options.strict and options.slow_machine:
        raise PlatformError("--strict and --slow-machine contradict each other: leave out one of them")


def finish_downloaded_run(code: int, folders: list[Path], earlier: Earlier) -> int:
    """Add this machine's earlier runs to the reports that a cluster wrote, and return the run's exit code."""
    is_load_search = any(map(highest_load.is_in, folders))
    if is_load_search or not folders:
        return code
    first_run = min(folders)  # another folder is the second run of `--confirm`
    for folder in folders:
        render(folder, earlier=earlier if folder == first_run else replace(earlier, baseline=None))
        if compared := summary.read(folder).comparison:
            click.echo(compared)
    return decide(first_run).code or code


def run_experiments(
    target: Target,
    chosen: list[Experiment],
    options: Options,
    progress: Progress,
    earlier: Earlier,
    *,
    afterwards: Callable[[Path], None] | None = None,
) -> int:
    """Run experiments on any platform that is up, and return the exit code of `run`.

    With `options.confirm`, a failed experiment runs again and the second run decides. Lost data, and a late time in a
    strict run, get no second run. `afterwards` may add verdicts to the first run's folder, once the faults are undone
    and the platform is no longer held.
    """
    if options.find_load:
        return load_search.find_highest_load(target, chosen, options, progress, partial(_run_once, target, chosen))
    folder = run_folder.reserve_folder(target.kind)
    code = _run_once(target, chosen, options, folder, earlier, afterwards)
    if not options.confirm or code != EXIT_BROKEN:
        return code
    if decide(folder).grounds.known.above_ceiling:  # a failure of `--known` was worse than that list accepts
        return code
    if broken := reruns.experiments_to_repeat(folder, known=decide(folder).let_pass, compared=bool(earlier.baseline)):
        progress(f"running again to confirm the failure: {', '.join(broken)}")
        again = [each for each in chosen if each.name in broken]
        second_code = _run_once(
            target, again, options, reruns.second_run_folder(folder), replace(earlier, baseline=None)
        )
        if second_code == 0:
            _record_unconfirmed_failures(folder, broken)
    return decide(folder).code


def _record_unconfirmed_failures(first: Path, repeated: tuple[str, ...]) -> None:
    """Store which failures of the first run its second run has tried and not confirmed."""
    with circumstances.editing(first) as stored:
        stored.passed_again = not_confirmed(decide(first), decide(reruns.second_run_folder(first)), repeated)
    click.echo(f"The first run failed, and its report stays so: {render(first)}")
    click.echo("\n".join(outcome_words.notes(decide(first))))


def _run_once(
    target: Target,
    chosen: list[Experiment],
    options: Options,
    folder: Path,
    earlier: Earlier | None = None,
    afterwards: Callable[[Path], None] | None = None,
) -> int:
    """Run the rounds of each experiment, judge them and write the report, even if the run is interrupted."""
    terminal = Terminal({each.name: each.title for each in chosen})
    try:
        with open_session(target, chosen, options, terminal.show, folder) as session:
            terminal.expect(session.usual_rounds())
            for name in session.experiments:
                terminal.decided(session.recording(name).verdicts)
            _run_plugin_suites(session)
        if afterwards and not read_run(folder).plan.get("stopped"):
            terminal.close()
            with circumstances.failed_until_finished(folder):
                afterwards(folder)
    finally:
        terminal.close()
        if run_folder.keep_unless_empty(folder):
            (folder / PAGE).unlink(missing_ok=True)  # a `chaosblink report` during the run may have written one
            retry_if_disk_full(folder, partial(run_folder.write_and_print_report, folder, earlier))
    return decide(folder).code


def _run_plugin_suites(session: Session) -> None:
    """Run the tests that other packages add (`chaosblink.suites`). A suite that fails leaves a failed test."""
    for name, try_suite in plugins.load_all("suites").items():
        before = own_tests.read(session.folder)
        if (code := try_suite(session)) == EXIT_INTERRUPTED:
            raise KeyboardInterrupt
        added = {each.result for each in own_tests.read(session.folder) if each not in before}
        has_recorded_its_failure = code == EXIT_BROKEN and added & {"fail", "unknown"}
        if code and not has_recorded_its_failure:
            why = f"the suite `{name}` ended with exit code {code}"
            circumstances.add_failure(
                session.folder, circumstances.RunFailure(f"{name}-tests-pass", "Your own tests pass", why)
            )


@dataclass(frozen=True, slots=True)
class Recording:
    """The verdicts on one experiment's rounds."""

    experiment: str
    verdicts: list[Verdict]

    def keeps(self, promise: str) -> None:
        """Raise AssertionError with what was measured, unless the promise was kept in every round."""
        import pytest  # only tests call this

        assertions.assert_kept(self.verdicts, promise, self.experiment, not_run=pytest.skip)


@contextmanager
def open_session(
    target: Target,
    chosen: list[Experiment],
    options: Options,
    progress: Progress,
    folder: Path | None = None,
) -> Iterator[Session]:
    """Hold the platform for a run, and undo leftover faults before and after it.

    `options` have a seed (`Options.settled`); without `folder` a new one is made.
    """
    with target.hold(), ExitStack() as until_undone:
        for undone in rollback(target):
            progress(f"a fault of an earlier run was undone: {undone}")
        try:
            with closing(Session(target, chosen, options, progress, folder)) as session:
                until_undone.enter_context(circumstances.failed_until_finished(session.folder))
                yield session
        finally:
            for undone in rollback(target):
                progress(f"undone: {undone}")


class Session:
    """A run in progress: its folder, its plan, and each experiment's verdicts as soon as its rounds are over."""

    def __init__(
        self,
        target: Target,
        chosen: list[Experiment],
        options: Options,
        progress: Progress,
        folder: Path | None,
    ) -> None:
        self._target = target
        self._options = options
        self._progress = progress
        self._chosen = {
            each.name: each for each in single_points.with_turn_labels(plan.in_run_order(chosen, options.seed))
        }
        resolved = resolver.resolve_on_platform(target, chosen, options)
        self._not_run = resolved.refusals
        possible = resolved.possible
        self._plan = plan.plan_rounds(possible, options, target.options)
        self._recordings: dict[str, Recording] = {}
        self._interlude = LoginHandover()
        self._failed_baseline_in = ""
        """The experiment whose platform was unhealthy even before its fault. Later experiments are not started."""
        recorded_options = _recorded_options(options, folder, [*self._chosen], [each.name for each in possible])
        loses_a_node = any(each.takes_a_node for each in possible)
        self._rates = run_rates.choose(target, folder, progress, options, loses_a_node) if possible else rates.Rates()
        load = self._rates.facts() if possible else {}
        offered = {scope.OFFERED: resolver.count_offered(target, chosen)}
        self.folder = run_folder.create(target, recorded_options, folder=folder, facts=load | offered)
        plan.write(self._plan, options.seed, self.folder, self._not_run)
        run_promises.store_promises(self.folder, resolved.promises)
        with circumstances.editing(self.folder) as stored:
            stored.known = known.read(options.known) if options.known else []
        progress(f"seed {options.seed}, {len(self._plan)} rounds, folder {self.folder}")

    def close(self) -> None:
        """Stop the logins that go on between experiments, and wait until the run's end can be recorded."""
        self._interlude.end()
        wait_for_disk_space(self.folder)

    @property
    def experiments(self) -> list[str]:
        """Return the experiments' names in the order in which they run; those that cannot run here come last."""
        return [*dict.fromkeys(planned.experiment for planned in self._plan), *self._not_run]

    def usual_rounds(self) -> list[tuple[str, int]]:
        """Return the experiment and the usual seconds of each planned round."""
        planned = (self._chosen[each.experiment] for each in self._plan)
        return [(each.name, each.storm_s + min(each.seconds, _LONG_ROUND_S)) for each in planned]

    def recording(self, name: str) -> Recording:
        """Run the experiment's rounds (once a session) and judge them; rounds that are missing are judged unknown."""
        if name not in self._recordings:
            judged = None
            if why := self._not_run.get(name):
                self._progress(f"{name} is not run: {why}")
            elif self._failed_baseline_in:
                first = next(each for each in self._plan if each.experiment == name)
                self._ended_early(
                    self._chosen[name], first, f"the platform was unwell before {self._failed_baseline_in}"
                )
            else:
                judged = self._run(self._chosen[name], [each for each in self._plan if each.experiment == name])
            self._recordings[name] = Recording(name, judged or self._judge(name)[0])
        return self._recordings[name]

    def _judge(self, name: str) -> tuple[list[Verdict], dict[int, attempts.RepeatCause]]:
        """Return an experiment's verdicts so far, and the planned rounds that need another attempt."""
        recorded = read_run(self.folder, only=name)
        promised = run_promises.promises_in_force(self.folder)
        checked = experiment_verdicts.judge_rounds(recorded, recorded.experiments[0], promised)
        judged = experiment_verdicts.judge_experiment(recorded, recorded.experiments[0], promised, checked)
        return judged, attempts.rounds_to_repeat(checked, self._options.strict, self._options.slow_machine)

    def _run(self, chosen: Experiment, planned: list[PlannedRound]) -> list[Verdict]:
        """Run the rounds, repeat each up to twice if it needs another attempt, and return the verdicts."""
        due = planned
        repeats_left = verdicts.TIMING_REPEATS if _can_repeat(chosen) else 0
        while True:
            try:
                all_ended = self._finish(chosen, due)
            except KeyboardInterrupt:
                self._interrupted(due)
                raise
            judged, causes = self._judge(chosen.name)
            repeated = [each for each in planned if each.round in causes]
            if not (all_ended and repeated and repeats_left):
                return judged
            repeats_left -= 1
            next_number = due[-1].round + 1
            due = []
            for number, each in enumerate(repeated, next_number):
                self._progress(f"{chosen.name}: round {each.round} is repeated, because {causes[each.round]}")
                due.append(
                    replace(plan.repeat_of(each, number), retimes=causes[each.round] is attempts.RepeatCause.UNTIMED)
                )

    def _finish(self, chosen: Experiment, due: list[PlannedRound]) -> bool:
        """Run the rounds and return whether all ended. New clients start after a false start or our own trouble."""
        wait_for_disk_space(self.folder)
        try:
            weakened = self._options.weakened
            run_rounds(self._target, self.folder, chosen, due, weakened, self._progress, self._interlude, self._rates)
        except (Timeout, PlatformError) as error:
            unfinished = [each for each in due if not self._has_ended(each)]
            if isinstance(error, RecordingDamaged):
                return not unfinished or self._finish(chosen, unfinished)
            if not unfinished:
                self._progress(f"{chosen.name}: after the last round: {error}")
            elif isinstance(error, FalseStart) and len(unfinished[0].false_starts) < verdicts.TIMING_REPEATS:
                self._progress(f"{chosen.name}: round {unfinished[0].round} starts again with new clients: {error}")
                return self._finish(chosen, [set_aside(self.folder, unfinished[0], error), *unfinished[1:]])
            elif isinstance(error, FalseStart) and error.slowness:
                set_aside(self.folder, unfinished[0], error)
                self._stop(f"{MACHINE_TOO_SMALL_TEXT} (work took {error.slowness:.1f} times as long)")
            else:
                self._ended_early(chosen, unfinished[0], str(error))
                if isinstance(error, FailedBaseline) and not unfinished[0].repeats:
                    self._failed_baseline_in = chosen.name
            return False
        return True

    def _has_ended(self, planned: PlannedRound) -> bool:
        return round_facts.exists(self.folder / planned.folder)

    def _stop(self, cause: str) -> None:
        """End the load and drop the remaining rounds from the plan. Finished rounds keep their verdicts."""
        self._interlude.end()
        option = self._target.option_for_fewer_servers()
        fewer = f"leave out the optional parts ({option})" if option else "leave out parts of the platform"
        why = f"{cause}; {fewer}, end other programs, or use a faster machine"
        self._progress(f"The run stops, because {why}.")
        planned = self._plan
        self._plan = [each for each in planned if self._has_ended(each) or each.experiment in self._recordings]
        begun = {each.experiment for each in self._plan}
        self._not_run = {each.experiment: _STOPPED for each in planned if each.experiment not in begun} | self._not_run
        plan.write(self._plan, self._options.seed, self.folder, self._not_run, stopped=why)

    def _interrupted(self, due: list[PlannedRound]) -> None:
        """Set an unfinished repeat aside, so that the planned rounds are still judged."""
        for each in due:
            folder = self.folder / each.folder
            if each.repeats and folder.exists() and not self._has_ended(each):
                folder.rename(folder.with_name(f"interrupted-{each.round:02d}"))

    def _ended_early(self, chosen: Experiment, ended: PlannedRound, why: str) -> None:
        """Record why a round ended early, and print that with the command that repeats it.

        A repeat without a fault says nothing about the platform, so the original round still counts.
        """
        folder = self.folder / ended.folder
        folder.mkdir(parents=True, exist_ok=True)
        write_round_facts(
            self.folder, ended, chosen, health_check.not_begun_facts(self._target, folder), ended_early=why
        )
        events = read_events(folder / TIMELINE)
        fault_took_effect = any(event.data.get("event") == "bitten" for event in events)
        if ended.repeats and not fault_took_effect:
            folder.rename(folder.with_name(f"without-fault-{ended.round:02d}"))
        self._progress(f"{ended.experiment}: round {ended.round} ended early: {why}; repeat it with: {ended.command}")


def _recorded_options(options: Options, folder: Path | None, chosen: list[str], possible: list[str]) -> dict[str, Any]:
    """Return the `options` of run.json. `possible` are those of the `chosen` experiments that can run here."""
    recorded = {name: getattr(options, name) for name in ("seed", "rounds", "weakened", "strict")}
    flags = ("confirm", "slow_machine", "deletes_data", "if_possible")
    recorded |= {name: True for name in flags if getattr(options, name)}
    if folder and folder.name.endswith(reruns.SECOND_RUN_SUFFIX):
        recorded["second_try_after_failed_run"] = folder.name.removesuffix(reruns.SECOND_RUN_SUFFIX)
    if options.needs_all:
        recorded[ASKED_FOR] = chosen
    return recorded | {"experiments": possible}


def _can_repeat(chosen: Experiment) -> bool:
    """Return whether a round may run again. A storm lasts as long as the user asked, and a test's block runs once."""
    return chosen.sees_recovery and not chosen.storm_s and for_pytest.BLOCK_FOLDER_VARIABLE not in os.environ
