"""Predicts from the results of the conformance rules what happens if a store's leader dies.

Each rule is about one `Step` of a failover. A rule `blocks` if its finding stops that step, and is vital if no server
takes writes again without that step (docs/guides/conformance.md).
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from chaosblink.recording.rule_results import FAIL, LOSS, NOT_CHECKED, OFF, PASS, UNKNOWN, RuleResult, Step, Successor

WORKS, FAILS = "works", "fails"


@dataclass(frozen=True, slots=True)
class Forecast:
    """The answer for one store. Its `outcome` is WORKS only if a named server takes over and commits."""

    store: str
    outcome: str
    """WORKS, FAILS or UNKNOWN."""
    answer: str
    successors: tuple[Successor, ...] = ()
    is_waived: bool = False
    """Whether the outcome is unknown only because the user has turned rules off."""


def forecasts(results: Sequence[RuleResult]) -> list[Forecast]:
    """Return a forecast for each store that has a leader."""
    stores = dict.fromkeys(each.store for each in results if each.store)
    return [_forecast(store, [each for each in results if each.store == store]) for store in stores]


def _forecast(store: str, results: list[RuleResult]) -> Forecast:
    leaders = dict.fromkeys(name for each in results for name in each.leaders)
    dies = f"If {' or '.join(leaders) or 'the leader of ' + store} dies"
    unknown = f"{dies}, it is not known whether a server takes over."
    blocking = sorted((each for each in results if each.blocks), key=lambda each: each.step or 0)
    # 1. A step before the successor's first commit fails.
    if blocking and (blocking[0].step or 0) < Step.COMMIT:
        return Forecast(store, FAILS, f"{dies}, no server is sure to take over.")
    vital = [each for each in results if each.is_vital]
    off = [each.rule for each in vital if each.status == OFF]
    unanswered = [each for each in vital if each.status in (UNKNOWN, NOT_CHECKED) or each.has_gaps]
    successors = tuple(one for each in results for one in each.successors)
    if any(each.question == LOSS and each.status != PASS for each in results):
        successors = tuple(replace(one, lossless=False) for one in successors)
    # 2. The rules name no successor for certain. A stuck successor is one that cannot commit.
    is_stuck = any(each.is_vital for each in blocking)
    if is_stuck and (unanswered or not successors):
        return Forecast(store, FAILS, f"{dies}, a server may take over, but {blocking[0].effect}.")
    if unanswered or not successors:
        is_waived = not unanswered and bool(off)
        return Forecast(store, UNKNOWN, unknown, (), is_waived)
    if doubts := _assumed([each for each in results if each.status == FAIL and not each.step]):
        why = f"That depends on whether {' and '.join(doubts)}."
        return Forecast(store, FAILS if is_stuck else UNKNOWN, f"{unknown} {why}")
    # 3. The successors are known.
    answer = " ".join(_sentence(one, blocking[0].effect if blocking else "") for one in successors)
    if assumed := _assumed([each for each in results if not each.blocks]):
        answer += f" This assumes that {', and that '.join(assumed)}."
    answer += f" Turned off: {', '.join(off)}." if off else ""
    return Forecast(store, FAILS if is_stuck else WORKS, answer, successors)


def _assumed(results: list[RuleResult]) -> list[str]:
    """Return the conditions that these rules could not check."""
    return list(dict.fromkeys(what for each in results for what in each.assumed))


def _sentence(successor: Successor, obstacle: str) -> str:
    loss = " and loses nothing" if successor.lossless else " and may lose writes"
    ending = f", but {obstacle}" if obstacle else loss
    return f"If {successor.leader} dies, {' or '.join(successor.names)} takes over{ending}."
