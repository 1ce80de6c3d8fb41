"""Divides the experiments of one of the nightly's reports into shards that take about equally long.

shards.py REPORT names           every experiment of the report
shards.py REPORT shard 2 5       the arguments of `chaosblink run` for the second of five shards
"""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from itertools import chain

import click

from chaosblink.cli.options import clear_errors_of
from chaosblink.instances import PlatformError
from chaosblink.judgement import promises
from chaosblink.runs import experiment
from chaosblink.runs.experiment import DEFAULT, Experiment

STAGED = "staged"
UNKNOWN_S = 120
"""Seconds that are assumed for a round whose file does not say."""
LONGEST_S = 80 * 60
"""The most seconds of planned rounds in a shard. Each may be repeated twice, and GitHub ends a job after six hours."""


@dataclass(frozen=True, slots=True)
class Report:
    """Which experiments a report has, and with which options of `chaosblink run`."""

    has: Callable[[Experiment], bool]
    options: str

    def is_too_heavy(self, each: Experiment) -> bool:
        """Return whether `--all` would leave out an experiment, because kind has too few cores on this machine."""
        return "--target kind" in self.options and each.kind_cores > (os.cpu_count() or 1)


REPORTS = {
    "openbao": Report(lambda each: DEFAULT in each.tags, "--strict --load 35% --set vault.product=openbao"),
    "vault": Report(lambda each: DEFAULT in each.tags, "--strict --load 35% --set vault.product=vault"),
    STAGED: Report(lambda each: STAGED in each.tags, "--strict --set vault.product=vault"),
    "all-local": Report(lambda each: not each.needs_cluster, "--strict --set vault.product=vault"),
    "all-kind": Report(lambda each: not each.needs_local, "--strict --target kind --set vault.product=vault"),
}


def chosen(report: str) -> list[Experiment]:
    """Return a report's experiments. A broken file counts as one, so that the report fails without it."""
    found = experiment.every(lambda line: click.echo(line, err=True))
    own = [each for each in found if each.broken or REPORTS[report].has(each)]
    for each in filter(REPORTS[report].is_too_heavy, own):
        click.echo(f"::warning::{each.name} is left out, because it needs {each.kind_cores} cores on kind", err=True)
    return [each for each in own if not REPORTS[report].is_too_heavy(each)]


def seconds(experiments: Sequence[Experiment], rounds: int | None) -> int:
    """Return how long the planned rounds of these experiments take."""
    return sum((each.seconds or UNKNOWN_S) * (rounds or each.rounds) for each in experiments)


def split(experiments: Sequence[Experiment], count: int, rounds: int | None) -> list[list[Experiment]]:
    """Return `count` shards; the longest group that is left always goes to the shortest shard."""
    shards: list[list[Experiment]] = [[] for _ in range(count)]
    for group in sorted(_groups(experiments), key=lambda group: -seconds(group, rounds)):
        min(shards, key=lambda shard: seconds(shard, rounds)).extend(group)
    return shards


def _groups(experiments: Sequence[Experiment]) -> list[list[Experiment]]:
    """Keep each switchover with the crash that a promise compares it with, because both need the same machine."""
    groups = [[each] for each in experiments]
    for promise in promises.load():
        if crash := promise.arguments.get("crash"):
            linked = [group for group in groups if {crash, *promise.experiments} & {each.name for each in group}]
            groups = [group for group in groups if group not in linked] + [[*chain(*linked)]]
    return groups


@click.command(help=__doc__)
@click.argument("report", type=click.Choice(list(REPORTS)))
@click.argument("what", type=click.Choice(["names", "shard"]))
@click.argument("number", type=click.IntRange(1), default=1)
@click.argument("count", type=click.IntRange(1), default=1)
@click.option("--rounds", type=click.IntRange(1), envvar="ROUNDS", help="[default: what each file says]")
@clear_errors_of("shards.py", "nothing was changed")
def main(report: str, what: str, number: int, count: int, rounds: int | None) -> None:
    """Print one word per line; nothing for a shard without experiments."""
    experiments = chosen(report)
    if not experiments:
        raise PlatformError(f"the report {report} has no experiment: check the tags in experiments/")
    if what == "names":
        click.echo("\n".join(each.name for each in experiments))
        return
    if number > count:
        raise PlatformError(f"there is no shard {number} of {count}: count from 1 to {count}")
    shard = split([each for each in experiments if not each.broken], count, rounds)[number - 1]
    planned = seconds(shard, rounds)
    print(f"shard {number} of {count}: {len(shard)} experiments, {planned // 60} min of rounds", file=sys.stderr)
    if planned > LONGEST_S:
        print("::warning::this shard may not end in time: add shards in nightly.yml", file=sys.stderr)
    if shard:
        options = [*REPORTS[report].options.split(), *([f"--rounds={rounds}"] if rounds else [])]
        click.echo("\n".join([*options, *(each.name for each in shard)]))


if __name__ == "__main__":
    main()
