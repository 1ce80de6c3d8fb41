"""`chaosblink run --chart`: from a chart to one report, in a kind cluster that exists only meanwhile."""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import click

from blinkchamber.own_chart import cluster, faults, findings, nodes
from blinkchamber.own_chart.images import Images
from blinkchamber.own_chart.installing import Installation, installation
from blinkchamber.own_chart.planning import Plan, Progress, Request, check_zitadel, planned
from blinkchamber.own_chart.set_up import SetUp, as_text, read_corrections
from chaosblink.conformance.charts import identity, reading
from chaosblink.experiments.options import Options
from chaosblink.instances import PlatformError
from chaosblink.platforms.file import path_keys
from chaosblink.platforms.file.file_schema import RULES_OFF
from chaosblink.platforms.file.platform_file import LOCUSTFILE
from chaosblink.platforms.kubernetes.api import Json
from chaosblink.platforms.redaction import without_secrets
from chaosblink.publish.earlier import Earlier
from chaosblink.publish.outputs import print_table
from chaosblink.recording.rule_results import OFF
from chaosblink.runs import locustfiles, run_folder
from chaosblink.runs.run import check_options
from chaosblink.system import subject
from chaosblink.system.environment import SUMMARY_FOLLOWS
from chaosblink.system.state import write_private


def run(
    request: Request, options: Options, earlier: Earlier, keep: bool, progress: Progress, existing: str = ""
) -> int:
    """Install and test a chart, and return the exit code of `run`. `existing` names a kind cluster to use."""
    options = options.settled()
    check_options(options, earlier)
    if options.find_load:
        raise PlatformError("--find-load makes several runs: use --chart with --keep, and then --platform")
    run_folder.check_parent()
    corrections = _corrections(request.corrections)
    off = reading.rules_off(request.corrections) if request.corrections and corrections.get(RULES_OFF) else {}
    cluster.fetch_helm()
    with planned(request, off, progress) as plan:
        check_zitadel(plan, corrections)
        faults.check_choice(options, plan, corrections)
        images, count = Images.of(plan), nodes.needed(plan.release, nodes.machine())
        chart = identity.identify(plan.renderer.pinned())
        tested = {subject.VARIABLE: subject.current(Path(request.chart.source, "Chart.yaml")), SUMMARY_FOLLOWS: "1"}
        place = (
            cluster.existing(existing, images)
            if existing
            else cluster.created("chart", count + 1, images, keep, progress)
        )
        with cluster.exported(tested), place as kind, installation(kind, plan, progress, keep or kind.is_new) as made:
            if kind.is_new:
                made.note(*nodes.arrange(kind.api, plan.release))
            made.note(*nodes.overbooked(plan.release, nodes.machine()))
            file = _install(made, chart.name, corrections, progress)
            if keep:
                progress(f"to test it again: chaosblink run --context {kind.context} --platform {file}")
            code, folders = _test(made, chart, file, options, earlier, progress)
            if code:
                made.save_logs()
    for folder in folders[:1]:
        print_table(folder)
        run_folder.conclude(folder)
    return code


def _corrections(file: Path | None) -> Json:
    """Return the user's corrections. Their locustfile gets a whole path, because the platform file is elsewhere."""
    found = read_corrections(file)
    if file and isinstance(found.get(LOCUSTFILE), str):
        found[LOCUSTFILE] = str(file.parent.absolute() / found[LOCUSTFILE])
        locustfiles.files(Path(found[LOCUSTFILE]))
    return found


def _with_namespaces(corrections: Json, plan: Plan) -> Json:
    """Add the namespace of each kind of server that the chart puts outside the release's."""
    found = dict(corrections)
    for box in plan.release.servers:
        places = {one.workload.namespace for one in plan.release.of_kind(box.kind)}
        if plan.namespace not in places and (entry := found.get(box.kind, {})) is not None:
            found[box.kind] = {"namespace": box.workload.namespace} | entry
    return found


def _install(made: Installation, name: str, corrections: Json, progress: Progress) -> Path:
    """Install the chart, and return its platform file. Runs are compared only if their files have the same name."""
    kind = made.kind
    corrections = _with_namespaces(corrections, made.plan)
    set_up = SetUp(kind.api, made.plan.namespace, corrections, progress, own_cluster=kind.is_new)
    made.install(set_up)
    made.admit_suite()
    content = set_up.platform()
    write_private(file := kind.folder / f"{re.sub('[^a-z0-9]+', '-', name.lower())}.yaml", as_text(content).encode())
    made.platform_file = as_text(path_keys.without_header_values(content))
    return file


def _test(
    made: Installation,
    chart: identity.ChartIdentity,
    file: Path,
    options: Options,
    earlier: Earlier,
    progress: Progress,
) -> tuple[int, list[Path]]:
    progress("allowing chaos")
    faults.allow(made.kind, file, every_fault=True)
    progress("applying the conformance rules")
    readiness = findings.conformance(made.kind.name, file)
    click.echo(f"conformance: {readiness.error}" if readiness.error else readiness.text())
    live = {one.rule for one in readiness.results if one.status != OFF}
    warnings = [*made.notes, *(line for rule, line in made.plan.findings.items() if rule not in live)]
    words = shlex.join(_words(made.plan.request))
    found = findings.Findings(chart, readiness, warnings, f"chaosblink run {words}")
    images = identity.images_of(made.watch.pods())

    def amend(folders: list[Path]) -> None:
        with suppress(PlatformError):  # the images from before the faults are known
            images.extend(identity.images_of(made.watch.pods()))
        found.add_to(folders, images)

    return faults.run(made.kind, file, options, progress, earlier, amend, words)


def _words(request: Request) -> Iterator[str]:
    """Yield the options that repeat a request. Commands and the values of --set may hold secrets, and are left out."""
    chart = request.chart
    commands = {"--before-install": request.before_install, "--after-vault": request.after_vault}
    given = {
        "--chart": [without_secrets(chart.source)],
        "--chart-version": [chart.chart_version],
        "-f": chart.files,
        "--set": [f"{one.partition('=')[0]}=..." for one in chart.settings],
        "--set-string": [f"{one.partition('=')[0]}=..." for one in chart.strings],
        "--release": [chart.release],
        "--namespace": [chart.namespace],
        "--manifest": request.manifests,
        **{option: [one if os.path.isfile(one) else one and "..."] for option, one in commands.items()},  # noqa: PTH113
        "--image": request.images,
        "--platform": [request.corrections],
    }
    for option, values in given.items():
        yield from (word for value in filter(None, values) for word in (option, str(value)))
