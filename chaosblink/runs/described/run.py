"""`chaosblink run` and `check` with `--platform FILE`: each starts a Job, in which the same command does the work."""

from __future__ import annotations

import datetime
import json
import shlex
import tempfile
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import click

from chaosblink.history import TRANSFERS
from chaosblink.instances import PlatformError
from chaosblink.judgement import reruns
from chaosblink.judgement.promises import store
from chaosblink.platforms.kubernetes import described, described_rights, names, platform_file
from chaosblink.platforms.kubernetes.allowing import command_options
from chaosblink.platforms.kubernetes.api import Api, connect
from chaosblink.platforms.kubernetes.platform_file import Parts
from chaosblink.platforms.local.bring_up import undisturbed
from chaosblink.report import summary
from chaosblink.report.earlier import Earlier
from chaosblink.report.publish import kept, render
from chaosblink.runs import cluster_life, experiment, plan, run_folder
from chaosblink.runs.cluster_life import Progress
from chaosblink.runs.described import preflight, promises
from chaosblink.runs.described.promises import EXPERIMENTS
from chaosblink.runs.described.round import DescribedRound
from chaosblink.runs.options import Options
from chaosblink.runs.round import write_round


def table(file: Path) -> str:
    """Return each experiment with what it kills, or why it is not run."""
    parts = platform_file.read(file)
    return "\n".join(
        f"{name:25}{promises.lacking(parts, kind) or f'kills {victim}'}" for name, (kind, victim) in EXPERIMENTS.items()
    )


def run(name: str, file: Path, options: Options, progress: Progress, earlier: Earlier) -> int:
    """Run the chosen experiments, or all that the file allows, and return the exit code of `chaosblink run`."""
    parts, options = platform_file.read(file), options.settled()
    if options.storm is not None or options.weakened or options.confirm:
        raise PlatformError("--platform kills only as planned: leave out --storm, --weakened, --confirm")
    if options.slow_machine and (options.strict or earlier.baseline):
        raise PlatformError("--slow-machine counts no times: leave out either it, or --strict and --baseline")
    if unknown := [each for each in options.experiments if each not in EXPERIMENTS]:
        raise PlatformError(f"{unknown[0]} cannot be run with --platform; choose from {', '.join(EXPERIMENTS)}")
    reasons = {each: promises.lacking(parts, EXPERIMENTS[each][0]) for each in options.experiments or EXPERIMENTS}
    if all(reasons.values()):
        raise PlatformError(f"nothing can be run: {'; '.join(reasons.values())}; add an entry to {file}")
    api = connect(name)
    if names.in_pod():
        with _held(api, name, parts) as target:
            return _in_pod(target, reasons, options, progress)
    selected = _allowed(api, parts, file)
    run_folder.check_parent()
    folder = f"{datetime.datetime.now():%Y%m%d-%H%M%S}-described"
    job = described.DescribedJob(api, parts, [f"--name={file.stem}", *options.arguments()], selected, folder)
    code, folders = cluster_life.follow(api, job, folder, progress)
    for place in folders:
        render(place, earlier=earlier)
        if compared := summary.read(place).comparison:
            click.echo(compared)
    return code or (earlier.exit_code(folders[0]) if folders else 0)


def check(name: str, file: Path, progress: Progress) -> int:
    """Try the file without a fault, and return the exit code of `chaosblink check`."""
    parts = platform_file.read(file)
    kinds = [kind for kind, _ in EXPERIMENTS.values() if not promises.lacking(parts, kind)]
    if ("redis" in parts) != ("sentinel" in parts):
        progress(f"Redis is not tried: {promises.lacking(parts, 'redis')}")
    if not kinds:
        raise PlatformError(f"nothing can be run; add an entry to {file}")
    api = connect(name)
    if names.in_pod():
        with _held(api, name, parts) as target:
            _tried(target, kinds, progress)
        return 0
    job = described.DescribedJob(api, parts, [], _allowed(api, parts, file), "", command="check")
    try:
        return job.run(click.echo)
    finally:
        with undisturbed():
            job.remove()


@contextmanager
def _held(api: Api, name: str, parts: Parts) -> Iterator[described.DescribedTarget]:
    with tempfile.TemporaryDirectory() as state:
        target = described.DescribedTarget(api, name, parts, Path(state))
        with target.hold():
            yield target


def _allowed(api: Api, parts: Parts, file: Path) -> str:
    """Return the options that select cluster and file; PlatformError unless the file fits and chaos is allowed."""
    selected = shlex.join(["--context", api.cluster, "--platform", str(file)])
    described_rights.guard(api, parts, selected)
    described.check(api, parts)
    return selected


def _tried(target: described.DescribedTarget, kinds: list[str], progress: Progress) -> dict[str, preflight.Checked]:
    """Return what the servers of these kinds have told; PlatformError with a line for each problem."""
    found = preflight.examine(target, kinds)
    for kind in (each for each in kinds if not found[each].problems):
        works = "logins work" if kind == "identity" else "writes reach the leader and can be removed"
        settings = ", ".join(f"{name} {value}" for name, value in found[kind].settings.items())
        progress(f"{kind}: {found[kind].servers} in service; {works}{f' ({settings})' if settings else ''}")
    described.refuse(line for each in found.values() for line in each.problems)
    return {kind: found[kind] for kind in kinds}


def _in_pod(target: described.DescribedTarget, reasons: dict[str, str], options: Options, progress: Progress) -> int:
    """Try every account, then run the rounds and judge them; `reasons` says why an experiment is not run."""
    chosen = {name: replace(experiment.find(name), redis_set=1) for name, why in reasons.items() if not why}
    planned = plan.make(chosen.values(), options, command_options(target.name))
    folder, copies = run_folder.place("described"), Counter(one.component for one in target.instances())

    def round_of(this: plan.PlannedRound) -> DescribedRound:
        kind = EXPERIMENTS[this.experiment][0]
        return DescribedRound(target, kind, copies[kind], folder, this, progress)

    checked = _tried(target, [EXPERIMENTS[name][0] for name in chosen], progress)
    versions = {kind: each.version for kind, each in checked.items()} | {"kubernetes": target.version()}
    settings = {kind: each.settings for kind, each in checked.items() if each.settings}
    given = {"seed": options.seed, "rounds": options.rounds, "strict": options.strict, "experiments": list(chosen)}
    facts = run_folder.create(target, given, versions, folder) / "run.json"
    # Runs are compared only if their targets are equal.
    own = {"target": f"kubernetes/{target.name}", "described": True, "stand_ins": {}, "records": [TRANSFERS]}
    facts.write_text(json.dumps(json.loads(facts.read_text()) | own | {"settings": settings}, indent=1))
    plan.write(planned, options.seed, folder, {name: why for name, why in reasons.items() if why})
    store(folder, list(promises.of(target.parts, dict(copies))))
    progress(f"seed {options.seed}, {len(planned)} rounds")
    try:
        for each in planned:
            progress(f"{each.experiment}: round {each.round}")
            (folder / each.folder).mkdir(parents=True)
            this = round_of(each)
            try:
                this.run()
            except PlatformError as error:
                this.about["ended_early"] = str(error)
                progress(f"  ended early: {error}")
            except KeyboardInterrupt:
                this.about["ended_early"] = "interrupted"
                raise
            finally:
                write_round(folder, each, chosen[each.experiment], **this.about)
    finally:
        run_folder.conclude(folder)
    if late := options.slow_machine and reruns.only_late(folder):
        click.echo(reruns.ignored(late))
    return 0 if late or kept(folder) else 1
