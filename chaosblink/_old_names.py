"""Keeps the engine's retired names working, with a warning. Their code is in `_retired/`, and is loaded on demand."""

from __future__ import annotations

import importlib
import os
import sys
import warnings
from collections.abc import Callable, Sequence
from functools import partial
from importlib.abc import Loader
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from types import ModuleType
from typing import Any

MODULES = {f"chaosblink.runs.{name}": name for name in ("control", "extra_time", "gauge")}
"""Whole modules, and their files in `_retired/`."""
NAMES = {
    "chaosblink.companions.companion": ("adaptation", "Companion.lighten"),
    "chaosblink.faults": ("fault_lists", "OF_AGENTS"),
    "chaosblink.faults.disks": ("faults", "NO_FILES"),
    "chaosblink.faults.isolate": ("faults", "SILENCE_S first_drop"),
    "chaosblink.faults.kill": ("faults", "DEATH_S RESTART_S"),
    "chaosblink.faults.links": ("faults", "NOT_CONNECTED"),
    "chaosblink.faults.pause": ("faults", "FREEZE_S"),
    "chaosblink.faults.stop": ("fault_lists", "SHUTDOWN_S"),
    "chaosblink.injection.agent.faults": ("faults", "HeldKill IsolatePod"),
    "chaosblink.injection.agent.node": ("faults", "Node.nft"),
    "chaosblink.injection.agent.partition": ("faults", "Partition.nft"),
    "chaosblink.injection.on_hosts": (
        "faults",
        "EFFECT_S FAILED FAULTS Hit Isolate Kill Pause SHUTDOWN_S Stop TRIAL_S UNDOING_S",
    ),
    "chaosblink.injection.staged": ("fault_lists", "FAULTS"),
    "chaosblink.judgement.checkers.coverage": ("early_rounds", "stalled_ms"),
    "chaosblink.judgement.checkers.durability": ("judgement", "LOSSES"),
    "chaosblink.judgement.checkers.failover": ("judgement", "failover"),
    "chaosblink.judgement.checkers.single_leader": ("judgement", "overlaps"),
    "chaosblink.judgement.machine": ("early_rounds", "MOST Machine.stretch allowance wants_repeat without_slow"),
    "chaosblink.judgement.not_timed": (
        "judgement",
        "ABOUT_LEADERS ABOUT_SERVICE CONTROLS NORMAL_AGAIN NORMAL_SERVICE ON_ANY_MACHINE given_up slow_for_long",
    ),
    "chaosblink.judgement.reruns": ("judgement", "ABOUT_LEADERS"),
    "chaosblink.judgement.slowness": ("judgement", "CONTROL LIGHTEST NOT_RECOVERED RECOVERED TOO_SLOW"),
    "chaosblink.judgement.verdicts": ("judgement", "COMPARES FROM_T0"),
    "chaosblink.platforms.kubernetes.described": ("fault_lists", "BY_AGENTS RIGHTS"),
    "chaosblink.products.postgresql.waits": ("patroni_api", "ASK_PATRONI"),
    "chaosblink.products.redis.check": ("sentinel_warnings", "of_failover of_quorum"),
    "chaosblink.products.vault.check": ("seal_warnings", "of_failover"),
    "chaosblink.report.answers": ("judgement", "LOSSES"),
    "chaosblink.report.earlier": ("judgement", "NOT_SAMPLED"),
    "chaosblink.runs.for_platform": ("judgement", "NEED_SERVERS"),
    "chaosblink.runs.hold": ("judgement", "ABOUT_OUTAGES"),
    "chaosblink.runs.rates": ("adaptation", "LIGHTEST MOST_CHANGES lower pace_at rise"),
    "chaosblink.runs.round": ("adaptation", "RoundUnderWay.control"),
    "chaosblink.runs.storm_plan": ("fault_lists", "KINDS"),
    "chaosblink.runs.streams": (
        "adaptation",
        "STARVES_FOR_S Streams.follow_machine Streams.gauge Streams.lighten Streams.outdated Streams.starves "
        "Streams.usage",
    ),
    "chaosblink.runs.taking_away": ("fault_lists", "ARGUMENTS"),
    "chaosblink.runs.watch": ("adaptation", "Watch.failing"),
}
"""For a present module, a file in `_retired/`, and the names and members that have gone there."""


def _retired(name: str, file: str) -> ModuleType:
    warnings.warn(f"{name} is retired: see docs/upgrading.md", DeprecationWarning, stacklevel=3)
    return importlib.import_module(f"chaosblink._retired.{file}")


def _name(module: str, own: Callable[[str], Any] | None, name: str) -> Any:
    """Return a retired name; this is the module's `__getattr__`, ahead of its own."""
    file, names = NAMES[module]
    if name in names.split():
        return getattr(_retired(f"{module}.{name}", file), name)
    if own:
        return own(name)
    raise AttributeError(f"module {module!r} has no attribute {name!r}")


class _Member:
    """A retired method or property, which the class of the same name in `_retired/` provides."""

    def __init__(self, module: str, owner: str, name: str) -> None:
        self._path = module, owner, name

    def __get__(self, instance: object, kind: type) -> Any:
        module, owner, name = self._path
        namesake = getattr(_retired(".".join(self._path), NAMES[module][0]), owner)
        return vars(namesake)[name].__get__(instance, kind)


class _Alias(Loader):
    """Imports a retired module by its old name."""

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = _retired(module.__name__, MODULES[module.__name__])


class Completing(SourceFileLoader):
    """Imports a present module as usual, and then gives it what earlier releases offered there."""

    @classmethod
    def completes(cls, name: str) -> bool:
        """Return whether a module has lost names."""
        return name in NAMES

    @classmethod
    def find_spec(cls, name: str, path: Sequence[str] | None = None, _target: object = None) -> ModuleSpec | None:
        """Claim the retired modules, and those that have lost names."""
        if name in MODULES:
            return ModuleSpec(name, _Alias())
        spec = PathFinder.find_spec(name, path) if cls.completes(name) else None
        if spec and isinstance(spec.loader, SourceFileLoader):
            spec.loader = cls(name, spec.loader.path)
        return spec

    def exec_module(self, module: ModuleType) -> None:
        """Run the module, and add its retired names and members."""
        super().exec_module(module)
        if (name := module.__name__) in NAMES:
            vars(module)["__getattr__"] = partial(_name, name, vars(module).get("__getattr__"))
            for owner, member in (path.split(".") for path in NAMES[name][1].split() if "." in path):
                setattr(getattr(module, owner), member, _Member(name, owner, member))


if os.environ.get("CHAOSBLINK_OLD_NAMES") != "off":
    sys.meta_path.insert(0, Completing)
