"""`chaosblink run --chart`: tests a user's own Helm chart in a temporary kind cluster, and writes one report.

The steps: read the chart, create the cluster, install the chart, create accounts and a platform file for its servers,
apply the conformance rules, and run the experiments. `corrections` are the keys of the user's --platform file, which
override what BlinkChaos guesses about the servers.

A platform file describes the servers to test. `earlier` names the runs with which this one is compared.
"""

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
from blinkchamber.own_chart.planning import InstallPlan, InstallRequest, Progress, check_zitadel, install_plan
from blinkchamber.own_chart.set_up import ServerSetUp, as_yaml, read_corrections
from chaosblink.conformance.charts import identity, reading
from chaosblink.experiments.options import Options
from chaosblink.instances import PlatformError
from chaosblink.platforms.file import path_keys
from chaosblink.platforms.file.file_schema import RULES_OFF
from chaosblink.platforms.file.platform_file import LOCUSTFILE
from chaosblink.platforms.kubernetes.api import Json
from chaosblink.platforms.redaction import without_secrets
from chaosblink.publish.earlier import EarlierRuns
from chaosblink.publish.outputs import print_run_summary
from chaosblink.recording.rule_results import OFF
from chaosblink.runs import locustfiles, run_folder
from chaosblink.runs.run_and_report import check_options
from chaosblink.system import subject
from chaosblink.system.environment import SUMMARY_FOLLOWS_VARIABLE
from chaosblink.system.state import write_private


def install_and_test(
    request: InstallRequest, options: Options, earlier: EarlierRuns, keep: bool, progress: Progress, existing: str = ""
) -> int:
    """Install and test a chart, and return the exit code of `run`. `existing` names a kind cluster to use."""
    options = options.with_seed_and_known_failures()  # chooses a seed, if there is none
    check_options(options, earlier)
    if options.find_load:
        raise PlatformError("--find-load makes several runs: use --chart with --keep, and then --platform")
    run_folder.check_can_write_runs()
    corrections = _load_corrections(request.corrections)
    rules_off = {}  # the conformance rules that the user has turned off, with the reasons
    if request.corrections and corrections.get(RULES_OFF):
        rules_off = reading.rules_off(request.corrections)
    cluster.fetch_helm()
    with install_plan(request, rules_off, progress) as plan:
        check_zitadel(plan, corrections)
        faults.check_choice(options, plan, corrections)
        images = Images.of(plan)
        node_count = nodes.count_needed(plan.release, nodes.machine_resources()) + 1  # one more for BlinkChaos itself
        chart = identity.identify(plan.renderer.pinned())
        # For the run in the cluster: the version under test, and that we print the summary ourselves.
        variables = {
            subject.SUBJECT_VARIABLE: subject.current_subject(Path(request.chart.source, "Chart.yaml")),
            SUMMARY_FOLLOWS_VARIABLE: "1",
        }
        if existing:
            cluster_context = cluster.borrowed_cluster(existing, images)
        else:
            cluster_context = cluster.new_cluster("chart", node_count, images, keep, progress)
        with (
            cluster.environment_set(variables),
            cluster_context as kind,
            # A new cluster is removed as a whole, so the chart need not be uninstalled.
            installation(kind, plan, progress, keep=keep or kind.is_new) as installed,
        ):
            if kind.is_new:
                installed.note(*nodes.label_and_taint(kind.api, plan.release))
            installed.note(*nodes.overbooking_warnings(plan.release, nodes.machine_resources()))
            file = _install(installed, chart.name, corrections, progress)
            if keep:
                progress(f"to test it again: chaosblink run --context {kind.context} --platform {file}")
            code, folders = _check_and_run_experiments(installed, chart, file, options, earlier, progress)
            if code:
                installed.save_logs()
    if folders:  # any further one is the repetition for --confirm
        print_run_summary(folders[0])
        run_folder.write_and_print_report(folders[0])
    return code


def _load_corrections(file: Path | None) -> Json:
    """Return the user's corrections. Their locustfile gets a whole path, because the platform file is elsewhere."""
    corrections = read_corrections(file)
    if file and isinstance(corrections.get(LOCUSTFILE), str):
        corrections[LOCUSTFILE] = str(file.parent.absolute() / corrections[LOCUSTFILE])
        locustfiles.with_dependencies(Path(corrections[LOCUSTFILE]))  # only to fail early if it is unusable
    return corrections


def _with_namespaces(corrections: Json, plan: InstallPlan) -> Json:
    """Add the namespace of each kind of server that the chart puts outside the release's."""
    completed = dict(corrections)
    for container in plan.release.servers:
        namespaces = {one.workload.namespace for one in plan.release.of_kind(container.kind)}
        entry = completed.get(container.kind, {})  # None if the user has left this server out
        if plan.namespace not in namespaces and entry is not None:
            completed[container.kind] = {"namespace": container.workload.namespace} | entry
    return completed


def _install(installed: Installation, name: str, corrections: Json, progress: Progress) -> Path:
    """Install the chart, create the test accounts, and return the path of the platform file."""
    kind = installed.kind
    corrections = _with_namespaces(corrections, installed.plan)
    set_up = ServerSetUp(kind.api, installed.plan.namespace, corrections, progress, own_cluster=kind.is_new)
    installed.install(set_up)
    installed.admit_suite()
    content = set_up.platform()
    # The file is named after the chart, because only runs whose files have the same name are compared.
    file = kind.folder / f"{re.sub('[^a-z0-9]+', '-', name.lower())}.yaml"
    write_private(file, as_yaml(content).encode())
    installed.platform_file = as_yaml(path_keys.without_header_values(content))
    return file


def _check_and_run_experiments(
    installed: Installation,
    chart: identity.ChartIdentity,
    file: Path,
    options: Options,
    earlier: EarlierRuns,
    progress: Progress,
) -> tuple[int, list[Path]]:
    """Apply the conformance rules and run the experiments; return the exit code and the run folders."""
    progress("allowing chaos")
    faults.allow_chaos(installed.kind, file, every_fault=True)
    progress("applying the conformance rules")
    in_chart = installed.plan.findings
    readiness = findings.apply_conformance_rules(installed.kind.name, file).with_places(in_chart)
    click.echo(f"conformance: {readiness.error}" if readiness.error else readiness.text())
    checked_live = {one.rule for one in readiness.results if one.status != OFF}
    only_seen_in_chart = [finding.warning for rule, finding in in_chart.items() if rule not in checked_live]
    warnings = [*installed.notes, *only_seen_in_chart]
    repeat_with = shlex.join(_repeating_options(installed.plan.request))
    results = findings.ReportAdditions(chart, readiness, warnings, f"chaosblink run {repeat_with}")
    images = identity.images_of(installed.watch.pods())

    def amend(folders: list[Path]) -> None:
        with suppress(PlatformError):  # then the images from before the faults are enough
            images.extend(identity.images_of(installed.watch.pods()))
        results.add_to(folders, images)

    return faults.run_experiments(installed.kind, file, options, progress, earlier, amend, repeat_with)


def _repeating_options(request: InstallRequest) -> Iterator[str]:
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
        **{option: [_command_for_report(command)] for option, command in commands.items()},
        "--image": request.images,
        "--platform": [request.corrections],
    }
    for option, values in given.items():
        yield from (word for value in filter(None, values) for word in (option, str(value)))


def _command_for_report(command: str) -> str:
    """Return a user's command as the report shows it: a script's path as it is, and anything else as `...`."""
    is_script = os.path.isfile(command)  # noqa: PTH113 - Path.is_file raises for a very long command
    return command if is_script or not command else "..."
