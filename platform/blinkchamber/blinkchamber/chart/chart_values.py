"""Reads the user's values for the chart as Helm does (files, `--set`, `--set-string`), and checks them at once.

A local platform takes the same values as a cluster, but runs without Helm. "Chosen" values are the user's alone, and
"complete" ones include the chart's defaults. A file is parsed twice: with Helm's types, and as `written`, where each
scalar is still the user's text with its line number.
"""

from __future__ import annotations

import json
import re
from contextlib import suppress
from functools import cache
from ipaddress import ip_address
from itertools import zip_longest
from pathlib import Path
from socket import gethostname
from typing import Any
from urllib.parse import urlsplit

from blinkchamber.chart import helm_syntax
from blinkchamber.locations import CHART
from chaosblink.instances import PlatformError
from chaosblink.system import scalars, schemas, text_files, yaml_files

Values = dict[str, Any]
ASYNCHRONOUS_COMMITS = ("local", "off", "false", "no", "0")
"""PostgreSQL's words for a commit that waits for no standby."""
ALLOWED_ENV_VALUES = {
    "PG_SYNCHRONOUS_COMMIT": ("on", "remote_apply", "remote_write", "true", "yes", "1", *ASYNCHRONOUS_COMMITS),
    "REDIS_APPENDFSYNC": ("always", "everysec", "no"),
    "SENTINEL_HOSTNAMES": ("yes", "no"),
}
"""Variables with which a server does not start unless they have one of these values."""
BOOLEAN_ENV_VARIABLES = ("VAULT_AUTO_UNSEAL",)
"""Variables that a start script compares with `true`, although the schema takes any text for them below `servers`."""


def from_options(files: tuple[Path, ...], sets: tuple[str, ...], set_strings: tuple[str, ...]) -> Values:
    """Return the values of `-f`, `--set` and `--set-string`; later ones win. PlatformError for an invalid one."""
    chosen: Values = {}
    for file in files:
        text = text_files.read_text(Path("/dev/stdin") if file == Path("-") else file)
        # Our parser goes first, because it names the line of a mistake and refuses duplicate keys.
        written = yaml_files.parse_yaml(text, file, written=True)
        if not isinstance(scalars.with_yaml_meanings(written) or {}, dict):
            raise PlatformError(f"{file}: not a file of values; write `edge: {{replicaCount: 3}}`")
        _refuse_empty_sections(written, yaml_files.read_yaml(CHART / "values.yaml"), file)
        of_file = _correct_types(helm_syntax.parse_file(text), written, chart_schema())
        _check_against_schema(of_file, f"{file}: ", partial=True)
        chosen = merge_keeping_nulls(chosen, of_file)
    for expression in sets:
        chosen = _apply_set_option(chosen, "--set", expression)
    for expression in set_strings:
        chosen = _apply_set_option(chosen, "--set-string", expression, as_text=True)
    return chosen


def _refuse_empty_sections(written: Any, defaults_here: Any, file: Path, prefix: str = "") -> None:
    """Raise PlatformError for a section with only comments, which would remove all of the chart's values in it."""
    if not (isinstance(written, dict) and isinstance(defaults_here, dict)):
        return
    for key, inner in written.items():
        is_empty = isinstance(inner, scalars.UnquotedScalar) and not inner
        if is_empty and isinstance(defaults_here.get(key), dict):
            raise PlatformError(
                f"{file}, line {inner.line}: {prefix}{key} has no values, so Helm would remove the chart's; "
                f"delete the line, or write `{key}: {{}}`"
            )
        _refuse_empty_sections(inner, defaults_here.get(key), file, f"{prefix}{key}.")


def _correct_types(value: Any, written: Any, node: schemas.Schema, name: str = "") -> Any:
    """Correct the types that Helm has given to values, by comparing them with the text that the user has `written`.

    Where the schema `node` takes text, `no` and `1.10` stay text. Where it takes an integer, `010` is ten.
    """
    if isinstance(value, dict):
        texts = written if isinstance(written, dict) else {}
        return {
            key: _correct_types(inner, texts.get(key), schemas.subschema(node, key, chart_schema()), key)
            for key, inner in value.items()
        }
    if isinstance(value, list):
        items = written if isinstance(written, list) else []
        item_schema = schemas.subschema(node, None, chart_schema())
        return [_correct_types(inner, item, item_schema) for inner, item in zip_longest(value, items[: len(value)])]
    return _correct_scalar_type(value, written, node, name)


def _correct_scalar_type(value: Any, written: Any, node: schemas.Schema, name: str) -> Any:
    """Return one scalar: Helm's `value`, or the text that was `written` if the schema asks for text."""
    types = node.get("type", ())
    text = str(written if isinstance(written, str) else value)
    has_leading_zero = re.fullmatch("0[0-9]{1,18}", text)
    if "integer" in types and has_leading_zero:
        return int(text)  # YAML and a start script's arithmetic would both read it as octal
    wants_text = "string" in types and "integer" not in types
    if value is None or not isinstance(written, str) or not wants_text:
        return value
    if isinstance(value, int) and scalars.THOUSANDS.fullmatch(text):  # a number with separators, such as 1_000
        return value
    is_switch = isinstance(value, bool) and (text.lower() in ("true", "false") or name in BOOLEAN_ENV_VARIABLES)
    return value if is_switch and "boolean" in types else text


def apply_overrides(chosen: Values, overrides: tuple[str, ...]) -> Values:
    """Return the values with overrides applied: each is an argument of `--set` or a JSON object of values."""
    for override in overrides:
        if override.startswith("{"):
            chosen = merge_keeping_nulls(chosen, json.loads(override))
        else:
            chosen = _apply_set_option(chosen, "--set", override)
    return chosen


def with_chart_defaults(chosen: Values) -> Values:
    """Return all values of a platform: the chart's, with the chosen ones over them; PlatformError for invalid ones."""
    values = with_env_as_text(merge_as_helm(yaml_files.read_yaml(CHART / "values.yaml"), chosen))
    if chosen:
        _check_against_schema(values)
        _refuse_impossible_combinations(values)
    return values


def cheap_security_values() -> Values:
    """Return values-cheap.yaml: the lighter security settings that local and kind platforms get by default."""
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


def merge_keeping_nulls(below: Values, above: Values, by_element: bool = False) -> Values:
    """Merge two trees of values; `above` wins. A null stays, because it removes a default of the chart.

    `by_element`: gaps in a list above (`a[1]=x` leaves one at 0) are filled from the list below.
    """
    result = dict(below)
    for key, inner in above.items():
        before = result.get(key)
        if isinstance(inner, dict) and isinstance(before, dict):
            inner = merge_keeping_nulls(before, inner, by_element)
        elif by_element and isinstance(inner, list) and isinstance(before, list):
            inner = [new if new is not None else old for old, new in zip_longest(before, inner)]
        result[key] = inner
    return result


def merge_as_helm(below: Values, above: Values) -> Values:
    """Merge two trees of values as Helm does: `above` wins, and a null removes a key."""
    return without_nulls(merge_keeping_nulls(below, above))


def without_nulls(values: Values) -> Values:
    """Return the values without those that are null."""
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


@cache
def chart_schema() -> schemas.Schema:
    """Return the chart's schema."""
    return dict(text_files.read_json(CHART / "values.schema.json"))


def defaults_by_dotted_key() -> dict[str, str]:
    """Return the keys for `--set` with the chart's values; empty if there is no value or it is a list."""
    values = with_chart_defaults({})
    by_key = {}
    for key in schemas.dotted_keys(chart_schema(), chart_schema()):
        value: Any = values
        for name in key.split("."):
            value = value.get(name) if isinstance(value, dict) else None
        if not isinstance(value, dict):
            by_key[key] = "" if value is None or isinstance(value, list) else str(_as_env_text(value))
    return by_key


def _apply_set_option(chosen: Values, option: str, expression: str, as_text: bool = False) -> Values:
    """Return the chosen values with one argument of --set or --set-string applied."""
    hint = r"; write it as key=value, and \, for a comma in a value"
    try:
        given = _correct_types(helm_syntax.parse_set(expression, as_text), None, chart_schema())
    except ValueError as error:
        raise PlatformError(f"{option} {expression}: {error}{hint}") from None
    sets_list_element = bool(re.search(r"\[\d+\]", expression))
    chosen = merge_keeping_nulls(chosen, given, by_element=sets_list_element)
    _check_against_schema(chosen, partial=True)
    return chosen


def _check_against_schema(values: Values, source: str = "", partial: bool = False) -> None:
    """Raise PlatformError for values that break the schema. `partial` values may lack required keys."""
    if wrong := list(schemas.schema_problems(without_nulls(values), chart_schema(), partial)):
        raise PlatformError(f"{source}{'; '.join(wrong)} (see platform/chart/values.yaml)")


def webhook_host(values: Values) -> str:
    """Return the host that receives the user's own alerts, empty without one; PlatformError for a bad address."""
    if not (url := values["servers"].get("alertmanager", {}).get("env", {}).get("ALERT_WEBHOOK")):
        return ""
    with suppress(ValueError):
        parts = urlsplit(str(url))
        if parts.scheme in ("http", "https") and parts.hostname and parts.port != 0:
            return parts.hostname
    # The message leaves out the URL, which may hold a secret.
    raise PlatformError("servers.alertmanager.env.ALERT_WEBHOOK: write it as http://HOST:PORT/")


def is_localhost(host: str) -> bool:
    """Return whether a host name means the caller's own machine or namespace, as `localhost` does."""
    with suppress(ValueError):
        return ip_address(host).is_loopback or ip_address(host).is_unspecified
    return host in ("localhost", gethostname().lower()) or host.endswith(".localhost")


def _refuse_impossible_combinations(values: Values) -> None:
    """Raise PlatformError for valid values that cannot be combined."""
    vault = values["vault"]
    if vault.get("program") and vault.get("product") == "openbao":
        raise PlatformError("vault.program is the path of HashiCorp Vault: omit it with vault.product=openbao")
    if vault.get("product") == "vault" and not vault.get("enabled", True):
        raise PlatformError("vault.product=vault is for this chart's own servers: omit it with vault.enabled=false")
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
