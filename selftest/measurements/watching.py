"""Measures the memory of `chaosblink watch`, and extrapolates it to an hour.

python -m selftest.measurements.watching --platform FILE
"""

from __future__ import annotations

import subprocess
import sys
from contextlib import suppress
from math import inf

import click
import psutil

from chaosblink.waiting import until

HOUR_S, LIMIT_MB = 3600, 500
TALKS = 'for step in $(seq "$1"); do echo "step $step of the maintenance"; sleep 1; done'


def peaks(options: tuple[str, ...], seconds: int) -> tuple[float, float]:
    """Watch a command of this length, and return the peak MB of the run's own process and of all its children.

    Pages that they share count once (PSS). The run's own peak is brief, so it is the kernel's high-water mark.
    """
    command = [sys.executable, "-P", "-m", "chaosblink", "watch", *options, "--", "sh", "-c", TALKS, "sh", str(seconds)]
    run, own, children = psutil.Popen(command, stdout=subprocess.DEVNULL), 0, 0

    def ended() -> bool:
        nonlocal own, children
        with suppress(psutil.Error, OSError, IndexError), open(f"/proc/{run.pid}/status") as status:  # noqa: PTH123
            own = 1024 * int(status.read().split("VmHWM:")[1].split()[0])
            children = max(children, sum(each.memory_full_info().pss for each in run.children(recursive=True)))
        return run.poll() is not None

    until(ended, inf, "the watch ends", every=0.5)
    if run.returncode:
        raise click.ClickException(f"the watch ended with exit code {run.returncode}: see its report")
    click.echo(f"{seconds} s: the run {own / 1e6:.0f} MB, its clients {children / 1e6:.0f} MB")
    return own / 1e6, children / 1e6


@click.command(help=__doc__, context_settings={"ignore_unknown_options": True})
@click.option("--seconds", type=click.IntRange(60, 3500), default=600, help="The length of the longer watch.")
@click.argument("options", nargs=-1, type=click.UNPROCESSED)
def main(seconds: int, options: tuple[str, ...]) -> None:
    """Compare a watch of one second with a long one. Both peaks are added, although they do not coincide."""
    both = zip(peaks(options, 1), peaks(options, seconds), strict=True)
    hour = sum(short + max(0, long - short) * HOUR_S / seconds for short, long in both)
    click.echo(f"an hour: {hour:.0f} MB (limit: {LIMIT_MB} MB)")
    sys.exit(hour >= LIMIT_MB)


if __name__ == "__main__":
    main()
