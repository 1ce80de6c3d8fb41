"""The checkers: pure functions that turn one recorded round into a finding. None of them talks to a server.

A checker is a function with the decorator `checks`. A promise refers to it by its name, or by its module's name if the
function is called `check`. A module with an undecorated `check` is a checker too, and must define `NEEDS` (files of the
round) and `TIMING`.
"""

from __future__ import annotations

from functools import cache
from importlib import import_module
from pkgutil import iter_modules

from chaosblink.judgement.checkers.finding import Checker, Kind
from chaosblink.system import plugins


class UnknownChecker(LookupError):
    """promises.yaml names a checker that is in no module of this package."""


@cache
def _known() -> dict[str, Checker]:
    found: dict[str, Checker] = {}
    shipped = {each.name: import_module(f"{__name__}.{each.name}") for each in iter_modules(__path__)}
    for module_name, module in (shipped | plugins.every("checkers")).items():
        found |= {name: thing for name, thing in vars(module).items() if isinstance(thing, Checker)}
        if check := found.pop("check", getattr(module, "check", None)):
            found[module_name] = check if isinstance(check, Checker) else Checker(check, module.NEEDS, module.TIMING)
    return found


def checker(name: str) -> Checker:
    """Return the checker with this name; UnknownChecker if there is none."""
    if name not in _known():
        raise UnknownChecker(f"there is no {name}; there are {', '.join(sorted(_known()))}")
    return _known()[name]


def of_kind(*kinds: Kind) -> list[str]:
    """Return the names of the checkers that declare one of these kinds."""
    return [name for name, each in _known().items() if each.kind in kinds]
