"""Makes a promise unknown if a maintenance has taken its evidence out of our sight. What we did see still counts.

The user's maintenance may move a store to servers that we do not know, or lock our clients out of it. round.json lists
those stores under `unseen`.
"""

from __future__ import annotations

from dataclasses import replace

from chaosblink.history import store_of
from chaosblink.judgement.checkers import checker
from chaosblink.judgement.checkers.facts import Fact, What
from chaosblink.judgement.checkers.finding import Finding, Kind, unknown
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.promises import Promise

_NEED_SERVERS = ("redundancy", "rules_still_hold")
_NEED_CLIENTS = ("normal_service", "recording", "total_outage")
"""The checkers about the whole platform: those that need every server, and those that need every client."""


def reconsidered(recorded: Round, promise: Promise, found: Finding) -> Finding | None:
    """Return the finding that replaces this one; None if it stands."""
    if not (unseen := recorded.settings.get("unseen")) or promise.checker == "not_run":
        return None
    judge, broken = checker(promise.checker), found.verdict == "fail"
    locked_out = {name: each["why"] for name, each in unseen.items() if "errors" in each}
    if promise.checker in _NEED_SERVERS:
        waited_for_us = judge.TIMING and found.measured is not None
        return None if broken and not waited_for_us else unknown("; ".join(each["why"] for each in unseen.values()))
    if promise.checker in _NEED_CLIENTS and locked_out:
        if broken and (judge.TIMING or _judged_without(recorded, [*locked_out], promise).verdict == "fail"):
            return None
        return unknown("; ".join(locked_out.values()))
    if broken or promise.component not in unseen:
        return None
    why = unseen[promise.component]["why"]
    if judge.kind is Kind.LOSS and promise.component not in locked_out:
        found = judge.check(recorded, promise.bound, **{**promise.arguments, "copies": {}})
        return found.plus(Fact(What.WEAKER_EVIDENCE, detail=f", because {why}") if found.verdict == "pass" else why)
    return unknown(why) if promise.component in locked_out or judge.needs_servers else None


def _judged_without(recorded: Round, components: list[str], promise: Promise) -> Finding:
    """Judge a promise without the clients of these components."""

    def stays(path: str) -> bool:
        return store_of(path).partition("-")[0] not in components

    if not (paths := {path: facts for path, facts in recorded.settings.get("paths", {}).items() if stays(path)}):
        return unknown("no other client is left")
    probes, stock = ([op for op in each if stays(op.path)] for each in (recorded.operations, recorded.applications))
    rest = replace(recorded, settings=recorded.settings | {"paths": paths}, operations=probes, applications=stock)
    return checker(promise.checker).check(rest, promise.bound, **promise.arguments)
