"""The chaos step of `chaosblink run --chart`.

`check_choice` refuses impossible experiments before a cluster is created. Once the chart is installed and has a
platform file, `allow_chaos` installs the agents, and `run_experiments` runs the experiments as `run --platform` does.
`corrections` are the keys of the user's --platform file, which override what BlinkChaos guesses about the chart.

A platform file describes the servers, with one entry for each product; `Parts` is its parsed form. The agents are
the pods that inject faults.
"""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from blinkchamber.own_chart.cluster import KindCluster
from blinkchamber.own_chart.planning import InstallPlan, Progress
from chaosblink.cli.options import EXIT_BAD_INPUT
from chaosblink.components.other_servers import SERVERS_KEY
from chaosblink.experiments import file_choice, resolver, selection, single_points
from chaosblink.experiments.options import Options
from chaosblink.instances import PlatformError
from chaosblink.platforms.file import platform_file
from chaosblink.platforms.file.platform_file import Parts
from chaosblink.platforms.kubernetes import agent_placement, described_rights
from chaosblink.platforms.kubernetes.api import Json
from chaosblink.publish.earlier import EarlierRuns
from chaosblink.recording import traits
from chaosblink.runs import from_file, from_job
from chaosblink.system.schemas import did_you_mean
from chaosblink.system.yaml_files import read_yaml

MAX_START_ATTEMPTS = 3
"""Attempts of a run that stops at its first check, as it may while a new PgPool still looks for the servers."""


def check_choice(options: Options, plan: InstallPlan, corrections: Json) -> None:
    """Raise PlatformError for a choice of experiments that no installation of this chart can satisfy."""
    selection.check_vars_have_experiment(options)
    selection.requested_storm_s(options)
    if options.everything and options.experiments:
        raise PlatformError("--all runs every experiment: leave out either --all or the names")
    products = {container.kind for container in plan.release.servers}
    if not products and not plan.may_get_unseen_servers:
        raise PlatformError("the chart has no server that BlinkChaos knows: check its values, or add --platform FILE")
    catalogue = file_choice.generated_experiments(Parts({}))  # the experiments that exist whatever a platform file says
    for name in options.experiments:
        if name in catalogue:
            product = catalogue[name].component
            is_in_chart = product in products or product == SERVERS_KEY  # such an experiment applies to any server
            if not is_in_chart and not plan.may_get_unseen_servers:
                raise PlatformError(f"{name} cannot be run, because the chart has no {product}")
        elif Path(name).is_file():
            read_yaml(Path(name))  # check only its syntax, because its variables may need the platform file
        elif not _may_be_defined_by_platform_file(name, {*products, *corrections}, corrections):
            hint = did_you_mean(name, catalogue) or "; docs/reference/experiments.md lists them"
            raise PlatformError(f"there is no experiment {name!r} for a chart{hint}")


def _may_be_defined_by_platform_file(name: str, products: set[str], corrections: Json) -> bool:
    """Return whether a name may be that of an experiment which only the complete platform file defines."""
    subject, fault = single_points.split_name(name)  # such names are SUBJECT-FAULT
    if not fault:
        return False
    keys = [key for entry in corrections.values() if isinstance(entry, dict) for key in entry]
    is_node_of_product = subject.endswith("-node") and subject.partition("-")[0] in products
    is_single_server = subject.startswith(f"{single_points.ONE_SERVER_PREFIX}-")
    return is_node_of_product or is_single_server or subject in keys


def allow_chaos(cluster: KindCluster, platform_path: Path, every_fault: bool = False) -> None:
    """Allow chaos on a file's servers. Every node gets an agent, because a deleted pod may come back on any."""
    extra_rights = tuple(sorted(set(traits.required_rights().values()))) if every_fault else ()
    objects = described_rights.needed_objects(
        cluster.api, platform_file.read(platform_path), cluster.suite_image, "", extra_rights
    )
    agents = agent_placement.daemon_set(objects)
    agent_placement.pod_spec(agents).pop("affinity", None)
    described_rights.grant(cluster.api, objects)


def run_experiments(
    cluster: KindCluster,
    platform_path: Path,
    options: Options,
    progress: Progress,
    earlier: EarlierRuns,
    amend_folders: Callable[[list[Path]], None] = lambda _: None,
    repeat_with: str = "",
) -> tuple[int, list[Path]]:
    """Run the experiments, and return the exit code and the run folders.

    `amend_folders` may add to the folders once they are downloaded. `repeat_with` has the options that repeat the
    installation.
    """
    parts = platform_file.read(platform_path)
    folders: list[Path] = []
    resolved = resolver.choose(options, parts, progress)
    from_file.refuse_if_nothing_runs(Path("the file for --platform"), parts, resolved, "run")

    def on_download(downloaded: list[Path]) -> None:
        folders.extend(sorted(downloaded))
        if downloaded:
            amend_folders(folders)

    for attempt in range(MAX_START_ATTEMPTS):
        if attempt:
            progress("trying again, because new servers may need a moment")
        code = from_job.run(
            cluster.name,
            platform_path,
            parts,
            resolved.experiments,
            options,
            progress,
            earlier,
            on_download,
            repeat_with,
            with_rules=False,
        )
        stopped_at_first_check = code == EXIT_BAD_INPUT and not folders
        if not stopped_at_first_check:
            break
    return code, folders
