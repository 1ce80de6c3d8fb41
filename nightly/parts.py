"""Lists the parts of a night, and builds the commands of their steps.

A night answers two questions, and each part belongs to one of them. A part in the group `extras` or `weekly` is
optional. A gate is a part that runs the default experiments at a fixed load, so that nights can be compared. Long parts
are divided into steps, because an interrupted night repeats only its unfinished step.
"""

from __future__ import annotations

import os
import shlex
import shutil
import sys
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import cache
from math import ceil
from pathlib import Path

import click

from chaosblink.experiments import experiment_file
from chaosblink.experiments.experiment import DEFAULT_TAG, Experiment
from chaosblink.instances import PlatformError
from chaosblink.runs.rates import QUARTER_PACE, USUAL_LOAD
from chaosblink.system import limits
from nightly import shards

PLATFORM, SUITE = "platform", "suite"
QUESTIONS = {PLATFORM: "Is the platform fit for release?", SUITE: "Does BlinkChaos still work?"}
EXTRAS, WEEKLY = "extras", "weekly"
ROUNDS, LOAD = 20, int(USUAL_LOAD)
"""The gate's rounds of each experiment, and its requests a second."""
NAME = "nightly"
"""The name of a night's local platforms, so that it leaves the user's own alone."""
ALL_PARTS = Path(__file__).with_name("all-parts.yaml")
CHAOSBLINK = (sys.executable, "-m", "chaosblink")
_STEP_S, _KIND_STEP_S = 15 * 60, 25 * 60
"""The seconds of planned rounds that a step should have. Each step starts its own platform, which is slow on kind."""
_HOUR_S = 3600


@dataclass(frozen=True, slots=True)
class Size:
    """How much a night runs. If `only` names experiments, the others are left out."""

    rounds: int = ROUNDS
    load: int = LOAD
    only: tuple[str, ...] = ()
    gate_zitadel: str = ""
    """ZITADEL's program for the gates alone."""

    @property
    def is_short(self) -> bool:
        """Whether it is less than a whole night."""
        return self.rounds < ROUNDS or bool(self.only)

    def covers(self, other: Size) -> bool:
        """Return whether a night of this size has enough experiments and rounds to be the baseline of the other."""
        has_all = not self.only or (bool(other.only) and {*other.only} <= {*self.only})
        return has_all and self.rounds >= min(other.rounds, ROUNDS)


@dataclass(frozen=True, slots=True)
class Step:
    """Commands that all run, even if one fails. Each is interrupted after `within_s`."""

    commands: list[list[str]]
    within_s: float = 4 * _HOUR_S
    rounds: int = 0
    planned_s: int = 0
    """The rounds of its experiments, and how long those should take."""


@dataclass(frozen=True)
class Part:
    """A part that consists of commands. Its question needs it, unless it is in an optional `group`."""

    name: str
    question: str
    title: str
    commands: tuple[str, ...] = ()
    group: str = ""
    needs: tuple[str, ...] = ()
    """`root`, and programs that the part does not install."""

    def steps(self, size: Size, values: Sequence[str] = ()) -> list[Step]:  # noqa: ARG002
        """Return the steps; `values` are the user's options for the chart."""
        return [Step([*map(shlex.split, self.commands)])]

    def lacks(self) -> list[str]:
        """Return the needs that this machine does not meet."""
        return [each for each in self.needs if (os.geteuid() != 0 if each == "root" else not shutil.which(each))]


class Search(Part):
    """A part whose commands are those of `chaosblink`, each on a local platform of its own."""

    def steps(self, size: Size, values: Sequence[str] = ()) -> list[Step]:  # noqa: ARG002
        where = ["--target=local", f"--name={NAME}", "--set=vault.product=vault", *values]
        return [Step([[*CHAOSBLINK, *each.split(), *where]], 2 * _HOUR_S) for each in self.commands]


@dataclass(frozen=True)
class Experiments(Part):
    """A part whose steps are strict runs, which are combined into one report."""

    includes: Callable[[Experiment], bool] = bool
    """Selects its experiments. By default, it has all."""
    rounds: int | None = None
    """The rounds of each experiment; None for those of its file."""
    is_gate: bool = False
    """Whether it has the night's rounds and fixed load instead, and the conformance suites."""
    on_kind: bool = False
    vault: str = "vault"
    """It is always named, so that a failed download cannot change what is tested."""

    def chosen(self, size: Size) -> list[Experiment]:
        """Return its experiments. A broken file counts as one, so that the report fails without it."""
        return [each for each in self._wanted(size) if not self._is_too_heavy(each)]

    def left_out(self, size: Size) -> dict[str, str]:
        """Return the experiments that this machine cannot carry, with the reasons."""
        heavy = filter(self._is_too_heavy, self._wanted(size))
        return {each.name: f"it needs {each.kind_cores} cores on kind" for each in heavy}

    def has_conformance(self, size: Size) -> bool:
        """Return whether its report must have the conformance suites."""
        return self.is_gate and not size.only

    def options(self, size: Size) -> list[str]:
        """Return its options of `chaosblink run`. A gate also fixes the probers' pace, or times would not compare."""
        fixed = [f"--load={size.load}", f"--set=rates.pace={QUARTER_PACE}"] if self.is_gate else []
        where = ["--target=kind"] if self.on_kind else ["--target=local", f"--name={NAME}", f"--values={ALL_PARTS}"]
        optional = [] if self.is_gate else ["--if-possible"]
        return ["--strict", *optional, *where, *fixed, f"--set=vault.product={self.vault}"]

    def steps(self, size: Size, values: Sequence[str] = ()) -> list[Step]:
        rounds = size.rounds if self.is_gate else self.rounds
        usable = [each for each in self.chosen(size) if not each.why_broken]
        count = ceil(shards.seconds(usable, rounds) / (_KIND_STEP_S if self.on_kind else _STEP_S))
        run = [*CHAOSBLINK, "run", *self.options(size), *values, *([f"--rounds={rounds}"] if rounds else [])]
        if self.is_gate and size.gate_zitadel:
            run.append(f"--set=zitadel.program={size.gate_zitadel}")
        packages = [["make", "packages-kind-only"]] if self.on_kind else []
        steps: list[Step] = []
        every = list(filter(None, shards.split(usable, max(count, 1), rounds)))
        for shard in every:
            suites = ["--conformance"] if self.has_conformance(size) and shard is every[-1] else []  # the shortest
            commands = [*packages, [*run, *suites, *(each.name for each in shard)]]
            planned_s, planned = shards.seconds(shard, rounds), sum(rounds or each.rounds for each in shard)
            steps.append(Step(commands, _HOUR_S + 4 * planned_s, planned, planned_s))  # a round may be repeated twice
        return steps

    def _wanted(self, size: Size) -> list[Experiment]:
        """Return its experiments on any machine, with the crashes that its switchovers are compared with."""
        own = [each for each in _every() if each.why_broken or self.includes(each)]
        if size.only:
            return [each for each in own if each.name in size.only]
        lacking = shards.crashes_for(own) - {each.name for each in own}
        return own + [each for each in _every() if each.name in lacking]

    def _is_too_heavy(self, each: Experiment) -> bool:
        return self.on_kind and each.kind_cores > limits.physical_cores()


@cache
def _every() -> list[Experiment]:
    return list(experiment_file.read_installed(lambda line: click.echo(line, err=True)))


def _is_default(each: Experiment) -> bool:
    return DEFAULT_TAG in each.tags


_NO_SKIPS = "env CHAOSBLINK_NO_SKIPS="
"""Followed by paths, in which a skipped test then counts as failed."""
_WITH_PRODUCTS = _NO_SKIPS + ",".join(
    f"tests/{each}"
    for each in (
        *("clients", "injection", "report", "blinkchamber/clients", "blinkchamber/running"),
        *("products/identity/test_zitadel.py", "products/postgresql/test_path.py", "products/redis/test_path.py"),
        *("blinkchamber/chart/test_alerts.py", "blinkchamber/chart/test_helm.py"),
    )
)
_ROOT = ("root",)
_PARTS = (
    Experiments("gate", PLATFORM, "The default experiments at a fixed load", includes=_is_default, is_gate=True),
    Experiments(
        "local",
        PLATFORM,
        "The other local experiments, once",
        includes=lambda each: not (_is_default(each) or each.needs_cluster),
        rounds=1,
    ),
    Experiments(
        "cluster",
        PLATFORM,
        "The experiments that need a cluster, once",
        includes=lambda each: each.needs_cluster,
        rounds=1,
        on_kind=True,
    ),
    Search("highest-load", PLATFORM, "The highest load that survives", ("run --find-load postgresql-primary-kill",)),
    Part("defects", SUITE, "Broken platforms are noticed", ("make defects",), needs=_ROOT),
    Part(
        "track-record",
        SUITE,
        "Known failures of real servers are reproduced",
        (
            "scripts/install-packages.sh patroni python3-etcd etcd-server",
            f"{_NO_SKIPS}selftest/track_record make track-record",
        ),
        needs=("root", "mongod"),
    ),
    Part("test-long", SUITE, "The long tests", (f"{_WITH_PRODUCTS} make test-long",), needs=_ROOT),
    Part(
        "test-hosts",
        SUITE,
        "The tests on machines and in containers",
        (f"{_NO_SKIPS}tests/platforms/hosts,tests/products make test-hosts",),
        needs=("root", "dockerd", "docker-compose", "micromamba"),
    ),
    Experiments(
        "openbao", PLATFORM, "The gate with OpenBao", group=EXTRAS, includes=_is_default, is_gate=True, vault="openbao"
    ),
    Experiments(
        "staged", PLATFORM, "Faults during a failover", group=EXTRAS, includes=lambda each: "staged" in each.tags
    ),
    Search(
        "hunt",
        PLATFORM,
        "A hunt in each store",
        tuple(f"hunt {store} --budget 10m" for store in ("postgresql", "redis", "vault")),
        EXTRAS,
    ),
    Part(
        "zitadel",
        PLATFORM,
        "The default experiments on ZITADEL's release",
        (".ci/nightly.sh zitadel",),
        EXTRAS,
        ("root", "curl"),
    ),
    Part(
        "kind",
        PLATFORM,
        "The default experiments on kind, with Vault and with OpenBao",
        tuple(f"env KIND_VALUES=--set=vault.product={each} make kind" for each in ("vault", "openbao")),
        EXTRAS,
    ),
    Part("test-kind", PLATFORM, "Conformance and evictions on kind", (".ci/nightly.sh cluster",), EXTRAS),
    Part(
        "test",
        SUITE,
        "The tests, a newer Debian and the wheel",
        (f"{_WITH_PRODUCTS} make test", ".ci/newer-debian.sh", ".ci/installed-wheel.sh"),
        EXTRAS,
        _ROOT,
    ),
    Part("ordinary-user", SUITE, "A run by a new user with sudo", (".ci/ordinary-user.sh",), EXTRAS, _ROOT),
    Part("bitnami", SUITE, "Bitnami's charts", ("make bitnami VALUES=owner", "make bitnami VALUES=safest"), EXTRAS),
    Part(
        "your-platform",
        SUITE,
        "Other people's charts and operators",
        (f"{_NO_SKIPS}tests/platforms/described .ci/nightly.sh operators",),
        EXTRAS,
        ("helm", "micromamba", "mvn", "yq"),
    ),
    Experiments(
        "all-local", PLATFORM, "All local experiments", group=WEEKLY, includes=lambda each: not each.needs_cluster
    ),
    Experiments(
        "all-kind",
        PLATFORM,
        "All experiments on kind",
        group=WEEKLY,
        includes=lambda each: not each.needs_local,
        on_kind=True,
    ),
    Part(
        "newest-libraries",
        SUITE,
        "The tests without the lock",
        ("env CHAOSBLINK_CONSTRAINTS=/dev/null make test",),
        WEEKLY,
    ),
    Part("chaos-container", SUITE, "A run in a container", (".ci/nightly.sh container",), WEEKLY),
)
PARTS = {part.name: part for part in _PARTS}


def named(words: Sequence[str], size: Size) -> list[Part]:
    """Return the parts with these names, or in these groups; PlatformError if one is unknown or has nothing to run."""
    names = set()
    for word in words:
        meant = [part for part in PARTS.values() if word in (part.name, part.group or part.question)]
        if not meant:
            raise PlatformError(f"there is no part or group {word!r}: --list shows them")
        if size.only:
            meant = [
                part for part in meant if part.name == word or (isinstance(part, Experiments) and part.chosen(size))
            ]
        names |= {part.name for part in meant}
    parts = [part for name, part in PARTS.items() if name in names]
    chosen = {part.name: part.chosen(size) for part in parts if isinstance(part, Experiments)}
    if unknown := sorted({*size.only} - {each.name for own in chosen.values() for each in own}):
        raise PlatformError(f"none of these parts can run {unknown[0]!r} here: see --list and `chaosblink run --list`")
    if empty := [name for name, own in chosen.items() if not own]:
        raise PlatformError(f"the part {empty[0]} has no experiment to run: leave it out")
    return parts
