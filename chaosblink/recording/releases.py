"""Knows what earlier releases stored: whose rules apply to a round, and the facts that they kept only in sentences.

A stored run thus keeps its verdicts and its signature. The patterns match released wording, and must never change.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

from chaosblink.recording.traits import Traits

if TYPE_CHECKING:
    from chaosblink.recording.round_facts import RoundFacts

RULES = (0, 8)
"""The release whose rules a new round states as `rules`. Raise it when a new rule would change a stored verdict."""
SLOW_STRETCHES = (0, 2)
"""Late times are judged by when the machine was slow, and no longer by its speed before the fault."""
STRICTER_EVIDENCE = (0, 5)
"""A total loss, service that stays down, trouble before the fault, and a fault in another set affect the verdict."""
APPLICATION_DOWN = (0, 7)
"""An application that refuses every request from the fault on is down, and our credentials are not blamed."""
FULL_CORES = (0, 8)
"""A late time is not timed if the cores were full before the fault."""
OWN_ACTIONS = (0, 8)
"""An experiment has not run to its end if one of the user's own actions has failed."""

LOST = re.compile(r"(?<!of )\b[1-9]\d* (of \d+ acknowledged writes )?lost")
_FIRST_STORED_BY = {"locust_rate": (0, 5), "machine_watched": (0, 2)}
"""The keys of round.json that give away a release from before `rules`, the latest first."""


def applies(since: tuple[int, int], settings: Mapping[str, Any]) -> bool:
    """Return whether a rule that exists `since` a release applies to the round with this round.json."""
    match settings.get("rules"):
        case [int(major), int(minor)]:
            return (major, minor) >= since
    return next((release for key, release in _FIRST_STORED_BY.items() if key in settings), (0, 1)) >= since


def implied(settings: RoundFacts) -> RoundFacts:
    """Return what `described` stood for in a platform file's rounds. The first of them had no toolkit."""
    older: RoundFacts = {"one_set": True, "under_load": False, "toolkit": "under_load" in settings}
    return older if settings.get("described") else {}


def files_behind(verdicts: Sequence[Mapping[str, Any]], facts: Mapping[str, Any]) -> dict[str, int]:
    """Return the inventory of a run that has none: the files that its verdicts and its run.json show it to have had."""
    evidence = [str(name) for each in verdicts if isinstance(each.get("evidence"), list) for name in each["evidence"]]
    tests = sum(each.get("component") == "tests" for each in verdicts)
    suites = sum(each.get("experiment") == "conformance" and each.get("promise") != "conformance" for each in verdicts)
    has_rounds = any(name.endswith("/round.json") for name in evidence)
    release = tuple(map(int, re.findall(r"\d+", str(facts.get("chaosblink")))[:2]))
    counts = {
        "tests.jsonl": tests,
        "conformance.json": suites,
        "promises.json": int(has_rounds and "format" in facts),
        "circumstances.json": int(has_rounds and release >= (0, 3)),
    }
    return {name: int(name.endswith(".json")) for name in evidence} | {name: n for name, n in counts.items() if n}


def omitted(promise: Mapping[str, Any]) -> dict[str, Any]:
    """Return the keys that a stored promise lacks. Hosts had the cluster's bound, and a reason began with its key."""
    key = re.match(r"[\w.-]*(?:back|redundant)_within", promise["reason"])
    meant = {"on_hosts": promise.get("in_cluster"), "bound_key": key and key[0]}
    return {name: value for name, value in meant.items() if name not in promise}


def traits_by_name(fault: str) -> Traits:
    """Return the traits of a fault whose round has recorded none, as the name of one implied them."""
    removes: Any = "other" if re.search("kill|stop|pause|isolate|power-off", fault) else ""
    if re.search("delete|drain", fault):
        removes = "pod"
    elif fault in ("kill", "stop", "pause", "isolate", "power-off"):
        removes = "server"
    elif removes and fault.startswith("node"):
        removes = "node"
    return Traits(
        removes=removes,
        sudden=bool(re.search("kill|pause|isolate|power-off", fault)),
        planned=fault == "switchover",
        hangs="pause" in fault or "isolate" in fault,
        freezes=fault == "pause",
        silent=fault == "power-off",
    )


def facts_in(why: str) -> list[dict[str, Any]]:
    """Return the facts of a verdict that has only a reason."""
    if re.match(r"needs a \w+ platform|.* is not deployed$|.* tls.everywhere is off$|the standbys of HashiCorp", why):
        return [{"what": "does_not_apply", "text": why}]
    return [
        {"round": int(number), "what": "note", "text": text, "needed_undo": "returned only after we undid" in text}
        for number, text in re.findall(r"(?:^|; )round (\d+): (.*?)(?=; round \d+: |$)", why)
    ]


def with_flags(stored: Any) -> Any:
    """Return a summary.json in which each cell has the flags that it once had only as words."""
    if isinstance(stored, list):
        return [*map(with_flags, stored)]
    if not isinstance(stored, dict):
        return stored
    if {"measured", "promised", "verdict"} <= stored.keys():
        shown = stored.get("figure") or stored["measured"]
        return {"is_measured": shown != "not measured", "is_unlimited": stored.get("limit") == "no limit"} | stored
    return {key: with_flags(value) for key, value in stored.items()}


def says_lost(why: str) -> bool:
    """Return whether a reason without facts says that writes are missing, and not that there are too many."""
    return bool(LOST.search(why))


def says_weaker(why: str) -> bool:
    """Return whether a reason without facts asks to be shown although its promise was kept."""
    return "weaker evidence" in why


def cause_and_fix(advice: str) -> list[str]:
    """Divide a plug-in's advice, which is one text, after its first sentence."""
    return re.split(r"(?<=\.) ", advice, maxsplit=1)


def rate_in(load: str, capacity: float | None = None) -> float:
    """Return the lowest requests a second in the words for a load, or 0. A share counts only with its `capacity`."""
    said = re.findall(r"([0-9.]+) (requests|probes|%)", load)
    rates = (round(float(number) * (capacity or 0) / 100, 1) if unit == "%" else float(number) for number, unit in said)
    return min(filter(None, rates), default=0)
