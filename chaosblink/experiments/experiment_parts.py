"""Reads and checks the parts of an experiment's file: its steps, victims, stages and settings."""

from __future__ import annotations

from collections.abc import Callable
from importlib.util import find_spec
from pathlib import Path
from string import Template
from typing import Any

from chaoslib import substitute
from chaoslib.configuration import load_configuration

from chaosblink import actions
from chaosblink.experiments.experiment_environment import OURS
from chaosblink.faults.drain import WITHOUT
from chaosblink.injection import arguments
from chaosblink.injection.staged import Staging
from chaosblink.platforms import PlatformError, selectors
from chaosblink.system import scalars

_WITH_CLIENTS = {
    "cut off from all but the clients": "cut off from its peers and its clients",
    "cut off from its peers, but not from its clients": "cut off from its peers and its clients",
}
"""How our titles change if `clients: true` cuts off the clients too."""
_RENAMED_CONTROLS = dict.fromkeys(
    ("chaosblink.placement", "chaosblink.runs.placement", "chaosblink.runs.move_to_worker"),
    "blinkchamber.cluster.move_to_worker",
)
"""The modules that experiment files of 0.1.0 name, each with its present name."""


def upgrade(content: dict[str, Any]) -> None:
    """Give the controls of a file from an earlier release their present names."""
    for control in content.get("controls", ()):
        provider = control.get("provider", {})
        if present := _RENAMED_CONTROLS.get(provider.get("module", "")):
            provider["module"] = present


def victims(file: Path, content: dict[str, Any], our_actions: list[dict[str, Any]]) -> tuple[list[str], dict[str, Any]]:
    """Return the selectors of our actions, and the configuration; PlatformError for an argument that cannot work."""
    entries = content.get("configuration", {})
    later = {name for name, entry in entries.items() if OURS in str(entry) or "'provider':" in str(entry)}
    settings = {name: entry for name, entry in entries.items() if name not in later}
    written = [each["arguments"]["victim"] for each in our_actions if "victim" in each.get("arguments", ())]
    found = substitute(written, configuration := load_configuration(settings), None)
    for victim in found:
        if victim is not None and (why := _misnamed(str(victim), later)):
            raise PlatformError(f"{file}: {why}")
    try:
        arguments.prepare(content, configuration, later)
    except PlatformError as error:
        raise PlatformError(f"{file}: {error}") from None
    return found, configuration


def reworded(
    content: dict[str, Any], our_actions: list[dict[str, Any]], configuration: dict[str, Any]
) -> dict[str, Any]:
    """Return the experiment with a title and an event that are true for its configuration."""
    if "clients" not in configuration:
        return content

    def true(text: str) -> str:
        return next((text.replace(old, new) for old, new in _WITH_CLIENTS.items() if old in text), text)

    cuts = [each for each in our_actions if each["func"] == "isolate"]
    chosen = [substitute(each.get("arguments", {}), configuration, None).get("clients") or False for each in cuts]
    if not any(scalars.switch(each) for each in chosen if "$" not in str(each)):
        return content
    extensions = [
        each | {"event": true(each["event"])} if "event" in each else each for each in content.get("extensions", ())
    ]
    return content | {"title": true(str(content["title"]))} | ({"extensions": extensions} if extensions else {})


def setting(
    file: Path, extensions: dict[str, Any], name: str, convert: Callable[[Any], int], default: int, least: int = 0
) -> int:
    """Return a number among an experiment's `extensions`; PlatformError if it is invalid."""
    value = extensions.get(name, default)
    try:
        if (found := convert(value)) < least:
            raise ValueError(f"{least} or more")
    except ValueError as wanted:
        raise PlatformError(f"{file}: {name} takes {wanted}, not {value!r}") from None
    return found


def staging(file: Path, written: dict[str, Any], configuration: dict[str, Any]) -> Staging:
    """Return what a staged action does; PlatformError if that cannot work."""
    values = arguments.converted(actions.staged, substitute(written, configuration, None))
    found = Staging(**{name: value for name, value in values.items() if name != "ttl"})
    if why := found.mistake:
        raise PlatformError(f"{file}: {why}")
    return found


def _misnamed(victim: str, later: set[str]) -> str:
    """Return why a victim can never be found; `later` are the settings that have no value before a round."""
    if not (open_names := Template(victim).get_identifiers()):
        return selectors.mistake(victim.partition(WITHOUT)[0]) if victim not in ("", selectors.CONTROL_PLANE) else ""
    unset = [name for name in open_names if name not in later]
    return f"{victim} needs a value: add it to `configuration`, or use --var {unset[0]}=..." if unset else ""


def steps(file: Path, content: dict[str, Any]) -> list[dict[str, Any]]:
    """Return the steps of the method, each `ref` replaced by the step that it names."""
    steady = content.get("steady-state-hypothesis", {}).get("probes", [])
    by_name = {step["name"]: step for step in [*steady, *content["method"]] if "ref" not in step}
    for step in [*steady, *content["method"], *content.get("rollbacks", [])]:
        if "ref" in step and step["ref"] not in by_name:
            raise PlatformError(f"{file}: `ref: {step['ref']}` names no step of the method or of the steady state")
    return [by_name[step["ref"]] if "ref" in step else step for step in content["method"]]


def may_inject(provider: dict[str, Any]) -> bool:
    """Return whether an action is code that may call this product's actions."""
    if provider["type"] != "python" or "chaosblink." in str(provider):
        return "chaosblink." in str(provider)
    try:
        found = find_spec(provider["module"])
    except ImportError:
        return False
    source = Path(found.origin or "") if found else Path()
    return source.is_file() and b"chaosblink" in source.read_bytes()
