"""Runs the conformance suites after the faults of a local chaos run, so that both have one report."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from pathlib import Path

from blinkchamber.conformance import job
from blinkchamber.lifecycle import cluster_life
from blinkchamber.lifecycle.platform_life import REDUNDANT_WITHIN
from blinkchamber.lifecycle.status import survey
from blinkchamber.runs import suite_results
from chaosblink.experiments.options import Options
from chaosblink.platforms import PlatformError, Target
from chaosblink.platforms.kubernetes import names


def step(
    name: str, options: Options, wanted: bool | None, progress: job.Progress
) -> Callable[[Target, Path], None] | None:
    """Return the run's last step, if it has one. `wanted` is None if the user has left that to the options."""
    in_cluster = cluster_life.selected_cluster(name) or names.in_pod()
    if wanted and in_cluster:
        raise PlatformError("in a cluster, run `chaosblink conformance` first, and then use --include conformance")
    if wanted and options.find_load:
        raise PlatformError("--find-load makes several runs: leave out --conformance")
    if wanted is None:
        wanted = not (in_cluster or options.experiments or options.storm or options.only_round or options.weakened)
    return partial(_run_suites, options.confirm, progress) if wanted else None


def _run_suites(confirm: bool, progress: job.Progress, target: Target, run: Path) -> None:
    progress("running the conformance suites")
    with job.shared(target):
        if gaps := survey(target, REDUNDANT_WITHIN, progress)[1]:
            why = "; ".join(f"{component}: {gap}" for component, gap in gaps.items())
            suite_results.store_absence(run, "conformance", f"the platform did not recover from the faults ({why})")
            return
        options = [f"-n{job.WORKERS}", "--disable-warnings", *(job.AGAIN if confirm else ())]
        job.record(target, run, job.suites(), options)
