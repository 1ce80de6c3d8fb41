"""The command line: `chaosblink up`, `status`, `watch`, `run`, `conformance`, `load`, `doctor`, `down`, ..."""

from __future__ import annotations

import sys
from pathlib import Path

import click

from blinkchamber.cli import doctor, hunt_command, platform_commands
from chaosblink import __version__, environment, terminal
from chaosblink.cli import cluster_commands, combine_command, completion, run_commands, signoff_commands
from chaosblink.cli.help_page import ByTask
from chaosblink.locations import ROOT, RUNS
from chaosblink.ownership import give_back_at_exit
from chaosblink.version import UNKNOWN, commit


def _print_version(context: click.Context, _option: click.Parameter, asked: bool) -> None:
    if asked:
        built_from = "" if commit() == UNKNOWN else f" ({commit()})"
        click.echo(f"chaosblink, version {__version__}{built_from}")
        context.exit()


@click.group(cls=ByTask, context_settings={"help_option_names": ["-h", "--help"]})
@click.option(
    "--version",
    is_flag=True,
    is_eager=True,
    expose_value=False,
    callback=_print_version,
    help="Show the version, the commit it was built from, and exit.",
)
def main() -> None:
    """Kill BlinkChamber's leaders under login load and prove with numbers what held.

    \b
    Getting started:
      chaosblink up              bring a local platform up (about half a minute)
      chaosblink status          show leaders and health
      chaosblink run --rounds 1  kill every leader once, write a report
      chaosblink down            remove the platform
    """
    environment.isolate()
    terminal.use_utf8()
    give_back_at_exit(ROOT)
    give_back_at_exit(Path(sys.prefix))  # or users could not remove what Python compiled there as root
    give_back_at_exit(RUNS.parents[1], RUNS.parent.name)


_MODULES = (
    platform_commands,
    run_commands,
    hunt_command,
    signoff_commands,
    doctor,
    completion,
    cluster_commands,
    combine_command,
)
main.add_by_task(each for module in _MODULES for each in vars(module).values() if isinstance(each, click.Command))
