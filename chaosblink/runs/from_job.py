"""`run`, `check` and `rollback` for a platform file whose servers are in a Kubernetes cluster.

Our clients must run inside the cluster. So each command checks the rights that `chaosblink allow` has granted, packs
the user's files, and starts a Job that runs the same command.
"""

from __future__ import annotations

import datetime
import shlex
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import click

from chaosblink.experiments import resolver
from chaosblink.experiments.experiment import Experiment
from chaosblink.experiments.file_choice import usable
from chaosblink.experiments.options import Options
from chaosblink.experiments.refusals import UnopenedCluster
from chaosblink.experiments.variables import portable
from chaosblink.platforms.file.platform_file import Parts
from chaosblink.platforms.hosts import consent
from chaosblink.platforms.hosts.target import state_of
from chaosblink.platforms.kubernetes import described, described_rights
from chaosblink.platforms.kubernetes.api import Api, connect
from chaosblink.platforms.kubernetes.job import FILES, DescribedJob
from chaosblink.platforms.kubernetes.names import GRANTED, WITHOUT_RULES
from chaosblink.publish.earlier import Earlier
from chaosblink.recording import traits
from chaosblink.runs import jobs, locustfiles, rule_verdicts, run_folder
from chaosblink.runs.jobs import Progress
from chaosblink.runs.run import brought_back
from chaosblink.system import text_files
from chaosblink.system.terminal import is_verbose


def rights(chosen: Experiment) -> list[str]:
    """Return a note for each further right that an experiment needs."""
    return [f"(needs allow --also {right})" for fault, right in traits.rights().items() if fault in chosen.faults]


def run(
    name: str,
    file: Path,
    parts: Parts,
    chosen: list[Experiment],
    options: Options,
    progress: Progress,
    earlier: Earlier,
    amend: Callable[[list[Path]], None] = lambda _: None,
    repeat_with: str = "",
    with_rules: bool = True,
) -> int:
    """Run the experiments in a Job, fetch the run's folder, and return the exit code.

    `amend` gets the folders before they are compared with earlier runs. `repeat_with` replaces the options for
    cluster and file in the report's commands. A caller that applies the rules itself turns off `with_rules`.
    """
    files = {each.file.name: text_files.read_text(each.file).encode() for each in chosen if each.file.suffix}
    files |= locustfiles.named_in(file, parts)
    values = {f"var-files/{n}/{each.name}": portable(each) for n, each in enumerate(map(Path, options.var_files))}
    files |= values  # they may hold secrets, so they travel in the Job's Secret
    options = replace(options, var_files=tuple(str(FILES / path) for path in values))
    api = connect(name)
    selected, granted = _allowed(api, parts, file)
    resolver.insist(chosen, UnopenedCluster(parts, granted), options, f"{selected} --image IMAGE")
    run_folder.check_parent()
    folder = f"{datetime.datetime.now():%Y%m%d-%H%M%S}-described"
    if options.experiments:
        in_pod = tuple(str(FILES / each.file.name) if each.file.suffix else each.name for each in chosen)
        options = replace(options, experiments=in_pod)
    files[GRANTED] = " ".join(granted).encode()
    files |= {} if with_rules and rule_verdicts.are_wanted() else {WITHOUT_RULES: b""}
    arguments = [f"--name={file.stem}", *options.arguments(), *(["--verbose"] if is_verbose() else [])]
    job = DescribedJob(api, usable(parts, progress), arguments, repeat_with or selected, folder, files=files)
    return brought_back(*jobs.follow(api, job, folder, progress, amend), earlier)


def check(name: str, file: Path, parts: Parts, progress: Progress, yes: bool = False) -> int:
    """Try the file in a Job, and return the exit code."""
    files = locustfiles.named_in(file, parts) | {GRANTED: b""}
    api = connect(name)
    selected = _allowed(api, parts, file)[0]
    consent.to_requests(parts, state_of(file), yes, api.cluster)
    return DescribedJob(api, usable(parts, progress), [], selected, "", "check", files).run_and_remove(click.echo)


def rollback(name: str, file: Path, parts: Parts) -> int:
    """Undo the leftovers in a Job, and return the exit code."""
    api = connect(name)
    selected = _selected(api, file)
    granted = described_rights.guard(api, parts, selected)  # a fault may keep the pods away, so they are not checked
    files = {GRANTED: " ".join(granted).encode()}
    return DescribedJob(api, usable(parts), [], selected, "", "rollback", files).run_and_remove(click.echo)


def _allowed(api: Api, parts: Parts, file: Path) -> tuple[str, list[str]]:
    """Return the options that select cluster and file, and the further rights; PlatformError unless the file fits."""
    selected = _selected(api, file)
    granted = described_rights.guard(api, parts, selected)
    described.check(api, parts)
    return selected, granted


def _selected(api: Api, file: Path) -> str:
    return shlex.join(["--context", api.cluster, "--platform", str(file)])
