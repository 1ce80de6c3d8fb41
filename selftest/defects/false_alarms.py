"""Adds up the rounds of sound platforms to one statement about false alarms: `tox -e false-alarms`."""

from __future__ import annotations

import sys
from collections import Counter
from collections.abc import Iterator
from dataclasses import replace
from math import ceil, exp, lgamma, log, log1p
from pathlib import Path

import click

from chaosblink.cli.options import one_line_errors
from chaosblink.instances import PlatformError
from chaosblink.judgement import run_promises
from chaosblink.judgement.experiment_verdicts import judge_experiment
from chaosblink.recording.files import RUN
from chaosblink.recording.recorded_run import Run, read_run
from chaosblink.recording.run_facts import SHARDS
from chaosblink.recording.verdicts import Verdict
from chaosblink.system.locations import RUNS_FOLDER
from selftest.defects.planting import PLANTED

CONFIDENCE = 0.95


def upper_bound(alarms: int, rounds: int) -> float:
    """Return the one-sided Clopper-Pearson bound: the rate at which so few alarms have a chance of only 5 %."""
    ways = [lgamma(rounds + 1) - lgamma(k + 1) - lgamma(rounds - k + 1) for k in range(alarms + 1)]
    low, high = 0.0, 1.0
    for _ in range(40):
        rate = (low + high) / 2
        chance = sum(exp(way + k * log(rate) + (rounds - k) * log1p(-rate)) for k, way in enumerate(ways))
        low, high = (rate, high) if chance > 1 - CONFIDENCE else (low, rate)
    return high


def statement(alarms: int, rounds: int) -> str:
    """Return the sentence, with the bound rounded up."""
    percent = ceil(round(1000 * upper_bound(alarms, rounds), 6)) / 10
    return f"{alarms} of {rounds} rounds: at most {percent:g} % false alarms, {100 * CONFIDENCE:g} % confidence"


def judged_rounds(run: Run) -> Iterator[tuple[Path, list[Verdict]]]:
    """Judge each planned round alone, together with its repeats, by the promises of its run."""
    known = run_promises.promises_in_force(run.folder)
    for experiment in run.experiments:
        for planned in (each for each in experiment.rounds if each.repeats is None):
            repeats = [each for each in experiment.rounds if each.repeats == planned.number]
            yield planned.folder, judge_experiment(run, replace(experiment, rounds=[planned, *repeats]), known)


def sound_runs(folders: tuple[Path, ...]) -> Iterator[Run]:
    """Yield each run in or below the folders once, unless its platform was broken on purpose."""
    seen = set()
    for file in sorted(file for folder in folders for file in folder.rglob(RUN)):
        run = read_run(file.parent)
        identity = (run.facts.get("wall"), run.facts.get("monotonic_ns"), run.facts.get("seed"))
        if run.problems:
            raise PlatformError(f"{run.folder}: {'; '.join(run.problems.values())}; name only complete runs")
        if (run.facts.get("options") or {}).get("weakened") or str(run.facts.get("commit")).endswith(PLANTED):
            click.echo(f"left out, broken on purpose: {run.folder}")
        elif SHARDS in run.facts:
            click.echo(f"left out, a copy of its shards: {run.folder}")
        elif identity not in seen:
            seen.add(identity)
            yield run


@click.command()
@click.argument("folders", nargs=-1, metavar="[FOLDER]...", type=click.Path(exists=True, path_type=Path))
@one_line_errors
def main(folders: tuple[Path, ...]) -> None:
    """Count the false alarms of all runs in or below each FOLDER [default: reports/runs].

    Exit code 0 without a false alarm, 1 with one, 2 without a round.
    """
    count: Counter[str] = Counter()
    for run in sound_runs(folders or (RUNS_FOLDER,)):
        for folder, verdicts in judged_rounds(run):
            broken = [each for each in verdicts if each.verdict in ("fail", "unknown")]
            untimed = any(each.verdict == "not timed" for each in verdicts)
            count.update(rounds=1, alarms=int(bool(broken)), untimed=int(untimed))
            if broken:
                click.echo(f"{folder}: {broken[0].promise}: {broken[0].why}")
    if not count["rounds"]:
        raise PlatformError("there is no round of a sound platform: run `make chaos`, or name a folder with runs")
    click.echo(statement(count["alarms"], count["rounds"]))
    click.echo(f"rounds with a promise that was not timed: {count['untimed']}")
    sys.exit(1 if count["alarms"] else 0)


if __name__ == "__main__":
    main(prog_name="tox -e false-alarms --")
