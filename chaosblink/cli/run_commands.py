"""Commands that test the platform and judge it: `run`, `conformance`, `soak`, `procedures`, `load`, `report`."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from dataclasses import fields
from functools import partial
from pathlib import Path
from typing import Any

import click

from chaosblink.cli import completion
from chaosblink.cli.help_page import BySubject
from chaosblink.cli.options import (
    Duration,
    clear_errors,
    name_option,
    or_in_cluster,
    platform_option,
    progress,
    values_options,
)
from chaosblink.cli.programs import exit_code_of
from chaosblink.cli.signoff_commands import earlier_options
from chaosblink.platforms import TARGET, PlatformError, open_target
from chaosblink.platforms.holding import holding
from chaosblink.runs.options import Options


def _options_of_a_run(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add the options for all settings of a run."""
    for choice in reversed(fields(Options)):
        least = choice.metadata["least"]
        kind: dict[str, Any] = {
            "type": click.IntRange(least) if least else int,
            "metavar": "N",
            "show_default": choice.default is not None,
        }
        if isinstance(choice.default, bool):
            kind = {"is_flag": True}
        elif choice.name == "storm":
            kind = {"type": Duration(whole=True)}
        elif choice.name == "experiments":
            kind = {"multiple": True, "metavar": "NAME", "shell_complete": completion.experiments}
        elif isinstance(choice.default, tuple):
            kind = {"multiple": True, "metavar": "FILE" if choice.name == "var_files" else "NAME=VALUE"}
        text = choice.metadata["help"]
        command = click.option(choice.metadata["flag"], choice.name, default=choice.default, help=text, **kind)(command)
    return command


@click.command(cls=BySubject)
@name_option
@click.argument("named", nargs=-1, metavar="[EXPERIMENT]...", shell_complete=completion.experiments)
@platform_option
@_options_of_a_run
@click.option("--list", "listing", is_flag=True, help="List the experiments and run nothing.")
@click.option("--keep", is_flag=True, help="Leave the platform up afterwards.")
@earlier_options
@clear_errors
@values_options
def run(
    name: str, named: tuple[str, ...], listing: bool, keep: bool, overrides: tuple[str, ...], **choices: Any
) -> None:
    """Run experiments on the platform and write the report.

    An EXPERIMENT is a name (`--list` shows all) or a file of your own: .yaml, .yml or .json. Without one, the default
    experiments are run.

    Uses the running platform if there is one; otherwise starts one and removes it at the end.
    With --confirm, the second run gets its own report; lost data fails without a second run.
    If a busy or slow machine explains a missed time limit, that fails the run only with --strict.
    With --slow-machine, a run fails only if data is lost, a service never recovers or a verdict is unknown.
    Exit code 0 when every promise was kept, 1 when one was broken or could not be judged, 2 when no run was possible.
    """
    from chaosblink.judgement import promises
    from chaosblink.report.earlier import Earlier
    from chaosblink.runs import experiment
    from chaosblink.runs.run import run as run_chaos

    file = choices.pop("file")
    if file:
        from chaosblink.runs import from_file
    if listing:
        click.echo(from_file.table(file) if file else experiment.table(partial(click.echo, err=True)))
        return
    choices["experiments"] += named
    promises.load()  # report its mistakes now, not after minutes of kills
    earlier = Earlier.named(choices.pop("baseline"), choices.pop("history"))
    if (choices["variables"] or choices["var_files"]) and (file or os.environ.get(TARGET, "local") != "local"):
        raise PlatformError("--var and --var-file need a local platform: write the values into the experiment's file")
    if file and (keep or overrides):
        raise PlatformError("--platform installs nothing: leave out --keep, --set and --values")
    if file:
        sys.exit(from_file.run(name, file, Options(**choices), progress(), earlier))
    sys.exit(run_chaos(name, Options(**choices), keep, overrides, progress(), earlier))


@click.command()
@name_option
@click.option("--suite", "names", multiple=True, metavar="NAME", help="Run only this folder of suites/ (repeatable).")
@click.option(
    "--into",
    type=click.Path(exists=True, file_okay=False, writable=True, path_type=Path),
    help="Folder of a chaos run: its report then also shows these verdicts [default: a new folder].",
)
@click.option("-n", "--workers", default=None, type=click.IntRange(0), help="Parallel tests [default: 3].")
@click.option("--confirm", is_flag=True, help="Rerun failed tests once; fail only if they fail again.")
@click.option("--keep", is_flag=True, help="Leave the platform up afterwards.")
@clear_errors
@values_options
def conformance(name: str, **options: Any) -> None:
    """Test the rules that a healthy platform keeps: quorum, roles, policies, separation, TLS, secrets, live bounds.

    Uses the running platform if there is one; otherwise starts one and removes it at the end.
    Exit code 0 when everything holds (or is not run here), 1 when something does not, 2 when no run was possible.
    """
    from blinkchamber.conformance.job import run_conformance
    from chaosblink.signoff.signature import check_unsigned

    if options["into"]:
        check_unsigned(options["into"])
    sys.exit(run_conformance(name, progress=progress(), **options))


@click.command()
@name_option
@click.option("--events", type=click.IntRange(1), help="How many events to send [default: 100000].")
@click.option("--mails", type=click.IntRange(1), help="Send this many mails instead.")
@click.option("--films", type=click.IntRange(1), help="Upload this many films instead; each is converted.")
@click.option("--seed", default=1, show_default=True, help="Decides the order and targets of the kills.")
@click.option("--keep", is_flag=True, help="Leave the platform up afterwards.")
@clear_errors
@values_options
def soak(name: str, events: int | None, mails: int | None, films: int | None, **options: Any) -> None:
    """Send thousands of events, mails or films while their servers are killed.

    Exit code 0 when each arrived once (events also in order), 1 when not, 2 when no run was possible.
    """
    from blinkchamber.conformance.job import run_soak

    chosen = {what: number for what, number in (("events", events), ("mails", mails), ("films", films)) if number}
    if len(chosen) > 1:
        raise PlatformError("one kind at a time: --events, --mails or --films")
    options["what"], options["number"] = next(iter(chosen.items()), ("events", 100_000))
    sys.exit(run_soak(name, progress=progress(), **options))


@click.command()
@name_option
@click.option("-k", "only", default="", metavar="EXPRESSION", help="Run only the matching tests (pytest's -k).")
@clear_errors
def procedures(name: str, only: str) -> None:
    """Test the owner's commands on a cluster, from here and with your own rights: status, backup, restore, scale.

    Needs kubectl. Exit code 0 when each did what it should (or is not run here), 1 when one did not, 2 when no run was
    possible.
    """
    from blinkchamber.conformance.job import run_procedures

    sys.exit(run_procedures(name, only))


@click.command(context_settings={"ignore_unknown_options": True})
@name_option
@click.option("--find-knee", is_flag=True, help="Add users until throughput stops growing; writes a page.")
@click.option("--step-s", default=None, type=Duration(5), help="Time per step [with --find-knee: 12s].")
@click.option("--mix", default="everyday", help="What users do: everyday, or logins alone (loadtests/mix.py).")
@click.option("--workers", default="", metavar="N[,N...]", help="In a cluster: use N Locust pods, each number in turn.")
@click.argument("options", nargs=-1, type=click.UNPROCESSED, metavar="[LOCUST_OPTIONS]...")
@clear_errors
def load(name: str, find_knee: bool, step_s: float | None, mix: str, workers: str, options: tuple[str, ...]) -> None:
    """Put load on a platform that is up, from Locust's web page or headless, or search for the platform's knee.

    \b
      chaosblink load                                          http://127.0.0.1:8089
      chaosblink load --headless --users 20 --run-time 60s --shape step
      chaosblink load --find-knee
      chaosblink load --target kind --workers 1,2,4            logins per second with so many pods

    All other options are Locust's; --shape is steady, step or spike.
    """
    from blinkchamber.load import measure
    from chaosblink.clients import locust

    if mix not in measure.mixes():
        raise PlatformError(f"no mix {mix!r}; there are {', '.join(measure.mixes())}")
    if find_knee and options:
        raise PlatformError(f"--find-knee chooses Locust's options itself; leave out {' '.join(options)}")
    if workers:
        if find_knee or options:
            raise PlatformError("--workers sets its own load; leave out all options except --mix")
        from blinkchamber.cluster import cluster_life

        if not (cluster := cluster_life.of(name)):
            raise PlatformError("--workers needs a cluster: --target kind, or --context NAME")
        click.echo(cluster.load(workers, mix, progress()))
        return
    chosen = ("--mix", mix, *(("--step-s", str(step_s)) if step_s else ()), *options)
    or_in_cluster(name, "load", *(["--find-knee"] if find_knee else []), *chosen)
    target = open_target(name)
    if find_knee:
        from blinkchamber.load import load_page, measure
        from chaosblink.runs import run_folder

        run_folder.check_parent()
        with holding(target):
            folder = run_folder.place("load")
            file = measure.find_knee(target, folder, measure.Plan(step_s or 12.0, mix=mix), progress())
        click.echo(f"{measure.concluded(file)}\n{file}\nreport: {load_page.render(folder)}")
        return
    here = [] if "--headless" in options else ["--web-host", "127.0.0.1"]
    measure.check_ports([*here, *chosen])
    command = measure.command(target, *here, *chosen)
    sys.exit(exit_code_of(command, {**os.environ, **locust.environment(target)}))


@click.command()
@click.argument("run", metavar="FOLDER", type=click.Path(exists=True, file_okay=False, path_type=Path))
@click.option(
    "--promises", type=click.Path(path_type=Path), metavar="FILE", help="Judge the run by this file's promises."
)
@earlier_options
@clear_errors
def report(run: Path, promises: Path | None, baseline: Path | None, history: Path | None) -> None:
    """Judge a run again from its folder alone, write its report and print the verdict (for `--find-knee`: a page).

    A run is judged by the promises stored with it; `--promises platform/promises.yaml` uses today's instead.
    Exit code 0 when every promise was kept, 1 when one was broken or could not be judged, 2 when the folder has no run.
    """
    from blinkchamber.load import load_page
    from chaosblink.judgement.promises import ask
    from chaosblink.judgement.recorded_run import check_folder
    from chaosblink.report.earlier import Earlier, check_distinct
    from chaosblink.report.publish import kept, print_table, publish, writable
    from chaosblink.signoff.signature import is_signed

    if not (run / load_page.KNEE).exists():
        check_folder(run)
    check_distinct(baseline, run)
    earlier = Earlier.named(baseline, history)
    if (place := writable(run)) != run:
        click.echo(f"{run} is {'signed' if is_signed(run) else 'not writable'}: its report goes to {place}", err=True)
        run = place
    if (run / load_page.KNEE).exists():
        click.echo(load_page.render(run))
        return
    ask(run, promises)
    page = publish(run, earlier)
    print_table(run)
    click.echo(f"report: {page}")
    sys.exit(earlier.exit_code(run) if kept(run) else 1)
