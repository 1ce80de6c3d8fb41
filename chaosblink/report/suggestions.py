"""Says what to paste, and where, so that later runs accept a failure but notice when it gets worse."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

import yaml

from chaosblink.history import OWN_PATH
from chaosblink.judgement.checkers import checker
from chaosblink.judgement.checkers.facts import names
from chaosblink.judgement.deciding import known
from chaosblink.judgement.deciding.ceilings import harm_of
from chaosblink.judgement.deciding.known_failures import may_be_known
from chaosblink.judgement.deciding.outcome_facts import Facts
from chaosblink.judgement.harm import HARM, SPOILT_BY_LOSS
from chaosblink.judgement.impact.rulings import FAIL, key, word_of
from chaosblink.judgement.promises import Promise
from chaosblink.report.verdict_view import Row, _is_conformance, class_of

_LONGEST_S = 999
"""The longest time that a platform file takes."""
_FOR_KNOWN = (
    "To accept a failure for now, add its line to a file for --known. Its ceiling leaves room for variation; "
    "for lost writes, it is a time span:"
)
_NOT_OFFERED = "No line is offered for a total loss, a harm without a measure, or missing evidence."
Place = tuple[str, str]
"""A section of the platform file, and an entry in it."""


@dataclass(frozen=True, slots=True)
class Suggestion:
    """A sentence, and the lines of YAML that it introduces."""

    sentence: str
    lines: list[str]


def entries(facts: Facts, failing: list[Row]) -> dict[str, str]:
    """Return the line for `--known` of each failure that may be accepted, by `experiment/promise`."""
    ruined = {row["experiment"] for row in failing if harm_of(row).get("total_loss")}
    broken = [row for row in failing if word_of(row) == FAIL and row["experiment"] not in ruined]
    bounded = [row for row in broken if not row["unit"] or _has_limit(row, facts.checkers.get(row["promise"]))]
    return {key(row): known.entry_for(key(row), row, facts.day) for row in bounded if may_be_known(row, facts.checkers)}


def _has_limit(row: Row, checked_by: str | None) -> bool:
    """Return whether a ceiling can limit the harm. A bare count of lost items cannot, because it may be all of them."""
    is_loss = checked_by and checker(checked_by).is_about_loss
    return bool(known._offered_ceiling(row) and (harm_of(row) or not is_loss))


def suggestions(facts: Facts, failing: list[Row]) -> list[Suggestion]:
    """Offer `may_lose` and `rules_off` where a platform file can take them, and `--known` for other failures."""
    lines = entries(facts, failing)
    left = [key(row).lstrip("/") for row in failing if key(row) not in lines] + [each.id for each in facts.failures]
    seconds: dict[Place, int] = {}
    acceptable = [row for row in failing if key(row) in lines and row["promise"] in facts.promises]
    for row in acceptable:
        place = _place(row, facts.promises[row["promise"]])
        if place and (allowed := known._seconds_with_room(row["measured"][HARM]["ms"])) <= _LONGEST_S:
            seconds[place] = max(allowed, seconds.get(place, 0))
            del lines[key(row)]
    for row in acceptable:
        if ("experiments", row["experiment"]) in seconds and checker(facts.checkers[row["promise"]]) in SPOILT_BY_LOSS:
            del lines[key(row)]
    found = []
    if seconds:
        found.append(Suggestion("To accept such a loss instead, merge this into your platform file:", _yaml(seconds)))
    if any(each.source == "the platform file" for each in facts.promises.values()):
        rules = [row for row in failing if _is_conformance(row) and key(row) in lines]
        lines = {name: line for name, line in lines.items() if name not in map(key, rules)}
        off = ["rules_off:", *(f"  {row['promise']}: YOUR REASON" for row in rules)] if rules else []
        if off and found:
            found[0].lines.extend(off)
        elif off:
            found.append(Suggestion("To accept a broken rule, merge this into your platform file:", off))
    if lines:
        found.append(Suggestion(_FOR_KNOWN, [*lines.values()]))
    if found and left:
        found.append(Suggestion(f"The run would still fail because of {names(left)}. {_NOT_OFFERED}", []))
    return found


def _place(row: Row, promise: Promise) -> Place | None:
    """Return where a `may_lose` would replace this promise with one that bounds the loss."""
    store = harm_of(row).get("may_lose")
    is_watch = row["experiment"] == "watched-maintenance"
    if not store or not (is_watch or promise.source == "the platform file") or row["experiment"].endswith("storm"):
        return None
    if store.startswith(OWN_PATH):
        return "paths", store.removeprefix(OWN_PATH)
    if not class_of(store).entry.takes_may_lose:
        return None
    if is_watch:  # the experiment's entry would apply to every store
        return store, ""
    return ("experiments", row["experiment"]) if promise.arguments["stores"] == "under-fault" else None


def _yaml(seconds: Mapping[Place, int]) -> list[str]:
    content: dict[str, dict[str, object]] = {}
    for (section, name), allowed in seconds.items():
        setting = {"may_lose": f"{allowed}s"}
        content.setdefault(section, {}).update({name: setting} if name else setting)
    return yaml.safe_dump(content, default_flow_style=None, allow_unicode=True).splitlines()
