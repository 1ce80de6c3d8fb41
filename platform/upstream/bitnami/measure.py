"""Installs Bitnami's charts on kind, runs the suite on them, and fails on findings that known.yaml does not list."""

from __future__ import annotations

import json
import shutil
import subprocess
import tempfile
from contextlib import ExitStack
from datetime import datetime
from functools import reduce
from pathlib import Path
from typing import Any

import click

from blinkchamber.chart.chart_values import merge_as_helm
from blinkchamber.own_chart import cluster, faults
from blinkchamber.own_chart.images import Images
from blinkchamber.own_chart.installing import installation
from blinkchamber.own_chart.planning import InstallPlan, InstallRequest, Progress, install_plan
from chaosblink.cli.options import one_line_errors_for, progress_printer
from chaosblink.conformance.charts.renderer import Chart
from chaosblink.experiments.options import Options
from chaosblink.instances import PlatformError
from chaosblink.judgement.deciding.outcome import decide
from chaosblink.publish.earlier import EarlierRuns
from chaosblink.recording.recorded_run import read_run
from chaosblink.system import environment
from chaosblink.system.locations import RUNS_FOLDER
from chaosblink.system.text_files import FileError
from chaosblink.system.yaml_files import read_yaml

HERE = Path(__file__).parent
SOURCE, COMMIT = "https://github.com/bitnami/charts", "5165628ae06697f8f68a670bef7739d93c4b7f44"
"""postgresql-ha 16.3.4 and redis 23.1.1."""
CHARTS = {"postgresql": "postgresql-ha", "redis": "redis"}
"""The chart of each store, which is also the name of its release."""
EXPERIMENTS = [
    f"{leader}-{fault}" for leader in ("postgresql-primary", "redis-master") for fault in ("kill", "isolate", "freeze")
]
VALUES = {"owner": ["owner.yaml"], "safest": ["owner.yaml", "safest.yaml"]}
CLUSTER = NAMESPACE = "bitnami"


class Refusal(click.ClickException):
    """No measurement was possible."""

    exit_code = 2


def call(*command: str | Path) -> str:
    """Return a program's output, or refuse with its errors."""
    try:
        done = subprocess.run(command, capture_output=True, text=True)
    except OSError as error:
        raise Refusal(f"{command[0]} cannot be started: {error.strerror}; install it") from None
    if done.returncode:
        raise Refusal(f"`{' '.join(map(str, command))}` failed: {(done.stderr or done.stdout).strip()}")
    return done.stdout.strip()


def download(folder: Path) -> Path:
    """Check out the pinned charts, and return the folder that has them."""
    call("git", "init", folder)
    call("git", "-C", folder, "sparse-checkout", "set", *(f"bitnami/{name}" for name in (*CHARTS.values(), "common")))
    call("git", "-C", folder, "fetch", "--depth=1", SOURCE, COMMIT)
    call("git", "-C", folder, "checkout", COMMIT)
    return folder / "bitnami"


def with_dependency(charts: Path, name: str, folder: Path) -> Path:
    """Copy a chart into the folder, and add the chart `common` unless it brings its own."""
    chart = folder / name
    try:
        shutil.copytree(charts / name, chart)
        if not (chart / "charts").exists():
            shutil.copytree(charts / "common", chart / "charts/common")
    except OSError:
        raise Refusal(f"{charts} must have the charts {name} and common, as bitnami/ of {SOURCE} has") from None
    return chart


def chosen_values(choice: str, overrides: tuple[Path, ...]) -> dict[str, Any]:
    """Return the values of both charts, by the chart's name."""
    files = [*(HERE / name for name in ("images.yaml", *VALUES[choice])), *overrides]
    try:
        layers = [read_yaml(file) for file in files]
    except FileError as error:
        raise Refusal(str(error)) from None
    for file, layer in zip(files, layers, strict=True):
        if not isinstance(layer, dict) or not all(
            name in CHARTS.values() and isinstance(values, dict) for name, values in layer.items()
        ):
            raise Refusal(f"{file} must have its values below `postgresql-ha` and `redis`, as owner.yaml has")
    return reduce(merge_as_helm, layers)


def known_findings(choice: str) -> str:
    """Return the value of `--known` for these values."""
    return json.dumps(read_yaml(HERE / "known.yaml")[choice], default=str)


def run(
    kind: cluster.KindCluster, plan: InstallPlan, store: str, experiment: str, known: str, say: Progress
) -> list[Path]:
    """Run one round on a new installation, and return its folder; none if the suite could not start."""
    file = HERE / f"{store}.yaml"
    options = Options((experiment,), rounds=1, slow_machine=True, known=known).with_seed_and_known_failures()
    with installation(kind, plan, say) as made:
        made.install()
        faults.allow_chaos(kind, file)
        try:
            return faults.run_experiments(kind, file, options, say, EarlierRuns())[1]
        except PlatformError as error:
            click.echo(error, err=True)
            return []


def surprises(folder: Path) -> list[str]:
    """Return a line for each failure that is not known. Late times count: `--slow-machine` only prevents repeats."""
    outcome = decide(folder)
    new = {*outcome.failing, *outcome.let_pass} - {*outcome.known}
    return [f"{each.key}: {each.verdict}: {each.why}" for each in outcome.verdicts if each.key in new]


def report(name: str, experiments: list[str], folders: list[Path]) -> list[str]:
    """Combine a store's runs into one report, and return its surprises."""
    if not folders:
        return [f"{each}: no run could start" for each in experiments]
    into = RUNS_FOLDER / f"{datetime.now():%Y%m%d-%H%M%S}-{name}"
    subprocess.run(["chaosblink", "combine", *folders, "--into", into, *(f"--expect={each}" for each in experiments)])
    if not into.exists():
        return [f"{name}: the runs could not be combined"]
    return [*surprises(into), *(f"{each.name}: {each.not_run}" for each in read_run(into).experiments if each.not_run)]


@click.command()
@click.argument("choice", metavar="owner|safest", type=click.Choice(list(VALUES)))
@click.argument("experiments", metavar="[EXPERIMENT]...", nargs=-1, type=click.Choice(EXPERIMENTS))
@click.option(
    "--charts",
    type=click.Path(exists=True, file_okay=False, path_type=Path),
    help="A folder with the charts postgresql-ha, redis and common [default: download the pinned ones].",
)
@click.option(
    "-f",
    "--values",
    "overrides",
    multiple=True,
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="Further values, such as other images, in the form of owner.yaml (repeatable; the last wins).",
)
@click.option("--cluster", "existing", metavar="NAME", help="Use this kind cluster instead of creating one.")
@one_line_errors_for("bitnami", "cleaned up")
def main(
    choice: str, experiments: tuple[str, ...], charts: Path | None, overrides: tuple[Path, ...], existing: str | None
) -> None:
    """Kill, cut off and freeze the leaders of Bitnami's postgresql-ha and Redis, and write a report for each store.

    Each experiment gets a new installation. Exit code 0 when all findings are known, 1 for a new finding or missing
    data, 2 when no measurement was possible.
    """
    values, known = chosen_values(choice, overrides), known_findings(choice)
    lines, say = [], progress_printer()
    with ExitStack() as stack:
        scratch = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        source, plans = charts or download(scratch / "source"), {}
        for store, name in CHARTS.items():
            (file := scratch / f"{name}.json").write_text(json.dumps(values[name], default=str))
            chart = Chart(str(with_dependency(source, name, scratch)), (str(file),), release=name, namespace=NAMESPACE)
            plans[store] = stack.enter_context(install_plan(InstallRequest(chart), {}, lambda _: None))
        images = Images({"suite": "suite"})
        kind = stack.enter_context(
            cluster.borrowed_cluster(existing, images)
            if existing
            else cluster.new_cluster(CLUSTER, 1, images, False, say)
        )
        for store, plan in plans.items():
            wanted = [each for each in EXPERIMENTS if each.startswith(store) and each in (experiments or EXPERIMENTS)]
            folders = [folder for each in wanted for folder in run(kind, plan, store, each, known, say)]
            lines += report(f"bitnami-{choice}-{store}", wanted, folders)
    click.echo("\n".join(lines) or "No new finding, and no data is missing.")
    if lines:
        raise SystemExit(1)


if __name__ == "__main__":
    environment.drop_foreign_variables()
    main()
