"""Commands that test BlinkChamber besides `run`: `conformance`, `soak`, `procedures`, `load`, `hunt`.

Commands import what they need only when they run, so that the help appears quickly. `overrides` are the user's --set
and --values.
"""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import Any

import click

from blinkchamber.cli.options import delegate_to_cluster_and_exit, platform_options, values_options
from blinkchamber.cli.programs import exit_code_of
from chaosblink.cli.options import Duration, progress_printer
from chaosblink.platforms import PlatformError, Target, open_target
from chaosblink.platforms.holding import exclusive_use


@click.command()
@platform_options
@click.option("--suite", "names", multiple=True, metavar="NAME", help="Run only this folder of suites/ (repeatable).")
@click.option(
    "--into",
    type=click.Path(exists=True, file_okay=False, writable=True, path_type=Path),
    help="Add the verdicts to this run's report; earlier failures there stay [default: a new folder].",
)
@click.option("-n", "--workers", default=None, type=click.IntRange(0), help="Parallel tests [default: 3].")
@click.option("--confirm", is_flag=True, help="Rerun failed tests once; fail only if they fail again.")
@click.option("--keep", is_flag=True, help="Leave the platform up afterwards.")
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
    sys.exit(run_conformance(name, progress=progress_printer(), **options))


@click.command()
@platform_options
@click.option("--events", type=click.IntRange(1), help="How many events to send [default: 100000].")
@click.option("--mails", type=click.IntRange(1), help="Send this many mails instead.")
@click.option("--films", type=click.IntRange(1), help="Upload this many films instead; each is converted.")
@click.option("--seed", default=1, show_default=True, help="Decides the order and targets of the kills.")
@click.option("--keep", is_flag=True, help="Leave the platform up afterwards.")
@values_options
def soak(name: str, events: int | None, mails: int | None, films: int | None, **options: Any) -> None:
    """Send thousands of events, mails or films while their servers are killed.

    Exit code 0 when each arrived once (events also in order), 1 when not, 2 when no run was possible.
    """
    from blinkchamber.conformance.job import run_soak

    chosen = {what: number for what, number in (("events", events), ("mails", mails), ("films", films)) if number}
    if len(chosen) > 1:
        raise PlatformError("one kind at a time: --events, --mails or --films")
    what, number = next(iter(chosen.items()), ("events", 100_000))
    options |= {"what": what, "number": number}
    sys.exit(run_soak(name, progress=progress_printer(), **options))


@click.command()
@platform_options
@click.option("-k", "only", default="", metavar="EXPRESSION", help="Run only the matching tests (pytest's -k).")
def procedures(name: str, only: str) -> None:
    """Test the owner's commands on a cluster, from here and with your own rights: status, backup, restore, scale.

    Needs kubectl. Exit code 0 when each did what it should (or is not run here), 1 when one did not, 2 when no run was
    possible.
    """
    from blinkchamber.conformance.job import run_procedures

    sys.exit(run_procedures(name, only))


@click.command(context_settings={"ignore_unknown_options": True})
@platform_options
@click.option("--find-knee", is_flag=True, help="Add users until throughput stops growing; writes a page.")
@click.option("--step-s", default=None, type=Duration(5), help="Time per step [with --find-knee: 12s].")
@click.option("--mix", default="everyday", help="What users do: everyday, or logins alone (loadtests/mix.py).")
@click.option("--workers", default="", metavar="N[,N...]", help="In a cluster: use N Locust pods, each number in turn.")
@click.option("--worker-of", default="", hidden=True, help="In a pod: generate the load of the run in this Job.")
@click.argument("options", nargs=-1, type=click.UNPROCESSED, metavar="[LOCUST_OPTIONS]...")
def load(
    name: str,
    find_knee: bool,
    step_s: float | None,
    mix: str,
    workers: str,
    options: tuple[str, ...],
    worker_of: str = "",
) -> None:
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

    if worker_of:
        from blinkchamber.load import run_workers
        from chaosblink.platforms.kubernetes.api import api_for_this_pod

        run_workers.serve_as_worker(api_for_this_pod(), open_target(name), worker_of)
        return
    if mix not in measure.mixes():
        raise PlatformError(f"no mix {mix!r}; there are {', '.join(measure.mixes())}")
    if find_knee and options:
        raise PlatformError(f"--find-knee chooses Locust's options itself; leave out {' '.join(options)}")
    if workers:
        if find_knee or options:
            raise PlatformError("--workers sets its own load; leave out all options except --mix")
        _load_from_pods(name, workers, mix)
        return
    step_options = ("--step-s", str(step_s)) if step_s else ()
    chosen = ("--mix", mix, *step_options, *options)
    delegate_to_cluster_and_exit(
        name, "load", *(["--find-knee"] if find_knee else []), *chosen
    )  # returns only for a local platform
    target = open_target(name)
    if find_knee:
        _find_knee(target, step_s or 12.0, mix)
        return
    web_options = [] if "--headless" in options else ["--web-host", "127.0.0.1"]
    measure.check_ports([*web_options, *chosen])
    command = measure.locust_command(target, *web_options, *chosen)
    sys.exit(exit_code_of(command, {**os.environ, **locust.environment(target)}))


def _load_from_pods(name: str, workers: str, mix: str) -> None:
    from blinkchamber.lifecycle import cluster_life

    if not (cluster := cluster_life.selected_cluster(name)):
        raise PlatformError("--workers needs a cluster: --target kind, or --context NAME")
    click.echo(cluster.load(workers, mix, progress_printer()))


def _find_knee(target: Target, step_s: float, mix: str) -> None:
    """Search for the load at which throughput stops growing, and print the result and its report's path."""
    from blinkchamber.load import load_page, measure
    from chaosblink.runs import run_folder

    run_folder.check_can_write_runs()
    with exclusive_use(target):  # keeps other runs away
        folder = run_folder.reserve_folder("load")
        file = measure.find_knee(target, folder, measure.KneeSearch(step_s, mix=mix), progress_printer())
    click.echo(f"{measure.summarise_knee_file(file)}\n{file}\nreport: {load_page.render(folder)}")


@click.command()
@platform_options
@click.argument("store")
@click.option("--budget", "budget_s", default="15m", type=Duration(60), show_default=True, help="Time for the hunt.")
@click.option("--sweep", "sweeping", is_flag=True, help="Read no logs: vary only how long the leader is frozen.")
@click.option("--seed", type=int, help="Seed for all random choices [default: a new one, printed].")
@click.option("--keep", is_flag=True, help="Leave the platform up afterwards.")
@values_options
def hunt(
    name: str, store: str, budget_s: float, sweeping: bool, seed: int | None, keep: bool, overrides: tuple[str, ...]
) -> None:
    """Search the failover of STORE (postgresql, redis or vault) for races.

    Each attempt is one round that ends a fault, or starts a second one, at a stage of the failover. Every find gets a
    report and the command that replays it. With --sweep, the hunt narrows in on the moment at which the old leader no
    longer comes back as leader.

    Uses the running platform if there is one; otherwise starts one and removes it at the end.
    Exit code 0 when nothing was found, 1 when a promise was broken or could not be judged, 2 when no hunt was possible.
    """
    from blinkchamber.runs import hunt as hunting

    sys.exit(hunting.hunt(name, store, budget_s, seed, sweeping, keep, overrides, progress_printer()))
