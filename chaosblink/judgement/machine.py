"""How slow the machine was in a round, and how much later a recovery may be because of that (rule 11)."""

from __future__ import annotations

from dataclasses import dataclass, replace
from math import inf
from statistics import median

from chaosblink.history import MACHINE, Operation
from chaosblink.judgement.checkers.coverage import disturbance, others_share
from chaosblink.judgement.checkers.rounds import Round

REFERENCE_US = 900.0
"""What the fixed piece of work (`chaosblink/observer/machine.py`) takes on the quiet machine of docs/results.md."""

MOST = 3.0
"""A time beyond this multiple of its bound breaks the promise on any machine."""
OTHERS_SHARE = 0.25
"""A round is repeated if other programs used more than this share of the machine's CPU."""


@dataclass(frozen=True, slots=True)
class Machine:
    """What a round recorded of its machine.

    `pace` is the median time of the fixed piece of work before the fault, divided by its time on the reference machine;
    None if it was not recorded. `others` is the share of the CPU that other programs used in the 10 s after the fault.
    """

    pace: float | None
    others: float = 0.0

    @property
    def stretch(self) -> float:
        """The factor by which the machine extends promised times, 1 to MOST."""
        return min(MOST, max(1.0, self.pace or 1.0) / max(1 - self.others, 1 / MOST))

    def __str__(self) -> str:
        pace = f"work took {self.pace:.1f} times as long as on the reference machine, " if self.pace else ""
        return f"{pace}other programs used {self.others:.0%} of the machine"


def measured(recorded: Round) -> Machine | None:
    """Return what was recorded of the machine; None if nothing was."""
    if recorded.t0 is None:
        return None
    calm = [event.data["work_us"] for event in recorded.events if event.kind == MACHINE and event.at <= recorded.t0]
    found = Machine(round(median(calm) / REFERENCE_US, 2) if calm else None, others_share(recorded))
    return found if calm or found.others else None


def allowance(recorded: Round) -> tuple[float, str]:
    """Return up to which multiple of its bound a late time is not timed instead of broken, and why."""
    if late_clients := disturbance(recorded):
        return MOST, late_clients
    machine = measured(recorded)
    return (machine.stretch, str(machine)) if machine else (1.0, "")


def wants_repeat(recorded: Round) -> bool:
    """Return whether the clients were late or other programs kept the machine busy, whatever the round found."""
    return bool(disturbance(recorded)) or others_share(recorded) > OTHERS_SHARE


def without_slow(recorded: Round, stretch: float) -> Round:
    """Return the round as if operations that missed their deadline because of the machine had succeeded.

    A slow machine slows down all operations of a path: one that succeeded at the same time must have taken at least the
    deadline divided by `stretch`, or the clients stood still for that long. Otherwise a server did not answer this one.
    """
    paths = recorded.settings.get("paths", {})
    stalls = [(event.at - event.data.get("late", 0), event.at) for event in recorded.events if event.kind == "tick"]

    def judged(op: Operation) -> Operation:
        if op.outcome == "ok" or "deadline" not in op.reason:
            return op
        least = paths.get(op.path, {}).get("deadline_ms", inf) * 1e6 / stretch
        took = [*stalls, *((each.start, each.end) for each in recorded.on(op.path) if each.outcome == "ok")]
        slow = any(start < op.end and end > op.start and end - start >= least for start, end in took)
        return replace(op, outcome="ok") if slow else op

    return replace(recorded, operations=[judged(op) for op in recorded.operations])
