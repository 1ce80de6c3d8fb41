"""Lists the experiments that a platform file allows, and chooses among them by the options of a run.

Most of them have no file: they are made from the shared methods for each kind of server (`for_platform`), or take
servers away (`single_points`). `parts` are the platform file's entries, by kind of server.
"""

from __future__ import annotations

import fnmatch
import re
from collections.abc import Callable
from dataclasses import replace
from difflib import get_close_matches
from pathlib import Path
from typing import Any

from chaosblink import components
from chaosblink.components.other_servers import is_other
from chaosblink.experiments import experiment, for_platform, methods, refusals, single_points
from chaosblink.experiments.experiment import DEFAULT, Experiment
from chaosblink.experiments.experiment_environment import with_variables
from chaosblink.experiments.methods import Description
from chaosblink.experiments.options import Options
from chaosblink.experiments.variables import check_used
from chaosblink.experiments.watched_maintenance import NAME as WATCHED
from chaosblink.instances import PlatformError
from chaosblink.platforms.file.method_settings import EXPERIMENTS
from chaosblink.platforms.file.platform_file import Parts
from chaosblink.system.plugins import installed

_ALIKE = 0.92
"""Names that are this similar (difflib's ratio, 0 to 1) differ by one or two letters."""


def catalogue(parts: Parts, storm_s: int = 0) -> dict[str, Experiment]:
    """Return the experiments by name. Those for servers that the file lacks are included, and refused later."""
    shipped = [kind for kind in components.describable() if kind in installed("components")]
    kinds = dict.fromkeys(kind for kind in (*shipped, *parts) if not is_other(kind))
    of_methods = for_platform.experiments(Description(usable(parts).content), kinds, storm_s)
    return of_methods | single_points.experiments(usable(parts))


def experiments(parts: Parts, options: Options, complain: Callable[[str], None] = lambda _: None) -> list[Experiment]:
    """Return the experiments that the options name, or else the default ones that the file allows."""
    experiment.check_values(options)
    storm_s = experiment.storm_length(options)
    possible, description = catalogue(parts, storm_s), Description(parts.content)

    def find(name: str) -> Experiment:
        if made := possible.get(name) or single_points.of_one_server(name, parts):
            return made
        if not Path(name).is_file():
            why = f"{name} cannot be run with --platform: {refusals.why_not_shared(experiment.find(name))}"
            raise PlatformError(f"{why}; `chaosblink run --list --platform FILE` shows what can")
        own = experiment.find(name, options.variables, options.var_files, description)
        back_within = description.settings(own.component, own.name).back_within
        return replace(own, set_number=1, called=own.file.name, back_within_s=back_within)

    _check_names(parts, [*possible, WATCHED, *(Path(name).stem for name in options.experiments)])
    if options.experiments:
        named = experiment.named(options, find)
        return _with_values(named, options, description, complain) if options.variables or options.var_files else named
    if storm_s:
        return [possible["storm"]] if "storm" in possible else []
    if options.everything:
        wanted = [each for each in possible.values() if not each.only_if_named]
    else:
        wanted = [each for each in possible.values() if DEFAULT in each.tags]
    return [each for each in wanted if not refusals.lacking(each, parts)] or wanted


def _check_names(parts: Parts, known: list[str]) -> None:
    """Raise PlatformError for an entry of `experiments` that misspells a known name, so that no limit is lost.

    Any other name may be that of a user's own experiment which is not part of this run.
    """
    for name in parts.content.get(EXPERIMENTS, {}):
        if fnmatch.filter(known, name) or single_points.of_one_server(name, parts):
            continue
        if (file := Path(name)).suffix in (".yaml", ".yml", ".json"):
            raise PlatformError(f"{EXPERIMENTS}.{name} names a file: write {file.stem}")
        # A name that differs only in its digits is that of a variant.
        close = get_close_matches(name, known, cutoff=_ALIKE)
        if intended := [each for each in close if re.sub(r"[\d-]", "", each) != re.sub(r"[\d-]", "", name)]:
            raise PlatformError(f"{EXPERIMENTS}.{name} matches no experiment; did you mean {intended[0]}?")


def _with_values(
    named: list[Experiment], options: Options, description: Description, complain: Callable[[str], None]
) -> list[Experiment]:
    """Give `--var` and `--var-file` to the experiments of shared methods; a user's own file has them already."""
    # An experiment whose `file` has no suffix was made from a method.
    templates = {each.name: _template(each, description) for each in named if not each.file.suffix}
    filled = {name: with_variables(each, options.variables, options.var_files) for name, each in templates.items()}
    sources = [templates.get(each.name, each.file) for each in named]
    check_used(options.variables, sources, complain, options.var_files, description)

    def changed(made: Experiment) -> Experiment:
        parsed = experiment.parsed(made.file, filled[made.name])
        return replace(made, content=parsed.content, title=parsed.title, staging=parsed.staging)

    return [changed(each) if "configuration" in templates.get(each.name, ()) else each for each in named]


def _template(made: Experiment, description: Description) -> dict[str, Any]:
    """Return the content with every `${name}` still in it, because parsing replaces those that are numbers."""
    roles = methods.shared()[made.method].roles(made.component) if made.method else ()
    by_name = dict(methods.new(made.method, made.component, role, description) for role in roles)
    return by_name.get(made.name, made.content)


def usable(parts: Parts, progress: Callable[[str], None] = lambda _: None) -> Parts:
    """Return the file without the entries that depend on a missing one, such as a pooler without its database."""
    incomplete = {kind: why for kind in parts if (why := refusals.missing(kind, parts))}
    for kind, why in incomplete.items():
        progress(f"{components.KNOWN[kind].title} is not tried: {why}")
    return Parts({kind: entry for kind, entry in parts.content.items() if kind not in incomplete})
