"""Measures how the time and memory for judging a run grow with its load.

python -m selftest.measurements.judging RUN
"""

from __future__ import annotations

import json
import resource
import shutil
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

import click

from chaosblink.history import read_requests
from chaosblink.publish.outputs import judge_and_report
from chaosblink.recording.files import ARRIVALS, LOCUST_REQUESTS


def multiply(file: Path, times: int) -> int:
    """Repeat each line of a load's file, a millisecond apart, and return how many lines it then has."""
    lines = read_requests(file)
    with file.open("w") as multiplied:
        for line in lines:
            for copy in range(times):
                later = {key: line[key] + copy * 1_000_000 for key in ("due", "start", "end") if key in line}
                multiplied.write(json.dumps(line | later) + "\n")
    return times * len(lines)


def judged(run: Path, times: int) -> str:
    """Judge a copy of the run with this many times its load, write its report, and return what that took."""
    with tempfile.TemporaryDirectory() as folder:
        copy = shutil.copytree(run, Path(folder, "run"), ignore=shutil.ignore_patterns("signoff.json*"))
        requests, _ = (
            sum(multiply(one, times) for one in copy.glob(f"*/round-*/{name}")) for name in (LOCUST_REQUESTS, ARRIVALS)
        )
        began = time.process_time()
        judge_and_report(copy)
        seconds, mib = time.process_time() - began, resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024
    return f"{times} times the load, {requests:,} requests: {seconds:.1f} s of CPU, {mib:.0f} MiB"


@click.command(help=__doc__)
@click.argument("run", type=click.Path(exists=True, file_okay=False, path_type=Path))
@click.option("--times", type=click.IntRange(1, 1000), multiple=True, default=(1, 10), help="A factor (repeatable).")
def main(run: Path, times: tuple[int, ...]) -> None:
    """Print a line for each factor. Each gets a new process, because a peak of memory cannot be reset."""
    for each in times:
        with ProcessPoolExecutor(1) as process:
            click.echo(process.submit(judged, run, each).result())


if __name__ == "__main__":
    main()
