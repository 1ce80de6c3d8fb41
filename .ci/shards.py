"""Divides the experiments of one of the nightly's parts into shards, for a pipeline that starts the runs itself.

shards.py REPORT names           every experiment of the report
shards.py REPORT shard 2 5       the arguments of `chaosblink run` for the second of five shards
"""

from __future__ import annotations

import sys
from pathlib import Path

import click

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from chaosblink.cli.options import one_line_errors_for
from chaosblink.instances import PlatformError
from nightly.parts import PARTS, Experiments, Size
from nightly.shards import split

REPORTS = {name: part for name, part in PARTS.items() if isinstance(part, Experiments)}
REPORTS["vault"] = REPORTS["gate"]


@click.command(help=__doc__)
@click.argument("report", type=click.Choice(list(REPORTS)))
@click.argument("what", type=click.Choice(["names", "shard"]))
@click.argument("number", type=click.IntRange(1), default=1)
@click.argument("count", type=click.IntRange(1), default=1)
@click.option("--rounds", type=click.IntRange(1), envvar="ROUNDS", help="[default: what each file says]")
@one_line_errors_for("shards.py", "nothing was changed")
def main(report: str, what: str, number: int, count: int, rounds: int | None) -> None:
    """Print one word per line; nothing for a shard without experiments."""
    part = REPORTS[report]
    for name, why in part.left_out(Size()).items():
        click.echo(f"::warning::{name} is left out, because {why}", err=True)
    if not (experiments := part.chosen(Size())):
        raise PlatformError(f"the report {report} has no experiment: check the tags in experiments/")
    if what == "names":
        click.echo("\n".join(each.name for each in experiments))
        return
    if number > count:
        raise PlatformError(f"there is no shard {number} of {count}: count from 1 to {count}")
    if shard := split([each for each in experiments if not each.why_broken], count, rounds)[number - 1]:
        options = [*part.options(Size()), *([f"--rounds={rounds}"] if rounds else [])]
        click.echo("\n".join([*options, *(each.name for each in shard)]))


if __name__ == "__main__":
    main()
