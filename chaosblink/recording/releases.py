"""Recovers the facts that earlier releases kept only in sentences. The patterns must never change."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any

LOST = re.compile(r"(?<!of )\b[1-9]\d* (of \d+ acknowledged writes )?lost")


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
