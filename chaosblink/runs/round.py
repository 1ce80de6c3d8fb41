"""Runs the rounds of one experiment, one after another. Each injects the experiment's fault once (`round_steps`).

Some clients record throughout all rounds (`streams`), and the test data of all clients is removed at the end
(`scratch`). A round that ends before its fault, for a reason outside the platform, is a *false start* and may be
started again. *Our own trouble* is a recording process that has died, or our disk being full.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path

from chaosblink.clients import extras
from chaosblink.experiments import storm_plan
from chaosblink.experiments.experiment import Experiment
from chaosblink.experiments.plan import PlannedRound
from chaosblink.experiments.single_points import SinglePointExperiment
from chaosblink.platforms import PlatformError, Target
from chaosblink.recording.files import GO_FILE
from chaosblink.report.console import RoundLine
from chaosblink.runs import evidence, false_start, health_check, scratch, scratch_ledger
from chaosblink.runs.background_clients import BackgroundClients, LoginHandover
from chaosblink.runs.own_trouble import RecorderWatchdog, remove_torn_lines, wait_for_disk_space
from chaosblink.runs.rates import Rates
from chaosblink.runs.round_steps import RoundAttempt


def run_rounds(
    target: Target,
    run: Path,
    experiment: Experiment,
    planned: list[PlannedRound],
    weakened: bool,
    progress: Callable[[str], None],
    interlude: LoginHandover | None = None,
    rates: Rates | None = None,
) -> None:
    """Run an experiment's rounds under load, and record each one. `weakened` skips the check of the steady state.

    `run` is the run's folder. `interlude` keeps logins going between two experiments. `rates` default to the run's.

    Raise FailedBaseline or Timeout if the platform is not ready, or FalseStart if the machine may be the cause.
    Raise PlatformError if no fault was injected. Other errors after a fault are recorded for the checkers.
    Our own trouble raises FalseStart before a fault, and OwnTrouble once the spoilt round is recorded.
    """
    if experiment.broken:
        raise PlatformError(experiment.broken)
    # The platform's plug-in may have to prepare each round, for example by moving the victims to another node.
    prepare = partial(extras.for_target(target).prepare, experiment.content.get("controls", []), run / experiment.name)
    needs_preparation = prepare()  # this call prepares the first round
    if needs_preparation and interlude:
        interlude.end()  # the preparation may interrupt logins on purpose
    streams = BackgroundClients(target, run, experiment, interlude, rates)
    first = planned[0]
    folders = [run / each.folder for each in planned]
    with scratch.cleaning_up_afterwards(target, streams, progress) as specs_to_clean_up, ExitStack() as running:
        # These two run after the streams have ended and added their lines to the rounds' files.
        running.callback(evidence.redact_and_seal, folders)
        running.callback(evidence.write_event_logs, folders)
        with (
            _false_start_if_recording_fails(streams.lookout, run, first),
            false_start.raising_if_cpu_saturated(folders[0] / GO_FILE),
        ):
            running.enter_context(streams)
        for current, folder in zip(planned, folders, strict=True):
            progress(_announcement(current, planned[-1].round, experiment))
            with _false_start_if_recording_fails(streams.lookout, run, current):
                if needs_preparation and current is not first:
                    streams.outside_rounds(prepare)
                if experiment.storm_s:
                    progress(storm_plan.plan_text(target, current.seed, experiment.storm_s, current.command))
                with (
                    health_check.checking_health(target, folder, weakened, progress),
                    false_start.raising_if_cpu_saturated(folder / GO_FILE),
                ):
                    under_way = RoundAttempt(target, run, experiment, current, streams, progress)
                    scratch_ledger.add_notes(target, under_way.clients.spec)
                    specs_to_clean_up.append(under_way.clients.spec)
                    under_way.run(weakened)
        streams.until_recovered()


@contextmanager
def _false_start_if_recording_fails(lookout: RecorderWatchdog, run: Path, current: PlannedRound) -> Iterator[None]:
    """Turn an error before the round's fault into FalseStart if we had trouble of our own."""
    try:
        yield
    except Exception as error:  # a full disk causes errors of any type
        fault_was_released = (run / current.folder / GO_FILE).exists()
        if fault_was_released or not (trouble := lookout.look(error)):
            raise
        wait_for_disk_space(run)
        remove_torn_lines(run / current.folder)
        raise false_start.FalseStart(trouble["why"]) from None


def _announcement(current: PlannedRound, rounds: int, experiment: Experiment) -> RoundLine:
    """Return the line that tells the user which round begins."""
    if current.repeats:
        which = f"round {current.repeats} again"
    elif isinstance(experiment, SinglePointExperiment) and rounds == 1 and experiment.turn:
        which = experiment.turn  # such as `server 2 of 5`
    else:
        which = f"round {current.round} of {rounds}"
    line = RoundLine(f"{current.experiment}: {which}")
    line.planned = not current.repeats  # only planned rounds advance the progress display
    return line
