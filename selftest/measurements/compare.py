"""Compares this checkout's speed with an earlier commit's: `python -m selftest.measurements.compare`."""

from __future__ import annotations

import json
import subprocess
import time
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from statistics import mean

import click
import msgspec

from chaosblink.cli.options import one_line_errors
from chaosblink.history import LOCUST_PATH
from chaosblink.instances import PlatformError
from chaosblink.judgement.checkers.client_outage import outage_of
from chaosblink.judgement.checkers.coverage import LOGIN_PATH
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.observer.machine import cpu_seconds_since_boot
from chaosblink.recording.files import HIGHEST_LOAD
from chaosblink.recording.recorded_run import check_folder, read_run
from chaosblink.report import highest_load
from chaosblink.system.locations import ROOT

KILL, HAND_OVER = "postgresql-primary-kill", "postgresql-switchover"
SETTINGS = "--set rates.pace=4 --set vault.product=openbao"
"""The same load on both sides, and the product that every release can run."""
CPU_FILE = "machine-cpu.json"
"""Added to a run's folder: pairs of a moment (monotonic ns) and the machine's CPU seconds until then."""
BUSY = (0, 1, 2, 5, 6)
"""Fields of /proc/stat: user, nice, system, and both kinds of interrupts."""
LAG, FAILED, CPU, ROUND, SURVIVES, KIND = FIGURES = (
    "logins down after PostgreSQL's writes are back",
    "Locust's requests that fail in PostgreSQL's switchover",
    "the whole machine's CPU during a run",
    "an average round",
    "load that survives the primary's kill",
    "Locust on kind",
)


def figures(folder: Path) -> dict[str, str]:
    """Return the figures that a local run, a run on kind or a search for the highest load provides."""
    if (file := folder / HIGHEST_LOAD).exists():
        search = msgspec.json.decode(file.read_bytes(), type=highest_load.LoadSearch)
        cut = "" if search.finished else " (cut short)"
        return {SURVIVES: f"{search.highest:g} of {search.capacity:.0f} requests a second{cut}"}
    check_folder(folder)
    run = read_run(folder)
    rounds = {each.name: [one for one in each.rounds if one.t0 is not None] for each in run.experiments}
    if not (every := [one for some in rounds.values() for one in some]):
        raise PlatformError(f"{folder} has no round with a fault: name the folder of a finished run")
    if run.target != "local":
        return {KIND: "; ".join(sorted({str(one.settings.get("load")) for one in every}))}
    moments = [event.at for one in every for event in one.events]
    first, last = min(moments), max(moments)
    return {
        LAG: _lag(rounds.get(KILL, [])),
        FAILED: _failed(rounds.get(HAND_OVER, [])),
        CPU: _cores(folder / CPU_FILE, first, last),
        ROUND: f"{(last - first) / 1e9 / len(every):.1f} s",
    }


def _lag(rounds: Sequence[Round]) -> str:
    """Subtract the longest outage of the timed writers from that of the logins, in each round."""
    lags = []
    for one in rounds:
        writers = [one.clients[f"postgresql/{kind}"] for kind in ("persistent", "fresh")]
        logins, writes = (
            [outage_of(each, one.fault_at) for each in some] for some in (one.clients_for(LOGIN_PATH), writers)
        )
        if not all(each.ended for each in (*logins, *writes)):
            return f"no recovery in round {one.number}"
        logins_ms, writes_ms = (max(each.ms for each in some) for some in (logins, writes))
        lags.append(max(0.0, logins_ms - writes_ms) / 1000)
    return f"up to {max(lags):.1f} s, {mean(lags):.1f} s on average" if lags else ""


def _failed(rounds: Sequence[Round]) -> str:
    """Count each request once, although the calm between two faults belongs to both rounds."""
    outcomes = {op.start: op.outcome for one in rounds for op in one.clients[LOCUST_PATH].operations}
    return f"{sum(each != 'ok' for each in outcomes.values())} of {len(outcomes):,}" if outcomes else ""


def _cores(file: Path, first: int, last: int) -> str:
    samples = [each for each in json.loads(file.read_text()) if first <= each[0] <= last] if file.exists() else []
    if len(samples) < 2:
        return ""
    (began, before), *_, (ended, after) = samples
    return f"{(after - before) / ((ended - began) / 1e9):.2f} cores"


def table(*sides: Iterable[Path]) -> str:
    """Return a table in Markdown, from the folders before and those after."""
    columns = [{name: text for folder in side for name, text in figures(folder).items() if text} for side in sides]
    rows = [" | ".join([name, *(column.get(name, "not measured") for column in columns)]) for name in FIGURES]
    return "\n".join(["| figure | before | after |", "|---|---|---|", *(f"| {row} |" for row in rows)])


def checkout(base: str) -> Path:
    """Return `base` if it is a checkout, and otherwise a clone at that commit, which `make clean` removes."""
    if Path(base, "Makefile").exists():
        return Path(base).resolve()
    asked = ["git", "rev-parse", "--verify", "--short", "--end-of-options", f"{base}^{{commit}}"]
    found = subprocess.run(asked, cwd=ROOT, capture_output=True, text=True, check=False)
    if found.returncode:
        raise PlatformError(f"{base!r} is neither a checkout nor a commit of this repository: choose another --base")
    clone = ROOT / "build" / found.stdout.strip()
    if not clone.exists():
        subprocess.run(["git", "clone", "--quiet", "--no-checkout", ROOT, clone], check=True)
    subprocess.run(["git", "checkout", "--quiet", "--detach", clone.name], cwd=clone, check=True)
    return clone


def measured(source: Path, *arguments: str) -> Path:
    """Run `make` in a checkout while sampling the machine's CPU, and return the run's folder, whatever its verdict."""
    earlier, samples = set(source.glob("reports/runs/[0-9]*")), []
    with subprocess.Popen(["make", *arguments], cwd=source) as make:
        while make.returncode is None:
            samples.append((time.monotonic_ns(), cpu_seconds_since_boot(*BUSY)))
            with suppress(subprocess.TimeoutExpired):
                make.wait(1)
    if not (new := set(source.glob("reports/runs/[0-9]*")) - earlier):
        raise PlatformError(f"`make {arguments[0]}` in {source} recorded no run: its output above says why")
    (min(new) / CPU_FILE).write_text(json.dumps(samples))
    return min(new)


_FOLDER = click.Path(exists=True, file_okay=False, path_type=Path)


@click.command()
@click.option("--base", default="c8ee80a", show_default=True, help="The earlier commit, or a checkout of it.")
@click.option("--rounds", type=click.IntRange(1, 20), help="Rounds of each experiment.")
@click.option("--find-load", is_flag=True, help="Also search for the load that survives the primary's kill.")
@click.option("--kind", is_flag=True, help="Also run `make kind`.")
@click.option("--before", multiple=True, type=_FOLDER, help="Use this run instead of running the base (repeatable).")
@click.option("--after", multiple=True, type=_FOLDER, help="The same for this checkout.")
@one_line_errors
def main(
    base: str, rounds: int | None, find_load: bool, kind: bool, before: tuple[Path, ...], after: tuple[Path, ...]
) -> None:
    """Run `make chaos` at an earlier commit and here, and print the figures of both. The machine must be idle."""
    old, new = list(before), list(after)
    missing = [(side, checkout(base) if side is old else ROOT) for side in (old, new) if not side]
    count = f"ROUNDS={rounds or ''}"
    runs = [["chaos", count, f"OPTIONS={SETTINGS}"]]
    runs += [["chaos", f"OPTIONS={SETTINGS} --find-load {KILL}"]] if find_load else []
    runs += [["kind", count]] if kind else []
    for arguments in runs:
        for side, source in missing:
            side.append(measured(source, *arguments))
    click.echo(table(old, new))


if __name__ == "__main__":
    main()
