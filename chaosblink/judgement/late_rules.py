"""The rules for a time that missed its bound (docs/measuring.md). `slow_machine` gathers their facts."""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum, auto

from chaosblink.recording.verdicts import Judgement


@dataclass(frozen=True, slots=True)
class Timing:
    verdict: Judgement
    """The verdict by the promise's own bound."""
    with_allowance: Judgement | None = None
    """The verdict with the allowance; None if the machine was never slow or full, or if its speed is irrelevant."""
    no_idle_cpu: bool = False
    """The machine was slow and had no idle CPU for most of that time."""
    full_before: bool = False
    """The cores that we share with the platform were fully used before the fault, even if they are not slow."""
    only_late: bool = False
    """Unlimited time would have kept the promise."""
    stayed_down: bool = False
    """Service never returned by itself, although the machine was as quick as before the fault, as in a retry storm."""


class LateRule(Enum):
    WITHIN_BOUND = auto()
    MACHINE_PLAYED_NO_PART = auto()  # there is no allowance, so the verdict stands
    WITHIN_ALLOWANCE = auto()  # the slow machine explains the delay
    EVIDENCE_MISSING = auto()  # the recording allowed no verdict in the first place
    STAYED_DOWN = auto()  # slowness cannot explain that service never returned by itself
    ALLOWANCE_UNPROVEN = auto()  # the recording does not show whether the time was within the allowance
    MACHINE_TOO_SMALL = auto()  # the allowance is exceeded, but the machine was slow and had no idle CPU
    CORES_WERE_FULL = auto()  # the allowance is exceeded, but the cores were fully used even before the fault
    BEYOND_ALLOWANCE = auto()  # nothing excuses the delay


def decide(time: Timing) -> tuple[LateRule, Judgement]:
    # Each row has a rule, whether it applies, and the verdict if it does.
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
