"""The rules for a time that missed its bound (docs/measuring.md). The first rule that applies decides.

A time is "not timed" if it missed its bound, but our own machine was too slow to blame the platform. A slow machine
gets an *allowance*: the bound grows by as long as the machine was slow, up to twice its size. `not_timed`
gathers the facts from a recorded round, and words the result.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum, auto

from chaosblink.recording.verdicts import Judgement


@dataclass(frozen=True, slots=True)
class Timing:
    """What the rules need to know about one finding."""

    verdict: Judgement
    """The verdict by the promise's own bound."""
    with_allowance: Judgement | None = None
    """The verdict with a slow machine's allowance; None if it was never slow or full, or speed is irrelevant."""
    no_idle_cpu: bool = False
    """The machine was slow and had no idle CPU for most of that time."""
    full_before: bool = False
    """The cores that we share with the platform were full before the fault, however fast they are."""
    only_late: bool = False
    """Unlimited time would have kept the promise."""
    stayed_down: bool = False
    """Service never returned, although the machine was as quick as before the fault. A retry storm looks like that."""


class LateRule(Enum):
    """Why a slow machine does or does not change a verdict."""

    WITHIN_BOUND = auto()
    MACHINE_PLAYED_NO_PART = auto()
    WITHIN_ALLOWANCE = auto()
    EVIDENCE_MISSING = auto()
    STAYED_DOWN = auto()
    ALLOWANCE_UNPROVEN = auto()
    MACHINE_TOO_SMALL = auto()
    CORES_WERE_FULL = auto()
    BEYOND_ALLOWANCE = auto()


def decide(time: Timing) -> tuple[LateRule, Judgement]:
    """Return the rule that applies, and the verdict that follows from it."""
    rules: list[tuple[LateRule, bool, Judgement]] = [
        (LateRule.WITHIN_BOUND, time.verdict == "pass", "pass"),
        (LateRule.MACHINE_PLAYED_NO_PART, time.with_allowance is None, time.verdict),
        (LateRule.WITHIN_ALLOWANCE, time.with_allowance in ("pass", "not timed"), "not timed"),
        (LateRule.EVIDENCE_MISSING, time.verdict == "unknown", "unknown"),
        (LateRule.STAYED_DOWN, time.stayed_down, "fail"),
        (LateRule.ALLOWANCE_UNPROVEN, time.with_allowance == "unknown", "unknown"),
        (LateRule.MACHINE_TOO_SMALL, time.no_idle_cpu and time.only_late, "not timed"),
        (LateRule.CORES_WERE_FULL, time.full_before and time.only_late, "not timed"),
        (LateRule.BEYOND_ALLOWANCE, True, "fail"),
    ]
    return next((rule, verdict) for rule, applies, verdict in rules if applies)
