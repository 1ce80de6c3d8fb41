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

from blinkchamber.own_chart import cluster, experiment_choice, faults, findings, node_count, nodes
from blinkchamber.own_chart.images import Images
from blinkchamber.own_chart.installing import Installation, installation
from blinkchamber.own_chart.planning import InstallPlan, InstallRequest, Progress, install_plan
from blinkchamber.own_chart.set_up import ServerSetUp, as_yaml, read_corrections
from blinkchamber.own_chart.zitadel_version import check_zitadel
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

NODES_FOR_BLINKCHAOS = 1


def install_and_test(
    request: InstallRequest,
    options: Options,
    earlier: EarlierRuns,
    keep: bool,
    progress: Progress,
    existing_cluster: str = "",
) -> int:
    """Install and test a chart, and return the exit code of `run`. `existing_cluster` names a kind cluster to use."""
    options = options.with_seed_and_known_failures()
    check_options(options, earlier)
    if options.find_load:
        raise PlatformError("--find-load makes several runs: use --chart with --keep, and then --platform")
    run_folder.check_can_write_runs()
    corrections = _load_corrections(request.corrections)
    rules_off = _rules_off(request, corrections)
    cluster.fetch_helm()
    with install_plan(request, rules_off, progress) as plan:
        check_zitadel(plan, corrections)
        experiment_choice.check_choice(options, plan, corrections)
        images = Images.of(plan)
        chart_nodes = node_count.count_needed(plan.release, node_count.machine_resources())
        chart_identity = identity.identify(plan.renderer.as_local_files())
        variables = _variables_for_run(request)
        if existing_cluster:
            cluster_context = cluster.borrowed_cluster(existing_cluster, images)
        else:
            cluster_context = cluster.new_cluster("chart", chart_nodes + NODES_FOR_BLINKCHAOS, images, keep, progress)
        with (
            cluster.environment_set(variables),
            cluster_context as kind_cluster,
            # A new cluster is removed as a whole, so the chart need not be uninstalled.
            installation(kind_cluster, plan, progress, keep=keep or kind_cluster.is_new) as installed,
        ):
            _arrange_nodes(installed)
            platform_file = _install(installed, chart_identity.name, corrections, progress)
            if keep:
                command = f"chaosblink run --context {kind_cluster.context} --platform {platform_file}"
                progress(f"to test it again: {command}")
            exit_code, folders = _check_and_run_experiments(
                installed, chart_identity, platform_file, options, earlier, progress
            )
            if exit_code:
                installed.save_logs()
    if folders:  # any further one is the repetition for --confirm
        print_run_summary(folders[0])
        run_folder.write_and_print_report(folders[0])
    return exit_code


def _rules_off(request: InstallRequest, corrections: Json) -> dict[str, str]:
    """Return the conformance rules that the user has turned off, with the reasons."""
    if request.corrections and corrections.get(RULES_OFF):
        return reading.rules_off(request.corrections)
    return {}


def _variables_for_run(request: InstallRequest) -> dict[str, str]:
    """Return the variables that tell the run in the cluster the version under test, and that we print its summary."""
    version = subject.current_subject(Path(request.chart.source, "Chart.yaml"))
    return {subject.SUBJECT_VARIABLE: version, SUMMARY_FOLLOWS_VARIABLE: "1"}


def _arrange_nodes(installed: Installation) -> None:
    """Give a new cluster's nodes the labels that the chart asks for, and warn if it overbooks this machine."""
    release = installed.plan.release
    if installed.cluster.is_new:
        installed.note(*nodes.label_and_taint(installed.cluster.api, release))
    installed.note(*node_count.overbooking_warnings(release, node_count.machine_resources()))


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
        namespaces = {one.workload.namespace for one in plan.release.servers_of_kind(container.server_kind)}
        entry = completed.get(container.server_kind, {})  # None if the user has left this server out
        if plan.namespace not in namespaces and entry is not None:
            completed[container.server_kind] = {"namespace": container.workload.namespace} | entry
    return completed


def _install(installed: Installation, chart_name: str, corrections: Json, progress: Progress) -> Path:
    """Install the chart, create the test accounts, and return the path of the platform file."""
    kind_cluster = installed.cluster
    corrections = _with_namespaces(corrections, installed.plan)
    set_up = ServerSetUp(
        kind_cluster.api, installed.plan.namespace, corrections, progress, own_cluster=kind_cluster.is_new
    )
    installed.install(set_up)
    installed.admit_suite()
    content = set_up.create_accounts_and_describe()
    # The file is named after the chart, because only runs whose files have the same name are compared.
    file = kind_cluster.folder / f"{re.sub('[^a-z0-9]+', '-', chart_name.lower())}.yaml"
    write_private(file, as_yaml(content).encode())
    installed.platform_file = as_yaml(path_keys.without_header_values(content))
    return file


def _check_and_run_experiments(
    installed: Installation,
    chart_identity: identity.ChartIdentity,
    platform_file: Path,
    options: Options,
    earlier: EarlierRuns,
    progress: Progress,
) -> tuple[int, list[Path]]:
    """Apply the conformance rules and run the experiments; return the exit code and the run folders."""
    progress("allowing chaos")
    faults.allow_chaos(installed.cluster, platform_file, every_fault=True)
    progress("applying the conformance rules")
    broken_in_chart = installed.plan.findings
    live_results = findings.apply_conformance_rules(installed.cluster.name, platform_file)
    conformance = live_results.with_places(broken_in_chart)  # its fixes say where to edit the chart
    click.echo(f"conformance: {conformance.error}" if conformance.error else conformance.text())
    checked_live = {one.rule for one in conformance.results if one.status != OFF}
    only_seen_in_chart = [finding.warning for rule, finding in broken_in_chart.items() if rule not in checked_live]
    warnings = [*installed.notes, *only_seen_in_chart]
    repeat_with = shlex.join(_repeating_options(installed.plan.request))
    additions = findings.ReportAdditions(chart_identity, conformance, warnings, f"chaosblink run {repeat_with}")
    images = identity.images_of(installed.watch.reader.pods())

    def amend(folders: list[Path]) -> None:
        with suppress(PlatformError):  # then the images from before the faults are enough
            images.extend(identity.images_of(installed.watch.reader.pods()))
        additions.add_to(folders, images)

    return faults.run_experiments(installed.cluster, platform_file, options, progress, earlier, amend, repeat_with)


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
