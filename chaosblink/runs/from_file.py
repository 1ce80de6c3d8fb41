"""`run`, `check` and `rollback` with `--platform FILE`.

In a cluster each starts a Job, in which the same command does the work. For other servers it is done here.
"""

from __future__ import annotations

import datetime
import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import click

from chaosblink import components, text_files
from chaosblink.history import BEHIND
from chaosblink.injection.driver import undo_all
from chaosblink.injection.guardian import Guardian
from chaosblink.instances import PlatformError
from chaosblink.interrupts import undisturbed
from chaosblink.methods import Description
from chaosblink.platforms import in_cluster, open_target, platform_file
from chaosblink.platforms.hosts import consent
from chaosblink.platforms.hosts.target import POSSIBLE, HostsTarget
from chaosblink.platforms.kubernetes import described, described_rights, names
from chaosblink.platforms.kubernetes.api import Api, connect
from chaosblink.platforms.kubernetes.described_job import FILES, DescribedJob
from chaosblink.platforms.kubernetes.described_target import GRANTED, RIGHTS, DescribedTarget, refusal
from chaosblink.platforms.platform_file import Parts, seconds
from chaosblink.plugins import installed
from chaosblink.report.earlier import Earlier
from chaosblink.runs import (
    experiment,
    for_platform,
    jobs,
    leftovers,
    locustfiles,
    preflight,
    run_folder,
    scratch,
)
from chaosblink.runs.experiment import DEFAULT, Experiment
from chaosblink.runs.jobs import Progress
from chaosblink.runs.options import Options
from chaosblink.runs.run import brought_back, check_options, on

FileTarget = DescribedTarget | HostsTarget
AROUND_FAULT_S = 60
"""Seconds that a round is assumed to need before its fault and after the recovery."""


def table(file: Path) -> str:
    """Return each experiment with what happens in it and the right that it needs, or with why it cannot be run."""
    parts = platform_file.read(file)
    possible, rows = _catalogue(parts), {}
    hosts = None if parts.in_cluster else HostsTarget.of(file, parts)
    refused = {name: _lacking(each, parts) or (hosts and _refused(each, hosts)) for name, each in possible.items()}
    for name, each in sorted(possible.items(), key=lambda row: bool(refused[row[0]])):
        notes = ["(default)"] if DEFAULT in each.tags else []
        notes += [f"(needs allow --also {RIGHTS[fault]})" for fault in each.faults if fault in RIGHTS and not hosts]
        rows[name] = refused[name] or " ".join([each.title, *notes])
    rows |= {each.name: _only_ours(each) for each in experiment.every(lambda _: None) if each.name not in rows}
    return "\n".join(f"{name:{max(map(len, rows))}}  {text}" for name, text in rows.items())


def run(name: str, file: Path, options: Options, progress: Progress, earlier: Earlier, yes: bool = False) -> int:
    """Run the chosen experiments, or the kills of the leaders, and return the exit code of `chaosblink run`."""
    parts, options = platform_file.read(file), options.settled()
    check_options(options, earlier)
    chosen = _chosen(parts, options)
    not_run = {each.name: why for each in chosen if (why := _lacking(each, parts))}
    if len(not_run) == len(chosen):
        why = "; ".join(dict.fromkeys(not_run.values())) or "the platform file describes no store and no identity"
        raise PlatformError(f"nothing can be run: {why}; add an entry to {file}")
    if not parts.in_cluster:
        return _from_here(file, parts, chosen, options, progress, earlier, yes)
    if names.in_pod():
        return _tried_and_run(_target(name), chosen, options, progress, Earlier())
    files = dict(_files(chosen, parts, file))
    api = connect(name)
    selected, granted = _allowed(api, parts, file)
    for each in chosen if options.experiments else ():
        if why := "; ".join(filter(None, (refusal(fault, granted) for fault in sorted(each.faults)))):
            again = f" {selected} --image IMAGE" * ("--also" in why)
            raise PlatformError(f"{each.name} cannot be run: {why}{again}")
    run_folder.check_parent()
    folder = f"{datetime.datetime.now():%Y%m%d-%H%M%S}-described"
    there = tuple(str(FILES / each.file.name) if each.file.suffix else each.name for each in chosen)
    arguments = [f"--name={file.stem}", *replace(options, experiments=there * bool(options.experiments)).arguments()]
    files[GRANTED] = " ".join(granted).encode()
    job = DescribedJob(api, _usable(parts, progress), arguments, selected, folder, files=files)
    return brought_back(*jobs.follow(api, job, folder, progress), earlier)


def check(name: str, file: Path, progress: Progress) -> int:
    """Try the file without a fault, and return the exit code of `chaosblink check`."""
    parts = platform_file.read(file)
    if not parts.in_cluster:
        with _in_use(file, parts, progress) as target:
            _try(target, progress)
            for fault in POSSIBLE:
                if why := target.cannot(fault):
                    progress(f"warning: {why}")
        return 0
    if names.in_pod():
        _try(_target(name), progress)
        return 0
    files = dict(_files([], parts, file)) | {GRANTED: b""}
    api = connect(name)
    selected = _allowed(api, parts, file)[0]
    return _finished(DescribedJob(api, _usable(parts, progress), [], selected, "", "check", files))


def rollback(name: str, file: Path) -> int:
    """Undo what a killed run or check has left, and return the exit code of `chaosblink rollback`."""
    parts = platform_file.read(file)
    if not parts.in_cluster:
        with HostsTarget.of(file, _usable(parts)).in_use({}) as target:
            leftovers.roll_back(target, click.echo)
        return 0
    if names.in_pod():
        leftovers.roll_back(_target(name), click.echo)
        return 0
    api = connect(name)
    selected = _selected(api, file)
    granted = described_rights.guard(api, parts, selected)  # a fault may keep the pods away, so they are not checked
    return _finished(
        DescribedJob(api, _usable(parts), [], selected, "", "rollback", {GRANTED: " ".join(granted).encode()})
    )


def _from_here(
    file: Path,
    parts: Parts,
    chosen: list[Experiment],
    options: Options,
    progress: Progress,
    earlier: Earlier,
    yes: bool,
) -> int:
    """Run experiments on servers outside a cluster, once the user has agreed."""
    run_folder.check_parent()
    with _in_use(file, parts, progress) as target:
        consent.obtain(target, yes)
        refused = {each.name: _lacking(each, parts) or _refused(each, target) for each in chosen}
        for name, why in refused.items():
            if why and (options.experiments or all(refused.values())):
                raise PlatformError(f"{name} cannot be run: {why}")
        return _tried_and_run(target, chosen, options, progress, earlier)


@contextmanager
def _in_use(file: Path, parts: Parts, progress: Progress) -> Iterator[HostsTarget]:
    """Hold the servers of a file, undo what an earlier run has left, and find every server and account."""
    with HostsTarget.of(file, _usable(parts, progress)).in_use(dict(_files([], parts, file))) as target:
        for undone in undo_all(target):
            progress(f"a fault of an earlier run was undone: {undone}")
        Guardian(target.state, lambda: target).forget()
        target.check_found()
        target.services()
        yield target


def _refused(chosen: Experiment, target: HostsTarget) -> str:
    """Return why these servers do not allow an experiment; empty if they do."""
    return next(filter(None, map(target.cannot, sorted(chosen.faults))), "")


def _try(target: FileTarget, progress: Progress) -> None:
    default = [each for each in _chosen(target.parts, Options()) if not _lacking(each, target.parts)]
    with _checked(target, progress, _length_s(default, target.parts, rounds=1)):
        return


def _finished(job: DescribedJob) -> int:
    """Show a Job's output, remove the Job, and return its exit code."""
    try:
        return job.run(click.echo)
    finally:
        with undisturbed():
            job.remove()


def _catalogue(parts: Parts, storm_s: int = 0) -> dict[str, Experiment]:
    """Return the experiments for the file's servers, and for the kinds that it lacks."""
    shipped = [kind for kind in components.describable() if kind in installed("components")]
    return for_platform.experiments(Description(_usable(parts).given), dict.fromkeys([*shipped, *parts]), storm_s)


def _chosen(parts: Parts, options: Options) -> list[Experiment]:
    storm_s = experiment.storm_length(options)
    possible = _catalogue(parts, storm_s)

    def find(said: str) -> Experiment:
        if said in possible:
            return possible[said]
        if not Path(said).is_file():
            ours = f"{said} cannot be run with --platform: {_only_ours(experiment.find(said))}"
            raise PlatformError(f"{ours}; `chaosblink run --list --platform FILE` shows what can")
        own = experiment.find(said, description=Description(parts.given))
        return replace(own, redis_set=1, called=own.file.name)

    if options.experiments:
        return experiment.named(options, find)
    if storm_s:
        return [possible["storm"]] if "storm" in possible else []
    wanted = [
        each for each in possible.values() if (not each.only_if_named if options.everything else DEFAULT in each.tags)
    ]
    return [each for each in wanted if not _lacking(each, parts)] or wanted


def _usable(parts: Parts, progress: Progress = lambda _: None) -> Parts:
    """Return the file without the servers that cannot be used alone."""
    alone = {kind: why for kind in parts if (why := _missing(kind, parts))}
    for kind, why in alone.items():
        progress(f"{components.KNOWN[kind].title} is not tried: {why}")
    return Parts({kind: entry for kind, entry in parts.given.items() if kind not in alone})


def _missing(kind: str, parts: Parts) -> str:
    needed = filter(None, (kind, BEHIND.get(kind), components.KNOWN[kind].elected_by))
    return next((f"the platform file describes no {each}" for each in needed if each not in parts), "")


def _lacking(chosen: Experiment, parts: Parts) -> str:
    """Return what the file lacks for an experiment; empty if it has everything."""
    if why := _missing(chosen.component, parts):
        return why
    without_command = "switchover" in chosen.faults and not parts[chosen.component].hand_over
    return f"the platform file has no {chosen.component}.hand_over" * without_command


def _only_ours(chosen: Experiment) -> str:
    reasons = filter(None, (refusal(fault, [*RIGHTS.values()]) for fault in sorted(chosen.faults)))
    return next(reasons, "it is written for the servers of BlinkChamber's own chart")


def _files(chosen: list[Experiment], parts: Parts, file: Path) -> Iterator[tuple[str, bytes]]:
    """Yield the user's files that a run needs, by their names in its pod."""
    yield from ((each.file.name, text_files.read_text(each.file).encode()) for each in chosen if each.file.suffix)
    if parts.locustfile:
        yield from locustfiles.files(file.parent / parts.locustfile).items()


def _allowed(api: Api, parts: Parts, file: Path) -> tuple[str, list[str]]:
    """Return the options that select cluster and file, and the further rights; PlatformError unless the file fits."""
    selected = _selected(api, file)
    granted = described_rights.guard(api, parts, selected)
    described.check(api, parts)
    return selected, granted


def _selected(api: Api, file: Path) -> str:
    return shlex.join(["--context", api.cluster, "--platform", str(file)])


def _target(name: str) -> DescribedTarget:
    target = open_target(name)
    assert isinstance(target, DescribedTarget)
    return target


def _length_s(chosen: list[Experiment], parts: Parts, rounds: int | None) -> int:
    """Return how long the experiments last if every round uses up its bounds."""

    def round_s(each: Experiment) -> int:
        part = parts[each.component]
        return each.storm_s + seconds(part.back_within) + seconds(part.redundant_within) + AROUND_FAULT_S

    return sum((rounds or each.rounds) * round_s(each) for each in chosen)


@contextmanager
def _checked(target: FileTarget, progress: Progress, run_s: int) -> Iterator[dict[str, preflight.Checked]]:
    """Check the platform for a run of this length, and keep its credentials valid until the block ends."""
    with scratch.renewed(target):
        with target.hold():
            checked = preflight.tried(target, progress, run_s)
        yield checked


def _tried_and_run(
    target: FileTarget, chosen: list[Experiment], options: Options, progress: Progress, earlier: Earlier
) -> int:
    """Try every account, then run the rounds and judge them."""
    parts = target.parts
    possible, place = [each for each in chosen if not _lacking(each, parts)], next(iter(parts.values())).place
    versions = {"kubernetes": target.version()} if in_cluster(target) else {}
    with _checked(target, progress, _length_s(possible, parts, options.rounds)) as checked:
        target.promised = for_platform.promised(possible, Description(parts.given), target.copies)
        target.checked = {
            "target": f"{place}/{target.name}",  # runs are compared only if their targets are equal
            "versions": {kind: each.version for kind, each in checked.items()} | versions,
            "settings": {kind: each.settings for kind, each in checked.items() if each.settings},
            "warnings": [line for each in checked.values() for line in each.warnings],
        }
        return on(target, chosen, options, progress, earlier)
