"""Checks the choice of experiments early, and runs them on an installed chart as `run --platform` does."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from blinkchamber.own_chart.cluster import Kind
from blinkchamber.own_chart.planning import Plan, Progress
from chaosblink.cli.options import BAD_INPUT
from chaosblink.components.other_servers import SERVERS
from chaosblink.experiments import experiment, file_choice, resolver, single_points
from chaosblink.experiments.options import Options
from chaosblink.instances import PlatformError
from chaosblink.platforms.file import platform_file
from chaosblink.platforms.file.platform_file import Parts
from chaosblink.platforms.kubernetes import agent_placement, described_rights
from chaosblink.platforms.kubernetes.api import Json
from chaosblink.publish.earlier import Earlier
from chaosblink.recording import traits
from chaosblink.runs import from_file, from_job
from chaosblink.system.schemas import did_you_mean
from chaosblink.system.yaml_files import read_yaml

STARTS = 3
"""Attempts of a run that stops at its first check, as it may while a new PgPool still looks for the servers."""


def check_choice(options: Options, plan: Plan, corrections: Json) -> None:
    """Raise PlatformError for a choice of experiments that no installation of this chart can satisfy."""
    experiment.check_values(options)
    experiment.storm_length(options)
    if options.everything and options.experiments:
        raise PlatformError("--all runs every experiment: leave out either --all or the names")
    kinds = {box.kind for box in plan.release.servers}
    if not kinds and not plan.may_have_more:
        raise PlatformError("the chart has no server that BlinkChaos knows: check its values, or add --platform FILE")
    shared = file_choice.catalogue(Parts({}))
    for said in options.experiments:
        if said in shared:
            if (kind := shared[said].component) not in (*kinds, SERVERS) and not plan.may_have_more:
                raise PlatformError(f"{said} cannot be run, because the chart has no {kind}")
        elif Path(said).is_file():
            read_yaml(Path(said))  # its variables may need the platform file
        elif not _names_servers(said, {*kinds, *corrections}, corrections):
            hint = did_you_mean(said, shared) or "; docs/reference/experiments.md lists them"
            raise PlatformError(f"there is no experiment {said!r} for a chart{hint}")


def _names_servers(said: str, kinds: set[str], corrections: Json) -> bool:
    """Return whether a name may be that of an experiment which only the complete platform file defines."""
    subject, way = single_points.split_name(said)
    own = [name for entry in corrections.values() if isinstance(entry, dict) for name in entry]
    is_node = subject.endswith("-node") and subject.partition("-")[0] in kinds
    return bool(way and (is_node or subject in own or subject.startswith(f"{single_points.ONE}-")))


def allow(kind: Kind, file: Path, every_fault: bool = False) -> None:
    """Allow chaos on a file's servers. Every node gets an agent, because a deleted pod may come back on any."""
    also = tuple(sorted(set(traits.rights().values()))) if every_fault else ()
    objects = described_rights.needed(kind.api, platform_file.read(file), kind.suite_image, "", also)
    agent_placement.pod_spec(agent_placement.daemon_set(objects)).pop("affinity", None)
    described_rights.grant(kind.api, objects)


def run(
    kind: Kind,
    file: Path,
    options: Options,
    progress: Progress,
    earlier: Earlier,
    amend: Callable[[list[Path]], None] = lambda _: None,
    repeat_with: str = "",
) -> tuple[int, list[Path]]:
    """Run the experiments, and return the exit code and the run folders. The last arguments are `from_job.run`'s."""
    parts, folders = platform_file.read(file), list[Path]()
    resolved = resolver.choose(options, parts, progress)
    from_file._refuse_if_nothing_runs(Path("the file for --platform"), parts, resolved, "run")

    def brought(found: list[Path]) -> None:
        folders.extend(sorted(found))
        if found:
            amend(folders)

    for attempt in range(STARTS):
        if attempt:
            progress("trying again, because new servers may need a moment")
        code = from_job.run(
            kind.name,
            file,
            parts,
            resolved.experiments,
            options,
            progress,
            earlier,
            brought,
            repeat_with,
            with_rules=False,
        )
        if folders or code != BAD_INPUT:
            break
    return code, folders
