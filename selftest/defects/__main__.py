"""The command behind `tox -e defects`."""

from __future__ import annotations

import datetime
import json
import os
import signal
import sys
import textwrap
import time
from pathlib import Path

import click

from chaosblink.cli.options import one_line_errors
from chaosblink.instances import PlatformError
from chaosblink.judgement.verdicts import TIMING_REPEATS
from chaosblink.system.locations import ROOT
from chaosblink.system.ownership import give_back_at_exit
from selftest.defects import catalog, planting


@click.command()
@click.argument("names", nargs=-1, metavar="[DEFECT]...")
@click.option("--sample", type=int, metavar="NUMBER", help="Plant three quick defects, which the number chooses.")
@click.option("--list", "listing", is_flag=True, help="List the defects and run nothing.")
@click.option("--set", "settings", multiple=True, metavar="KEY=PATH", help="A program that some defects need.")
@one_line_errors
def main(names: tuple[str, ...], sample: int | None, listing: bool, settings: tuple[str, ...]) -> None:
    """Plant each DEFECT, or all of them, and require the suite to notice.

    Exit code 0 when all were detected, 1 when one was not, 2 when no run was possible.
    """
    if names and sample is not None:
        raise PlatformError("--sample chooses the defects itself: leave out the names")
    chosen, now = catalog.load(names), datetime.datetime.now(datetime.UTC)
    if sample is not None:
        chosen = catalog.sample(chosen, sample)
    if listing:
        click.echo("\n".join(f"{name:36}{defect.title}" for name, defect in chosen.items()))
        return
    wanted, chosen = chosen, catalog.with_programs(chosen, settings)
    for name in sorted(wanted.keys() - chosen.keys()):
        lack = f"{name} needs " + " ".join(f"--set {key}=PATH" for key in wanted[name].needs)
        if names:
            raise PlatformError(lack)
        click.echo(f"left out: {lack}")
    for number in (signal.SIGTERM, signal.SIGHUP):  # clean up as after Ctrl-C
        signal.signal(number, signal.default_int_handler)
    give_back_at_exit(ROOT, "reports")
    folder = ROOT / "reports" / "defects" / f"{now:%Y%m%d-%H%M%S}-{os.getpid()}"
    folder.mkdir(parents=True)
    missed = [name for name, defect in chosen.items() if not detect(name, defect, folder)]
    click.echo(f"{len(chosen) - len(missed)} of {len(chosen)} defects detected; runs and logs: {folder}")
    if missed:
        click.echo(f"repeat the others with: tox -e defects -- {' '.join(missed)}")
    sys.exit(1 if missed else 0)


def detect(name: str, defect: catalog.Defect, folder: Path) -> bool:
    """Run rounds until one detects the defect or none is left; print each, and append it to results.jsonl.

    A round that the machine was too slow to time says nothing about the suite. It is repeated, as in any run.
    """
    click.echo(f"{name}: {defect.title}")
    number, rounds = 0, defect.rounds
    while (number := number + 1) <= rounds:
        began = time.monotonic()
        verdict, why, *facts = planting.attempt(defect, number, folder / f"{name}-{number}")
        detected, seconds = defect.detected_by(verdict, why, *facts), round(time.monotonic() - began)
        click.echo(f"  {'detected' if detected else 'NOT DETECTED'} in round {number} of {rounds} ({seconds} s)")
        click.echo(f"  {defect.breaks}: {verdict}: {textwrap.shorten(why, 300)}")
        row = {"defect": name, "round": number, "detected": detected, "seconds": seconds}
        with (folder / "results.jsonl").open("a") as results:
            print(json.dumps(row | {"verdict": verdict, "why": why}), file=results)
        if detected:
            return True
        click.echo(f"  expected: {defect.verdict}: {defect.because or list(defect.finds)}")
        if verdict == "not timed":
            rounds = min(rounds + 1, defect.rounds + TIMING_REPEATS)
    return False


if __name__ == "__main__":
    main(prog_name="tox -e defects --")
