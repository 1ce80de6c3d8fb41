"""The chart rules about Helm values without an effect, which Helm itself ignores in silence.

`ValueSearch` finds them, and these rules put its outcome into words. A key is the path of a value, such as
`("db", "replicaCount")`.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from chaosblink.components.rules import Unexamined
from chaosblink.conformance.charts import addresses
from chaosblink.conformance.charts.objects import as_text, mappings_at, text_at
from chaosblink.conformance.charts.probing import MOST_RENDERS, Key
from chaosblink.conformance.charts.rules import HOLDS, ChartFindings, Undecided, Violation, chart_rule
from chaosblink.conformance.charts.similar_keys import up_to_mapping
from chaosblink.conformance.charts.start_rules import intended_service
from chaosblink.conformance.charts.values import ValueSearch
from chaosblink.recording.chart_results import DO_VALUES_MATTER
from chaosblink.system.secret_patterns import SECRET_VARIABLE_PATTERN

_AMOUNT = re.compile(
    r"(?i).*=(true|false|\d{1,4}(m|[KMGT]i))|.*(count|replicas|instances|quorum|cpu|available)=\d{1,3}"
)
"""The only `key=value` pairs that a finding shows: switches, sizes and counts, which are no secrets."""


@chart_rule(
    "values-unread",
    DO_VALUES_MATTER,
    "Every value changes what is installed",
    effect="the chart's defaults apply instead",
    fix="move each value to a key that is read, or delete it; give a key that is left empty the value `{}`, "
    "or else Helm drops its defaults",
)
def unread(values: ValueSearch) -> ChartFindings:
    yield HOLDS
    if values.written and not values.prober.is_repeatable:
        yield Undecided("two renders with the same values differ in length, so a value's effect does not show")
    elif values.written:
        groups: dict[tuple[str, Key, Key], list[Key]] = {}  # by file, wrong part and what was meant
        for key in values.ineffective:
            groups.setdefault((values.places[key].file, *_mistake_in(key, values)), []).append(key)
        # The mistakes that explain most values come first, and among equals those with a likely key.
        order = sorted(groups.items(), key=lambda group: (-len(group[1]), not group[0][2]))
        yield from (Violation(_finding_text(values, old, new, keys)) for (_, old, new), keys in order)
        yield from (Unexamined(f"the value {'.'.join(key)}, {why}") for key, why in values.excused.items())
        if untried := values.untried_count:
            yield Undecided(f"{untried} values were not tried within the limit of {MOST_RENDERS} renders")
            yield Unexamined(f"the effect of {untried} values")


def _mistake_in(key: Key, values: ValueSearch) -> tuple[Key, Key]:
    """Return the part of a key that is wrong, and what was probably meant, or nothing if no key is near.

    All values below one misplaced mapping get the same pair, so that they are reported as one mistake.
    """
    if not (new := values.nearest.get(key)):
        # The wrong part is the shortest beginning of the key below which no value is in use.
        in_use = [
            other
            for other in (*values.defaults, *values.written)
            if other[0] == key[0] and other not in values.ineffective
        ]
        depth = next((n for n in range(1, len(key)) if all(other[:n] != key[:n] for other in in_use)), len(key))
        return key[:depth], ()
    means_an_open_mapping = new[-1] != key[-1] and values.defaults[new] in (None, {})
    if means_an_open_mapping:
        return up_to_mapping(key, new), new
    while min(len(key), len(new)) > 2 and key[-2:] == new[-2:]:  # drop their common end, except one name
        key, new = key[:-1], new[:-1]
    return key, new


def _finding_text(values: ValueSearch, old: Key, new: Key, keys: list[Key]) -> str:
    """Return the finding for `keys`, which all begin with the wrong part `old`; `new` was probably meant."""
    if len(keys) == 1 and not new:
        old = keys[0]
    inside = [".".join(key[len(old) :]) for key in keys if key != old]
    more = f", and {len(inside) - 6} more" if len(inside) > 6 else ""
    listed = f" ({', '.join(inside[:6])}{more})" if inside else ""
    sentence = f"{values.places[keys[0]]}: {'.'.join(old)}{listed} has no effect"
    if not new:
        return sentence
    difference = next(_differences(values, old, new, keys), "")
    return f"{sentence}; the nearest key that is read is {'.'.join(new)}{difference}"


def _differences(values: ValueSearch, old: Key, new: Key, keys: list[Key]) -> Iterator[str]:
    """Yield phrases that contrast the value in effect with the wanted one, where neither can be a secret."""
    for key in keys:
        meant = new + key[len(old) :]
        wanted = as_text(values.written[key])
        now = as_text(values.effective_value(meant))
        is_safe = all("=" not in one and _AMOUNT.fullmatch(f"{meant[-1]}={one}") for one in (wanted, now))
        is_named_like_a_secret = re.search(SECRET_VARIABLE_PATTERN, key[-1], re.IGNORECASE)
        if is_safe and wanted != now and not is_named_like_a_secret:
            subject = "which" if key == old else f"where {'.'.join(key[len(old) :])}"
            yield f", {subject} is {now} and not {wanted}"


@chart_rule(
    "values-addresses",
    DO_VALUES_MATTER,
    "The addresses in values without an effect would work",
    effect="moving these values to keys that are read is not enough",
    fix="name a Service that exists, and that follows the leader",
)
def unread_addresses(values: ValueSearch) -> ChartFindings:
    """Check the addresses in values without an effect, so that the user can correct both mistakes at once."""
    release = values.release
    ineffective = values.ineffective if values.written and values.prober.is_repeatable else []
    for key, place, value in ((one, *layer) for one in ineffective for layer in values.layers(one)):
        # The value is either a list of environment variables, or a single setting.
        variables = {text_at(one, "name"): text_at(one, "value") for one in mappings_at({"list": value}, "list")}
        settings = variables or {".".join(key[-3:]): as_text(value)}
        for address in addresses.find_in_settings(
            settings, release, release.objects[0].default_namespace, release.address_patterns
        ):
            yield HOLDS
            if meant := intended_service(release, address):
                count = addresses.count_servers_behind(release, meant, address.server_kind)
                spread = f", which leads to all {count} servers" if count > 1 else ""
                yield Violation(f"{place}: there is no Service {address}; the nearest is {meant.name}{spread}")
