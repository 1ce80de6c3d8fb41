"""Compares this checkout's speed and outages with an earlier commit's: `python -m selftest.measurements.compare`.

Each figure is a function that measures one side, and returns None if it cannot.
"""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cache, partial
from pathlib import Path
from statistics import mean

import click
import yaml

from chaosblink.cli.options import one_line_errors
from chaosblink.conformance.charts.helm_program import find_or_fetch_helm
from chaosblink.conformance.charts.input_limits import MOST_OBJECTS
from chaosblink.recording.recorded_run import check_folder, read_run
from chaosblink.report.cells import NOT_MEASURED
from chaosblink.system.locations import ROOT
from selftest.measurements import results
from selftest.measurements.checkout import DURATIONS, Checkout, Time

EXPERIMENTS = (
    "identity-node-kill",
    "postgresql-primary-kill",
    "postgresql-switchover",
    "redis-master-kill",
    "redis-switchover",
    "vault-leader-kill",
)
"""The experiments that the default runs of both sides have."""
_ANSWERED, _REFUSED = (0, 1), (2,)
"""Exit codes."""
_read_results = cache(results.read)


def _runs_of(side: Checkout, target: str) -> list[Path]:
    """Return a side's runs of `make chaos` or `make kind`, and make one if it has none."""
    runs = [run for run in side.runs if (read_run(run).target == "local") == (target == "chaos")]
    if runs:
        return runs
    side.make(target)
    return side.runs[-1:]


def _average_round(side: Checkout, _: Path) -> Time | None:
    """Charge each experiment the time from the end of the previous one, so that no pause between them is left out."""
    seconds, rounds = 0.0, 0
    for run in _runs_of(side, "chaos"):
        previous_end = read_run(run).facts["monotonic_ns"]
        for result in _read_results(run):
            with_fault = [each.recorded for each in result.figures.rounds if each.recorded.t0 is not None]
            end = max((event.at for each in with_fault for event in each.events), default=previous_end)
            if result.figures.name in EXPERIMENTS:
                seconds += (end - previous_end) / 1e9
                rounds += len(with_fault)
            previous_end = end
    return Time(seconds / rounds) if rounds else None


def _duration(target: str, part: str, side: Checkout, _: Path) -> Time | None:
    """Return the mean of the runs that this command has timed; other runs do not say how long `make` took."""
    stored = [json.loads((run / DURATIONS).read_text()) for run in _runs_of(side, target) if (run / DURATIONS).exists()]
    seconds = [durations[part] for durations in stored if part in durations]
    return Time(mean(seconds)) if seconds else None


def _unsigned_copy(side: Checkout, scratch: Path) -> Path:
    return shutil.copytree(_runs_of(side, "chaos")[0], scratch / "run", ignore=shutil.ignore_patterns("signoff.json*"))


def _report(side: Checkout, scratch: Path) -> Time | None:
    return side.cpu_time("report", _unsigned_copy(side, scratch), scratch=scratch, exit_codes=_ANSWERED)


def _sign(side: Checkout, scratch: Path) -> Time | None:
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", scratch / "key"], check=True)
    return side.cpu_time("sign", _unsigned_copy(side, scratch), "--key=key", scratch=scratch, exit_codes=(0,))


def _owners_chart(side: Checkout, scratch: Path) -> Time | None:
    if not os.environ.get("OWNERS_CHART"):
        return None
    find_or_fetch_helm()  # so that its installation is not timed
    chart = Path(os.environ["OWNERS_CHART"]).resolve()
    options = [f"--chart={chart}", "--release=blinkchamber-prod", "--namespace=blinkchamber-prod"]
    options += [f"--values={chart}/environments/production/values.yaml"]
    options += [f"--values={ROOT}/platform/upstream/owner-chart/renders.yaml"]
    return side.cpu_time("conformance", *options, scratch=scratch, exit_codes=_ANSWERED)


def _manifests(most_objects: int, side: Checkout, scratch: Path) -> Time | None:
    """Check as many releases of examples/umbrella in one namespace as have at most so many objects."""
    render = [find_or_fetch_helm(), "template", "first-release", str(ROOT / "examples/umbrella")]
    release = subprocess.run(render, capture_output=True, text=True, check=True).stdout
    count = most_objects // sum(map(bool, yaml.safe_load_all(release)))
    (scratch / "all.yaml").write_text("".join(release.replace("first-release", f"r{each}") for each in range(count)))
    return side.cpu_time("conformance", "--manifests=all.yaml", scratch=scratch, exit_codes=_ANSWERED)


def _refusal(side: Checkout, scratch: Path) -> Time | None:
    config_map = "---\napiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: map-{}\ndata:\n  key: value\n"
    (scratch / "all.yaml").write_text("".join(map(config_map.format, range(10 * MOST_OBJECTS))))
    return side.cpu_time("conformance", "--manifests=all.yaml", scratch=scratch, exit_codes=_REFUSED)


FIGURES: list[tuple[str, str, Callable[[Checkout, Path], Time | None]]] = [
    ("round", "an average round of the six experiments", _average_round),
    ("chaos", "`make chaos` once installed", partial(_duration, "chaos", "chaos")),
    ("suites", "its conformance suites", partial(_duration, "chaos", "suites")),
    ("kind", "`make kind`, with its images built", partial(_duration, "kind", "kind")),
    ("report", "CPU of `report` for the local run", _report),
    ("sign", "CPU of `sign` for it", _sign),
    ("chart", "CPU of `conformance --chart` on the owner's chart", _owners_chart),
    ("manifests", "CPU of `conformance --manifests` at a tenth of its limit", partial(_manifests, MOST_OBJECTS // 10)),
    ("manifests", f"the same at its limit of {MOST_OBJECTS:,} objects", partial(_manifests, MOST_OBJECTS)),
    ("refusal", f"CPU of refusing {10 * MOST_OBJECTS:,} objects", _refusal),
]
"""Each figure's name for `--only`, its title, and its function, which gets a side and an empty folder."""
NAMES = [*dict.fromkeys(name for name, _, _ in FIGURES), "outages"]


def _speed_rows(sides: Sequence[Checkout], chosen: Sequence[str]) -> Iterator[list[str]]:
    for name, title, measure in FIGURES:
        if name in chosen:
            with tempfile.TemporaryDirectory() as old, tempfile.TemporaryDirectory() as new:
                before, after = measure(sides[0], Path(old)), measure(sides[1], Path(new))
            yield [title, _time_text(before), _time_text(after), _ratio_text(before, after)]


def _time_text(time: Time | None) -> str:
    if not time:
        return NOT_MEASURED
    return f"no answer within the limit of {time.seconds} s" if time.was_stopped else f"{time.seconds:.1f} s"


def _ratio_text(before: Time | None, after: Time | None) -> str:
    if not (before and after and before.seconds) or after.was_stopped:
        return ""
    return f"{'under ' if before.was_stopped else ''}{after.seconds / before.seconds:.2f}"


def _outage_rows(sides: Sequence[Checkout]) -> Iterator[list[str]]:
    """Measure both sides' recordings with this checkout's code, and word them as docs/results.md does."""
    by_side = [[result for run in _runs_of(side, "chaos") for result in _read_results(run)] for side in sides]
    for experiment in EXPERIMENTS:
        own = [[result for result in side if result.figures.name == experiment] for side in by_side]
        if any(own):
            cells = (results.count_rounds, results.writes_down, results.logins_down)
            yield [f"`{experiment}`", *(cell(side) for cell in cells for side in own)]


def _print_table(headings: Sequence[str], rows: Iterable[Sequence[str]]) -> None:
    lines = [f"| {' | '.join(row)} |" for row in rows]
    if lines:
        click.echo("\n".join([f"| {' | '.join(headings)} |", "|---" * len(headings) + "|", *lines, ""]))


_FOLDER = click.Path(exists=True, file_okay=False, path_type=Path)


@click.command()
@click.option("--base", default="caf49763", show_default=True, help="The earlier commit, or a checkout of it.")
@click.option("--only", multiple=True, type=click.Choice(NAMES), help="Measure only this (repeatable).")
@click.option("--kind", is_flag=True, help="Also measure `make kind`.")
@click.option("--before", multiple=True, type=_FOLDER, help="Use this run instead of running the base (repeatable).")
@click.option("--after", multiple=True, type=_FOLDER, help="The same for this checkout.")
@click.option(
    "--limit", type=click.IntRange(1), default=180, show_default=True, help="Seconds of CPU that a command may use."
)
@one_line_errors
def main(
    base: str, only: tuple[str, ...], kind: bool, before: tuple[Path, ...], after: tuple[Path, ...], limit: int
) -> None:
    """Measure an earlier commit and this checkout in turn, and print tables in Markdown. The machine must be idle.

    The variable OWNERS_CHART names a copy of the owner's chart with its sub-charts.
    """
    for run in (*before, *after):
        check_folder(run)
    sides = [Checkout(base, limit, [*before]), Checkout(str(ROOT), limit, [*after])]
    chosen = [*(only or (name for name in NAMES if name != "kind")), *(["kind"] if kind else [])]
    _print_table(["figure", "before", "after", "ratio"], _speed_rows(sides, chosen))
    if "outages" in chosen:
        figures = ("rounds", "writes down", "logins down")
        headings = [f"{figure} {side}" for figure in figures for side in ("before", "after")]
        _print_table(["median / worst (limit)", *headings], _outage_rows(sides))


if __name__ == "__main__":
    main()
