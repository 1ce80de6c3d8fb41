"""Converts the arguments of our Chaos Toolkit actions and probes to the types in their signatures.

A value from `--var`, from the environment or in quotes arrives as text. An argument is a duration if its name says so:
`ttl`, `within`, `seconds` or `*_s`, and `ms` or `*_ms`.

`convert_calls` converts them at each call. `prepare` checks a whole experiment beforehand, so that a bad value is
refused before any fault.
"""

from __future__ import annotations

import functools
import importlib
import inspect
from collections.abc import Callable, Collection, Iterator
from string import Template
from types import NoneType, UnionType
from typing import Any, Literal, Union, get_args, get_origin

from chaoslib import substitute
from chaoslib.exceptions import ActivityFailed

from chaosblink import components, faults
from chaosblink.faults.effect import Needs
from chaosblink.instances import PlatformError
from chaosblink.platforms import selectors
from chaosblink.system import plugins, scalars
from chaosblink.system.schemas import did_you_mean

OURS = "chaosblink."
"""Prefix of the modules whose functions are checked."""
ABOVE_ZERO = ("ttl", "times")
"""The arguments that must be above zero."""
NOT_NEGATIVE = ("within",)
"""The arguments that must not be negative."""
TIMEOUT = ("timeout",)
LIMITED = ("ms", "percent", "seconds", "inbound", "outbound")
"""Arguments whose limits the class of a fault checks when it is created."""


def add_activities(module: dict[str, Any], group: str) -> None:
    """Set a module's `__all__` to its own public functions and those that the plug-ins of this entry point group add.

    `module` is its `globals()`. A plug-in cannot replace a name that exists already.
    """
    own = [name for name, each in module.items() if getattr(each, "__module__", None) == module["__name__"]]
    module["__all__"] = sorted(name for name in own if not name.startswith("_"))
    for plugin in plugins.every(group).values():
        added = {name: getattr(plugin, name) for name in plugin.__all__ if name not in module}
        module.update(added)
        module["__all__"] = sorted([*module["__all__"], *added])


def convert_calls(module: dict[str, Any]) -> None:
    """Make every function in a module's `__all__` convert its arguments; `module` is its `globals()`."""
    module.update({name: _converting(module[name], module["__name__"]) for name in module["__all__"]})


def _converting(function: Callable[..., Any], module: str) -> Callable[..., Any]:
    """Wrap a function so that it converts its arguments, and appears to be defined in `module`."""

    @functools.wraps(function)
    def call(*positional: Any, **named: Any) -> Any:
        bound = _signature(function).bind(*positional, **named)
        try:
            bound.arguments.update(converted(function, bound.arguments))
        except PlatformError as error:
            raise ActivityFailed(f"{function.__name__}: {error}") from None
        return function(*bound.args, **bound.kwargs)

    call.__module__ = module
    return call


@functools.cache
def _signature(function: Callable[..., Any]) -> inspect.Signature:
    return inspect.signature(function, eval_str=True)


def converted(function: Callable[..., Any], values: dict[str, Any]) -> dict[str, Any]:
    """Convert the values that the function takes to its parameters' types; PlatformError if one does not fit."""
    typed = {}
    for name, parameter in _signature(function).parameters.items():
        if name not in values:
            continue
        may_be_none = parameter.default in (None, False, "")
        if values[name] is None and may_be_none:
            continue
        try:
            typed[name] = _as_type(parameter.annotation, name, values[name])
        except ValueError as wanted:
            raise PlatformError(f"{name} takes {wanted}, not {values[name]!r}") from None
    return typed


def _as_type(annotation: Any, name: str, value: Any) -> Any:
    """Return a value as this type; ValueError names what the type takes."""
    origin = get_origin(annotation) or annotation  # `list` for `list[int]`
    inner = [each for each in get_args(annotation) if each is not NoneType]  # `[int]` for `list[int]`
    if origin in (Union, UnionType):  # only `X | None` says which type is meant
        return _as_type(inner[0], name, value) if len(inner) == 1 and value is not None else value
    if origin is Literal:
        choices = {str(each): each for each in inner}
        if str(value) not in choices:
            raise ValueError(" or ".join(choices))
        return choices[str(value)]
    if origin is list and inner:
        items = [each.strip() for each in value.split(",")] if isinstance(value, str) else value
        if not isinstance(items, list | tuple):
            raise ValueError("a list")
        return [_as_type(inner[0], name, each) for each in items]
    if origin is dict and inner:
        if not isinstance(value, dict):
            raise ValueError("a mapping, as in {key: value}")
        return {str(key): _as_type(inner[1], name, each) for key, each in value.items()}
    if annotation is str:
        if not isinstance(value, str | int | float):
            raise ValueError("text")
        return str(value).lower() if isinstance(value, bool) else str(value)
    if annotation is bool:
        return scalars.switch(value)
    if annotation in (int, float):
        return _as_number(name, value, whole=annotation is int)
    return value


def _as_number(name: str, value: Any, whole: bool) -> float:
    """Return the argument `name` as a number. A duration may have a unit, as in `2m`, and a percentage its sign."""
    last_word = name.rpartition("_")[2]
    is_duration = last_word in ("ttl", "within", "seconds", "s", "ms")
    if is_duration:
        unit = "ms" if last_word == "ms" else "s"
        number = scalars.whole_duration(value, unit) if whole else scalars.duration(value, unit)
    else:
        text = str(value).removesuffix("%") if name == "percent" else value
        number = scalars.whole(text) if whole else scalars.number(text)
    if name in ABOVE_ZERO and number <= 0:
        raise ValueError("more than 0")
    if name in NOT_NEGATIVE and number < 0:
        raise ValueError("0 or more")
    return number


def prepare(experiment: dict[str, Any], configuration: dict[str, Any], later: Collection[str] = ()) -> None:
    """Convert an experiment's pauses, timeouts and arguments in place; PlatformError for a step that cannot succeed.

    `configuration` has the values of references such as `${name}`. `later` names those that get a value only when the
    experiment runs, as its secrets do. An argument with such a reference is not checked here.
    """
    secrets: list[str] = []
    for group in (experiment.get("secrets") or {}).values():
        if isinstance(group, dict):
            secrets.extend(group)
    later = {*later, *secrets} - set(configuration)
    for step in _steps(experiment):
        provider = step.get("provider") or {}
        try:
            _convert_times(step.get("pauses") or {}, ("before", "after"), configuration, later)
            _convert_times(step, TIMEOUT, configuration, later)
            _convert_times(provider, TIMEOUT, configuration, later)
            if str(provider.get("module")).startswith(OURS):
                _prepare_call(provider, configuration, later)
        except PlatformError as error:
            raise PlatformError(f"step {step.get('name')!r}: {error}") from None


def _steps(experiment: dict[str, Any]) -> Iterator[dict[str, Any]]:
    yield from (experiment.get("steady-state-hypothesis") or {}).get("probes") or ()
    yield from experiment.get("method") or ()
    yield from experiment.get("rollbacks") or ()


def _with_references_replaced(
    values: dict[str, Any], configuration: dict[str, Any], later: Collection[str]
) -> dict[str, Any]:
    """Return the values that are known now, with their references replaced; PlatformError for one that never is."""
    resolved: dict[str, Any] = {}
    for name, value in values.items():
        missing = [each for each in Template(str(value)).get_identifiers() if each not in configuration]
        if unset := [each for each in missing if each not in later and f"${{{each}}}" in str(value)]:
            raise PlatformError(
                f"{name}: {unset[0]} has no value: add it to `configuration`, or use --var {unset[0]}=..."
            )
        if not missing:
            resolved |= substitute({name: value}, configuration, None)
    return resolved


def _convert_times(
    mapping: dict[str, Any], keys: tuple[str, ...], configuration: dict[str, Any], later: Collection[str]
) -> None:
    """Replace the durations under these keys with seconds."""
    times = {key: mapping[key] for key in keys if isinstance(mapping.get(key), str | int | float)}
    for key, value in _with_references_replaced(times, configuration, later).items():
        mapping[key] = _seconds(key, value)


def _seconds(name: str, value: Any) -> float:
    try:
        return _as_number("within", value, whole=False)  # `within` has the same rules: seconds, and not negative
    except ValueError as wanted:
        what = name if name == "timeout" else f"the pause {name} it"  # `name` is "before" or "after"
        raise PlatformError(f"{what} takes {wanted}, not {value!r}") from None


def _prepare_call(provider: dict[str, Any], configuration: dict[str, Any], later: Collection[str]) -> None:
    """Check a step's call of one of our functions, and replace its numeric arguments with their converted values."""
    try:
        function = getattr(importlib.import_module(provider["module"]), provider["func"])
    except (ImportError, AttributeError):
        return  # Chaos Toolkit's own validation reports an unknown function
    passed = provider.get("arguments") or {}
    typed = converted(function, _with_references_replaced(passed, configuration, later))
    passed.update({name: value for name, value in typed.items() if isinstance(value, int | float)})
    if why := _why_impossible(provider["func"].replace("_", "-"), typed):
        raise PlatformError(why)


def _why_impossible(activity: str, passed: dict[str, Any]) -> str:
    """Return why a call fails on every platform; empty if it may succeed. PlatformError for a value out of range.

    `activity` is the action's or probe's name with dashes. An action that injects a fault has that fault's name.
    """
    limited = {name: passed[name] for name in LIMITED if name in passed}
    if limited and faults.needs(activity) in (Needs.PROCESSES, Needs.NAMESPACES):
        faults.of(activity, target=None, **limited)  # created only so that it checks its arguments
    named_components = list(passed.get("components", ()))
    if "component" in passed:
        named_components.append(passed["component"])
    for name in named_components:
        if name not in components.KNOWN:
            hint = did_you_mean(name, components.KNOWN) or f"; there are {', '.join(components.KNOWN)}"
            return f"no component {name!r}{hint}"
        if activity == "becomes-led" and not components.KNOWN[name].leading:
            return f"{name} has no leader"
    return _why_no_victim(activity, passed.get("victim", ""))


def _why_no_victim(activity: str, victim: str) -> str:
    """Return why a selector such as `vault/leader` can never match; empty if it may.

    A component with sets is sharded, and each set has its own leader. `leading` is the name of the leader's role.
    """
    parts = selectors.PATTERN.fullmatch(victim)
    if not parts or not (server_class := components.KNOWN.get(parts["component"])):
        return ""
    if parts["set"] and not server_class.has_sets:
        return f"{victim}: {server_class.name} has no sets"
    if parts["set"] and int(parts["set"]) == 0:
        return f"{victim}: sets are counted from 1"
    selects_leader = parts["role"] == server_class.leading
    has_one_leader = parts["set"] or not server_class.has_sets
    if selects_leader and int(parts["count"] or 1) > 1 and has_one_leader:
        return f"{victim}: there is only one {server_class.leading}"
    if activity == "switchover" and not selects_leader:
        leaders = ", ".join(f"{name}/{each.leading}" for name, each in components.KNOWN.items() if each.leading)
        return f"{victim} cannot hand over; choose from {leaders}"
    return ""
