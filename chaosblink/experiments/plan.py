"""Plans a run from its seed: the order of the experiments, and each round's replica set, delay and random choices.

A round is one execution of an experiment. The same seed gives the same plan, so that any round can be replayed.
"""

from __future__ import annotations

import random
import shlex
from collections.abc import Iterable
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import cast

import click

from chaosblink.experiments import seeds
from chaosblink.experiments.experiment import Experiment
from chaosblink.experiments.options import Options
from chaosblink.experiments.watched_maintenance import Maintenance
from chaosblink.platforms.kubernetes.names import MOUNTED
from chaosblink.recording import plan_facts
from chaosblink.recording.plan_facts import PlanEntry, PlanFacts
from chaosblink.system.redaction import SECRET_ARGUMENT, keep_names

LONGEST_DELAY_MS = 1000
"""Each round waits up to this long before it injects, so that faults do not fall in step with periodic checks."""


@dataclass(frozen=True, slots=True)
class PlannedRound:
    """A planned round; `seed` decides the `any` selectors, `set` is the set under fault, `delay_ms` the last wait."""

    experiment: str
    round: int
    folder: str
    """Relative to the run folder."""
    seed: int
    set: int
    delay_ms: int
    command: str
    """Repeats exactly this round."""
    repeats: int | None = None
    """The number of the round that this one repeats; None if it is no repeat."""
    false_starts: tuple[str, ...] = ()
    """Why earlier starts of this round ended before their fault."""
    retimes: bool = False
    """Whether it repeats a round that the machine left untimed, whose late times it may therefore replace."""


def order(names: Iterable[str], seed: int | None) -> list[str]:
    """Return the order in which experiments are run."""
    drawn = sorted(names)
    random.Random(seed).shuffle(drawn)
    return drawn


def ordered(experiments: Iterable[Experiment], seed: int | None) -> list[Experiment]:
    """Sort experiments as `order` does, planned leader changes last: their cost is compared with that of a crash."""
    by_name = {each.name: each for each in experiments}
    return sorted((by_name[name] for name in order(by_name, seed)), key=lambda each: "switchover" in each.faults)


def make(experiments: Iterable[Experiment], options: Options, platform: str = "") -> list[PlannedRound]:
    """Return the plan, in the order in which it is run: all rounds of an experiment together.

    The same arguments give the same plan. Each round draws from its own generator, so that leaving out an experiment
    or asking for more rounds changes nothing in the others. `platform` are the options that name it on a command line.
    """
    planned = []
    for each in ordered(experiments, options.seed):
        rounds = range(1, (options.rounds or each.rounds) + 1)
        wanted = rounds if options.only_round is None else [options.only_round]
        planned += [_planned(each, number, options, platform) for number in wanted]
    return planned


def _planned(experiment: Experiment, number: int, options: Options, platform: str) -> PlannedRound:
    name, seed = experiment.name, options.seed
    generator = random.Random(f"{seed}/{name}/{number}")
    again = Options((experiment.argument,), seed=seed, only_round=number, weakened=options.weakened, load=options.load)
    again = replace(again, variables=options.variables, var_files=tuple(map(_for_user, options.var_files)))
    if options.storm:
        again = replace(again, experiments=(), storm=options.storm)
    command = f"chaosblink run {shlex.join([*again.arguments(), *_chart_options()])} {platform}".rstrip()
    if isinstance(experiment, Maintenance):
        kept = shlex.join(Options(weakened=options.weakened, load=options.load).arguments())
        command = " ".join(filter(None, ["chaosblink watch", kept, platform, "-- COMMAND"]))
    return PlannedRound(
        experiment=name,
        round=number,
        folder=f"{name}/round-{number:02d}",
        seed=generator.randrange(2**31),
        set=experiment.set_number or seeds.set_of(seed, name, number),
        delay_ms=generator.randrange(LONGEST_DELAY_MS),
        command=command,
    )


def _for_user(file: str) -> str:
    """Return only the name of a file that came with a Job, because its path exists only in the pod."""
    return Path(file).name if Path(file).is_relative_to(MOUNTED) else file


def _chart_options() -> list[str]:
    """Return this command's `--values` and `--set` options. A repeat needs them unless the platform stays up."""
    context = click.get_current_context(silent=True)
    chosen = context.params if context and not context.params.get("keep") else {}
    return [
        word
        for name, flag in (("files", "--values"), ("sets", "--set"), ("texts", "--set-string"))
        for value in map(str, chosen.get(name, ()))
        for word in (
            flag,
            f"{value.partition('=')[0]}=..." if "=" in value and SECRET_ARGUMENT.search(value) else value,
        )
    ]


def repeat(planned: PlannedRound, number: int) -> PlannedRound:
    """Return the same round once more, as round `number`: same victims, same delay, a folder of its own."""
    return replace(planned, round=number, folder=f"{planned.experiment}/round-{number:02d}", repeats=planned.round)


def write(
    plan: list[PlannedRound], seed: int | None, run: Path, not_run: dict[str, str] | None = None, stopped: str = ""
) -> None:
    """Store the plan in the run's folder. `not_run` has the reason for each experiment that is left out.

    `stopped` says why the machine has cut the plan short.
    """
    keep_names(planned.folder for planned in plan)
    rounds = [cast(PlanEntry, asdict(planned)) for planned in plan]
    facts: PlanFacts = {"seed": seed, "rounds": rounds, "not_run": not_run or {}}
    if stopped:
        facts["stopped"] = stopped
    plan_facts.write(run, facts)
