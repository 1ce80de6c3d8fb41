"""Measures each component's CPU on an idle platform and before a round's fault.

python -m selftest.measurements.cpu
"""

from __future__ import annotations

import subprocess
import tempfile
import time
from collections import Counter
from pathlib import Path

import click
import psutil

from blinkchamber.samplers import CpuSampler, read_processes
from chaosblink.cli.options import one_line_errors
from chaosblink.history import read_events
from chaosblink.observer.spec import ProcessLocation
from chaosblink.platforms import PlatformError, Target, open_target
from chaosblink.system.terminal import align_columns

CLIENTS = "the run and its clients"
EXPERIMENT = "postgresql-primary-kill"
"""Of the default experiments, this one has the most expensive writers."""
EVERY_S = 0.5
Sample = tuple[int, Counter[str]]
"""A moment (monotonic ns), and the CPU milliseconds of each component until then."""


def sampler_of(target: Target) -> CpuSampler:
    """Return a sampler that knows the processes of each instance."""
    return CpuSampler(
        {instance.name: ProcessLocation(**target.local_process_location(instance)) for instance in target.instances()}
    )


def sample(target: Target, sampler: CpuSampler, run: int | None = None) -> Sample:
    """Add up the CPU of each component, and of the process `run` with its descendants."""
    clients = [run, *(each.pid for each in psutil.Process(run).children(recursive=True))] if run else []
    processes, used = read_processes(), Counter[str]()
    members = sampler.members(processes)
    groups = [(instance.component, members[instance.name]) for instance in target.instances()]
    for name, pids in [*groups, (CLIENTS, clients)]:
        used[name] += round(1000 * sum(processes[pid].cpu_s for pid in pids if pid in processes))
    return time.monotonic_ns(), used


def percent(windows: list[tuple[Sample, Sample]]) -> dict[str, float]:
    """Return each component's share of one core over all windows together."""
    ms = sum(last[0] - first[0] for first, last in windows) / 1e6
    return {
        name: 100 * sum(last[1][name] - first[1][name] for first, last in windows) / ms for name in windows[0][1][1]
    }


def calm(samples: list[Sample], timeline: Path) -> tuple[Sample, Sample]:
    """Return the first and last sample between a round's steady state and its fault, when all clients run."""
    events = read_events(timeline)
    fault = min(event.at for event in events if event.kind == "fault")
    steady = max(each.at for each in events if each.at < fault and each.data.get("text", "").startswith("probe ends"))
    within = [each for each in samples if steady < each[0] < fault]
    if len(within) < 2:
        raise PlatformError(f"{timeline}: the calm before the fault was too short to measure; try again")
    return within[0], within[-1]


@click.command()
@click.option("--name", default="blinkchamber", help="A local platform that is up.")
@click.option("--program", default="chaosblink", help="The command that runs the rounds, for example an older release.")
@click.option("--rounds", type=click.IntRange(1, 20), default=2, show_default=True)
@click.option("--idle-s", type=click.IntRange(5, 600), default=30, show_default=True)
@one_line_errors
def main(name: str, program: str, rounds: int, idle_s: int) -> None:
    """Print the CPU of each component in percent of one core, idle and before the fault of a round."""
    target = open_target(name)
    sampler = sampler_of(target)
    before = sample(target, sampler)
    time.sleep(idle_s)  # the measurement itself
    idle = percent([(before, sample(target, sampler))])
    with tempfile.TemporaryDirectory() as folder:
        command = [program, "run", "--name", name, "--experiment", EXPERIMENT, "--rounds", str(rounds)]
        samples, output = [], Path(folder, "output")
        with output.open("w") as log, subprocess.Popen(command, cwd=folder, stdout=log, stderr=log) as run:
            while run.poll() is None:
                samples.append(sample(target, sampler, run.pid))
                time.sleep(EVERY_S)
        said = output.read_text().partition(", folder ")[2].partition("\n")[0]
        timelines = sorted(Path(said).glob("*/round-*/timeline.jsonl")) if said else []
        if not timelines:
            raise PlatformError(f"no round was recorded; `{' '.join(command)}` says why")
        loaded = percent([calm(samples, timeline) for timeline in timelines])
    costs = [(part, idle[part], loaded[part]) for part in sorted(loaded, key=lambda part: -loaded[part])]
    costs.append(("together", sum(idle.values()), sum(loaded.values())))
    rows = [(part, f"{when_idle:.1f}", f"{in_a_round:.1f}") for part, when_idle, in_a_round in costs]
    click.echo("\n".join(align_columns([("", "idle", "round"), *rows], right=(1, 2))))


if __name__ == "__main__":
    main()
