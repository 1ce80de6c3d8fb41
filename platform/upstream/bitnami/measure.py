"""Installs Bitnami's charts on kind, runs the suite on them, and fails on findings that known.yaml does not list."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import datetime
from functools import reduce
from pathlib import Path
from typing import Any

import click

from blinkchamber import helm
from blinkchamber.chart.chart_values import merged
from blinkchamber.cluster.chart_names import kept
from chaosblink.judgement.recorded_run import read_run
from chaosblink.locations import ROOT, RUNS
from chaosblink.platforms.kubernetes import names
from chaosblink.report.outcome import decide, key
from chaosblink.text_files import FileError
from chaosblink.yaml_files import read_yaml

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
STARTS = 3
"""Attempts of a run that stops at its first check, as it may while a new PgPool still looks for the servers."""
READY_WITHIN_S = 600
"""The time for a chart's pods to become ready, which includes pulling their images."""


class Refusal(click.ClickException):
    """No measurement was possible."""

    exit_code = 2


def call(*command: str | Path, **variables: str) -> str:
    """Return a program's output, or refuse with its errors."""
    try:
        done = subprocess.run(command, env=os.environ | variables, capture_output=True, text=True)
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
    return reduce(merged, layers)


def known_findings(choice: str) -> str:
    """Return the value of `--known` for these values."""
    return json.dumps(read_yaml(HERE / "known.yaml")[choice], default=str)


@dataclass(frozen=True)
class Cluster:
    """A kind cluster whose first node runs everything."""

    name: str

    @property
    def context(self) -> str:
        return f"kind-{self.name}"

    def kubectl(self, *words: str) -> str:
        return call("kubectl", "--context", self.context, "--namespace", NAMESPACE, *words)

    def add_suite(self) -> str:
        """Give the node the suite's image and label, and return the image's name."""
        call(ROOT / "platform/images/build.sh", "--name", self.name, "suite")
        self.kubectl("label", "--overwrite", "node", f"{self.name}-control-plane", f"{names.SUITE_NODE}=true")
        return dict(line.split("=") for line in (kept() / "images.env").read_text().split())["suite"]

    @contextmanager
    def installed(self, chart: Path, values: dict[str, Any]) -> Iterator[None]:
        """Install a chart into a new namespace, which is deleted afterwards. One that exists is refused."""
        self.kubectl("create", "namespace", NAMESPACE)
        try:
            helm.Helm(self.context, NAMESPACE, chart.name).install(chart, values, READY_WITHIN_S)
            yield
        except helm.HelmError as error:
            raise Refusal(f"{chart.name} was not installed: {error}\n{self.kubectl('get', 'pods')}") from None
        finally:
            self.kubectl("delete", "namespace", NAMESPACE)


@contextmanager
def kind_cluster(existing: str | None) -> Iterator[Cluster]:
    """Use the existing cluster, or create one and delete it afterwards."""
    if existing:
        yield Cluster(existing)
        return
    call(ROOT / "scripts/create-kind-cluster.sh", "--name", CLUSTER, "--one-node")
    try:
        yield Cluster(CLUSTER)
    finally:
        call(ROOT / "scripts/delete-kind-cluster.sh", "--name", CLUSTER)


def run(cluster: Cluster, image: str, store: str, experiment: str, known: str) -> list[Path]:
    """Run one round, and return its folder; none if the suite could not start."""
    where = ("--context", cluster.context, "--platform", str(HERE / f"{store}.yaml"))
    call("chaosblink", "allow", *where, "--image", image, "--yes")
    before = set(RUNS.glob("*/verdicts.json"))
    for _ in range(STARTS):
        done = subprocess.run(
            ["chaosblink", "run", *where, "--rounds", "1", "--slow-machine", "--known", known, experiment]
        )
        folders = [file.parent for file in set(RUNS.glob("*/verdicts.json")) - before]
        if folders or done.returncode != Refusal.exit_code:
            break
    return folders


def surprises(folder: Path) -> list[str]:
    """Return a line for each failure that is not known. Late times count: `--slow-machine` only prevents repeats."""
    outcome = decide(folder)
    new = {*outcome.failing, *outcome.let_pass} - {*outcome.known}
    return [f"{key(row)}: {row['verdict']}: {row['why']}" for row in outcome.rows if key(row) in new]


def report(name: str, experiments: list[str], folders: list[Path]) -> list[str]:
    """Combine a store's runs into one report, and return its surprises."""
    if not folders:
        return [f"{each}: no run could start" for each in experiments]
    into = RUNS / f"{datetime.now():%Y%m%d-%H%M%S}-{name}"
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
def main(
    choice: str, experiments: tuple[str, ...], charts: Path | None, overrides: tuple[Path, ...], existing: str | None
) -> None:
    """Kill, cut off and freeze the leaders of Bitnami's postgresql-ha and Redis, and write a report for each store.

    Each experiment gets a new installation. Exit code 0 when all findings are known, 1 for a new finding or missing
    data, 2 when no measurement was possible.
    """
    values, known = chosen_values(choice, overrides), known_findings(choice)
    os.environ["PATH"] += f"{os.pathsep}{kept() / 'bin'}"  # kubectl, if the cluster was built without a registry
    lines = []
    with tempfile.TemporaryDirectory() as scratch:
        source = charts or download(Path(scratch, "source"))
        copies = {store: with_dependency(source, name, Path(scratch)) for store, name in CHARTS.items()}
        with kind_cluster(existing) as cluster:
            image = cluster.add_suite()
            for store, chart in copies.items():
                wanted = [
                    each for each in EXPERIMENTS if each.startswith(store) and each in (experiments or EXPERIMENTS)
                ]
                folders = []
                for experiment in wanted:
                    click.echo(f"Installing {chart.name} for {experiment}")
                    with cluster.installed(chart, values[chart.name]):
                        folders += run(cluster, image, store, experiment, known)
                lines += report(f"bitnami-{choice}-{store}", wanted, folders)
    click.echo("\n".join(lines) or "No new finding, and no data is missing.")
    if lines:
        raise SystemExit(1)


if __name__ == "__main__":
    main()
