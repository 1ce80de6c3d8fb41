"""Combines and checks the chart's values as Helm does, because a local platform runs without Helm. `chosen`
values are the user's alone, without the chart's defaults.
"""

from __future__ import annotations

import json
import re
from itertools import zip_longest
from typing import Any

from blinkchamber.chart import helm_syntax
from blinkchamber.chart.value_schema import chart_schema, correct_types
from blinkchamber.locations import CHART
from chaosblink.instances import PlatformError
from chaosblink.system import schemas, yaml_files

Values = dict[str, Any]
ASYNCHRONOUS_COMMITS = ("local", "off", "false", "no", "0")
"""PostgreSQL's words for a commit that waits for no standby."""
ALLOWED_ENV_VALUES = {
    "PG_SYNCHRONOUS_COMMIT": ("on", "remote_apply", "remote_write", "true", "yes", "1", *ASYNCHRONOUS_COMMITS),
    "REDIS_APPENDFSYNC": ("always", "everysec", "no"),
    "SENTINEL_HOSTNAMES": ("yes", "no"),
}
"""Variables with which a server does not start unless they have one of these values."""


def apply_overrides(chosen: Values, overrides: tuple[str, ...]) -> Values:
    for override in overrides:
        if override.startswith("{"):
            chosen = merge_keeping_nulls(chosen, json.loads(override))
        else:
            chosen = apply_set_option(chosen, "--set", override)
    return chosen


def with_chart_defaults(chosen: Values) -> Values:
    values = with_env_as_text(merge_as_helm(yaml_files.read_yaml(CHART / "values.yaml"), chosen))
    if chosen:
        check_against_schema(values)
        _refuse_impossible_combinations(values)
    return values


def cheap_security_values() -> Values:
    return dict(yaml_files.read_yaml(CHART / "values-cheap.yaml"))


def security_values_of(deployed: Values, cheap_values: Values | None = None) -> Values:
    """Return a release's security settings: its values for the keys of values-cheap.yaml.

    A release that lacks one of these keys behaves as with the cheap value. `cheap_values` serves the recursion.
    """
    if cheap_values is None:
        cheap_values = cheap_security_values()
    settings: Values = {}
    for key, cheap_value in cheap_values.items():
        if isinstance(cheap_value, dict):
            settings[key] = security_values_of(deployed.get(key) or {}, cheap_value)
        else:
            settings[key] = deployed.get(key, cheap_value)
    return settings


def merge_keeping_nulls(base: Values, override: Values, by_element: bool = False) -> Values:
    """Merge two trees of values; `override` wins. A null stays, because it must later remove a default of the chart.

    `by_element`: gaps in a list of `override` (`a[1]=x` leaves one at 0) are filled from the list of `base`.
    """
    result = dict(base)
    for key, value in override.items():
        before = result.get(key)
        if isinstance(value, dict) and isinstance(before, dict):
            value = merge_keeping_nulls(before, value, by_element)
        elif by_element and isinstance(value, list) and isinstance(before, list):
            value = [new if new is not None else old for old, new in zip_longest(before, value)]
        result[key] = value
    return result


def merge_as_helm(base: Values, override: Values) -> Values:
    """Merge two trees of values as Helm does: `override` wins, and a null removes a key."""
    return without_nulls(merge_keeping_nulls(base, override))


def without_nulls(values: Values) -> Values:
    return {
        key: without_nulls(inner) if isinstance(inner, dict) else inner
        for key, inner in values.items()
        if inner is not None
    }


def with_env_as_text(values: Values) -> Values:
    """Return the values with every variable below an `env` as the text that reaches the start script.

    Helm renders true as `true`, but a number from 1,000,000 on as `1e+06`.
    """
    result = {key: with_env_as_text(inner) if isinstance(inner, dict) else inner for key, inner in values.items()}
    if isinstance(result.get("env"), dict):
        result["env"] = {name: _as_env_text(setting) for name, setting in result["env"].items()}
    return result


def _as_env_text(setting: Any) -> Any:
    return str(setting).lower() if isinstance(setting, bool | int | float) else setting


def defaults_by_dotted_key() -> dict[str, str]:
    values = with_chart_defaults({})
    by_key = {}
    for key in schemas.dotted_keys(chart_schema(), chart_schema()):
        value: Any = values
        for name in key.split("."):
            value = value.get(name) if isinstance(value, dict) else None
        if not isinstance(value, dict):
            by_key[key] = "" if value is None or isinstance(value, list) else str(_as_env_text(value))
    return by_key


def apply_set_option(chosen: Values, option: str, expression: str, as_text: bool = False) -> Values:
    hint = r"; write it as key=value, and \, for a comma in a value"
    try:
        given = correct_types(helm_syntax.parse_set(expression, as_text), None, chart_schema())
    except ValueError as error:
        raise PlatformError(f"{option} {expression}: {error}{hint}") from None
    sets_list_element = bool(re.search(r"\[\d+\]", expression))
    chosen = merge_keeping_nulls(chosen, given, by_element=sets_list_element)
    check_against_schema(chosen, partial=True)
    return chosen


def check_against_schema(values: Values, source: str = "", partial: bool = False) -> None:
    if wrong := list(schemas.schema_problems(without_nulls(values), chart_schema(), partial)):
        raise PlatformError(f"{source}{'; '.join(wrong)} (see platform/chart/values.yaml)")


def _refuse_impossible_combinations(values: Values) -> None:
    vault = values["vault"]
    if vault.get("program") and vault.get("product") == "openbao":
        raise PlatformError("vault.program is the path of HashiCorp Vault: omit it with vault.product=openbao")
    database, redis = values["postgresql-ha"]["postgresql"], values["redis"]
    for variables in (database["env"], redis["env"], redis["sentinel"]["env"]):
        for name in ALLOWED_ENV_VALUES.keys() & variables.keys():
            if variables[name].lower() not in ("", *ALLOWED_ENV_VALUES[name]):
                raise PlatformError(f"{name}={variables[name]}: the server takes {', '.join(ALLOWED_ENV_VALUES[name])}")
    waits_for_standby = database["env"].get("PG_SYNCHRONOUS_COMMIT", "on").lower() not in ASYNCHRONOUS_COMMITS
    if database["replicaCount"] == 1 and waits_for_standby:
        raise PlatformError(
            "postgresql-ha.postgresql.replicaCount=1: every write would wait for a standby, and there is none; use 2 "
            "or more, or postgresql-ha.postgresql.env.PG_SYNCHRONOUS_COMMIT=local"
        )
    masters, replicas = redis["master"]["replicaCount"], redis["replica"]["replicaCount"]
    if replicas > masters and replicas % masters:
        raise PlatformError(
            f"redis.replica.replicaCount={replicas}: {masters} masters cannot share them evenly; use a multiple of "
            f"{masters}"
        )
