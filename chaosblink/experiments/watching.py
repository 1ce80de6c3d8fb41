"""Makes `maintenance.definition` an experiment of a run, and adds the promises of every round."""

from __future__ import annotations

from dataclasses import dataclass, fields, replace
from pathlib import Path

from chaosblink.clients import workload
from chaosblink.components.other_servers import SERVERS
from chaosblink.experiments import experiment, for_platform, maintenance_definition
from chaosblink.experiments.experiment import Experiment
from chaosblink.experiments.maintenance_definition import NAME
from chaosblink.experiments.options import Options
from chaosblink.instances import PlatformError
from chaosblink.judgement.checkers import checker
from chaosblink.judgement.promises import Promise
from chaosblink.maintenance import mailbox
from chaosblink.platforms import Target
from chaosblink.platforms.file.method_settings import Description
from chaosblink.platforms.file.platform_file import Parts
from chaosblink.platforms.file_target import FileTarget

_OF_EVERY_ROUND = ("sessions", "recording", "normal_service", "rules_still_hold")
"""The checkers of the engine's promises that hold here too, beside those about the user's own application."""


@dataclass(frozen=True, slots=True)
class Maintenance(Experiment):
    """The experiment in which the user's maintenance takes the place of the fault."""

    @property
    def sees_recovery(self) -> bool:
        """False, so that its round is never repeated."""
        return False


def chosen(options: Options, parts: Parts | None) -> Maintenance | None:
    """Return the experiment if the options name it; PlatformError if they ask for more than its one round."""
    if NAME not in options.experiments:
        return None
    if mailbox.of_run() is None:
        raise PlatformError(f"{NAME} needs your command: use `chaosblink watch -- COMMAND`")
    if options.confirm or options.find_load or (options.rounds or 1) > 1 or len(options.experiments) > 1:
        raise PlatformError("a maintenance is watched only once: leave out --rounds, --confirm and --find-load")
    description = maintenance_definition.description_of(parts)
    parsed = experiment.parsed(Path(NAME), maintenance_definition.content(description))
    made = Maintenance(**{each.name: getattr(parsed, each.name) for each in fields(parsed)})
    bounds, confirmed = maintenance_definition.widest(description), description.settings(SERVERS, NAME).redis_wait
    return replace(made, called=NAME, set_number=1, back_within_s=bounds.back_within, redis_wait=confirmed)


def promised(watched: Maintenance, target: Target) -> list[Promise]:
    """Return its promises on a platform that is open."""
    parts, copies = (target.parts, target.copies) if isinstance(target, FileTarget) else (None, {})
    description, spec = maintenance_definition.description_of(parts), workload.clients(target, NAME, target.state, [])
    own = maintenance_definition.promises(spec, description, copies)
    return [_unless_managed(each, description) for each in own] + _usual(watched, description, copies)


def _unless_managed(promise: Promise, description: Description) -> Promise:
    unchecked = replace(promise, checker="not_run", arguments={"why": for_platform.ONLY_LEADER})
    return unchecked if description.managed and checker(promise.checker).needs_servers else promise


def _usual(watched: Maintenance, description: Description, copies: dict[str, int]) -> list[Promise]:
    """Return the promises of every round, and those of the user's application with its `may_lose`."""
    applications = {*description.paths, "locustfile"}
    every = for_platform.promised([watched], description, copies)
    found = [each for each in every if each.checker in _OF_EVERY_ROUND or each.component in applications]
    lossy = for_platform.promised([replace(watched, tags=(SERVERS,))], description, copies)
    found += [each for each in lossy if each.checker == "bounded_loss" and each.component in applications]
    return [replace(each, sentence=each.sentence.replace("the fault", "the maintenance")) for each in found]
