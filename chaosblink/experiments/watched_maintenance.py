"""The experiment of `chaosblink watch`, in which the user's own maintenance takes the place of the fault.

Other experiments are read from a file. This one is built here, and the package `chaosblink.maintenance` carries it out.
Its bounds are `back_within`, the longest accepted outage, and `redundant_within`, the time until the servers are
redundant again. They are usually in the user's platform file, which describes their servers (`parts` are its entries).
The component SERVERS_KEY is the whole platform.
"""

from __future__ import annotations

import os
from dataclasses import dataclass, fields, replace
from pathlib import Path
from typing import Any

from chaosblink.components.other_servers import SERVERS_KEY
from chaosblink.experiments import applied_method, experiment_file, methods
from chaosblink.experiments.experiment import Experiment
from chaosblink.experiments.options import Options
from chaosblink.instances import PlatformError
from chaosblink.platforms.file.method_settings import FileSettings, Settings
from chaosblink.platforms.file.platform_file import Parts
from chaosblink.platforms.kubernetes import names
from chaosblink.system import plugins, yaml_files
from chaosblink.system.environment import MAILBOX_VARIABLE

NAME = "watched-maintenance"
LONGEST_S = 3600
"""Seconds for which a maintenance is watched at most, because its whole recording is judged in memory."""


@dataclass(frozen=True, slots=True)
class Maintenance(Experiment):
    """The experiment in which the user's maintenance takes the place of the fault."""

    @property
    def sees_recovery(self) -> bool:
        """False, so that its round is never repeated."""
        return False


def experiment_if_named(options: Options, parts: Parts | None) -> Maintenance | None:
    """Return the experiment if the options name it; PlatformError if they ask for more than its one round."""
    if NAME not in options.experiments:
        return None
    # `watch` sets that variable for the run. In a cluster, it waits outside the run's pod instead.
    started_by_watch = os.environ.get(MAILBOX_VARIABLE) or names.in_pod()
    if not started_by_watch:
        raise PlatformError(f"{NAME} needs your command: use `chaosblink watch -- COMMAND`")
    if options.confirm or options.find_load or (options.rounds or 1) > 1 or len(options.experiments) > 1:
        raise PlatformError("a maintenance is watched only once: leave out --rounds, --confirm and --find-load")
    platform_settings = platform_settings_for(parts)
    parsed = experiment_file.from_content(Path(NAME), _content(platform_settings))
    maintenance = Maintenance(**{each.name: getattr(parsed, each.name) for each in fields(parsed)})  # as our subclass
    return replace(
        maintenance,
        name_as_typed=NAME,
        set_number=1,  # no replica set is chosen for a fault, so the plan need not draw one
        back_within_s=longest_bounds(platform_settings).back_within,
        redis_wait=platform_settings.settings(SERVERS_KEY, NAME).redis_wait,
    )


def platform_settings_for(parts: Parts | None) -> FileSettings:
    """Return the platform file or, without one, the bounds that the installed platform has for a maintenance."""
    if parts is not None:
        return FileSettings(parts.content)
    files = [each.MAINTENANCE for each in plugins.load_all("promises").values() if hasattr(each, "MAINTENANCE")]
    return FileSettings({key: value for file in files for key, value in yaml_files.read_yaml(file).items()})


def longest_bounds(platform_settings: FileSettings) -> Settings:
    """Return the longest bounds of all components, because a maintenance may touch any of them."""
    every = [platform_settings.settings(name, NAME) for name in platform_settings.components or [SERVERS_KEY]]
    return Settings(
        back_within=max(each.back_within for each in every),
        redundant_within=max(each.redundant_within for each in every),
    )


def _content(platform_settings: FileSettings) -> dict[str, Any]:
    """Return the experiment as the Chaos Toolkit reads it."""
    bounds = longest_bounds(platform_settings)
    arguments = {
        "longest_s": LONGEST_S,
        "redundant_within": bounds.redundant_within + applied_method.REDUNDANCY_GRACE_S,
    }
    provider = {"type": "python", "module": "chaosblink.maintenance.steps", "func": "watch", "arguments": arguments}
    own = {"event": "the maintenance", "rounds": 1, "round_takes_s": LONGEST_S}
    configuration = platform_settings.settings(SERVERS_KEY, NAME).configuration
    return {
        "title": str(configuration.get("title", "Your maintenance")),
        "description": "The clients go on while your own procedure runs. BlinkChaos injects no fault.",
        "tags": [SERVERS_KEY, "every-pod-replaced"],  # by that tag, each outage of a path is judged by itself
        "extensions": [{"name": "chaosblink", **own}],
        "runtime": {"hypothesis": {"strategy": "before-method-only"}},
        "controls": [{"name": "chaosblink", "provider": methods.OUR_CONTROL}],
        "method": [{"type": "action", "name": "watch the maintenance", "provider": provider}],
    }
