"""How slow the machine was in a round, and how much later a recovery may be because of that (rule 11)."""

from __future__ import annotations

from dataclasses import dataclass, replace
from itertools import pairwise
from math import inf
from statistics import median

from chaosblink.history import MACHINE, Event, Operation
from chaosblink.judgement.checkers.coverage import others_share
from chaosblink.judgement.checkers.rounds import Round

REFERENCE_US = 900.0
"""What the fixed piece of work (`chaosblink/observer/machine.py`) takes on the quiet machine of docs/results.md."""

MOST = 0.75
"""Cap on the CPU share of other programs: the kernel still gives the platform its share, and excuses need a limit."""


@dataclass(frozen=True, slots=True)
class Machine:
    """A round's signals; None where one was not recorded.

    `waited` is the share of the time, from the fault until full redundancy, in which a task waited for a CPU. `pace` is
    the median time of the fixed piece of work before the fault, divided by its time on the reference machine.
    `others` is the share of the machine's CPU that other programs used in the worst 5 s after the fault.
    """

    waited: float | None
    pace: float | None
    others: float = 0.0

    @property
    def stretch(self) -> float:
        """The factor by which the machine extends promised times: 1 if no task ever waits."""
        return (1 + (self.waited or 0.0)) * max(1.0, self.pace or 1.0) / (1 - min(self.others, MOST))

    def __str__(self) -> str:
        waited = "the kernel does not tell how long tasks waited for a CPU"
        if self.waited is not None:
            waited = f"tasks waited for a CPU {self.waited:.0%} of the time"
        pace = f", work took {self.pace:.1f} times as long as on the reference machine" if self.pace else ""
        return f"{waited}{pace}, other programs used {self.others:.0%} of the machine"


def measured(recorded: Round) -> Machine | None:
    """Return what was recorded of the machine; None in a cluster and in rounds of earlier releases."""
    samples = [event for event in recorded.events if event.kind == MACHINE]
    if not samples or recorded.t0 is None:
        return None
    calm = [event.data["work_us"] for event in samples if event.at <= recorded.hit_at]
    pace = round(median(calm) / REFERENCE_US, 2) if calm else None
    return Machine(_waited(recorded, samples), pace, others_share(recorded))


def without_slow(recorded: Round, stretch: float) -> Round:
    """Return the round as if operations that missed their deadline because of the machine had succeeded.

    A slow machine slows down all operations of a path: one that succeeded at the same time must have taken at least the
    deadline divided by `stretch`. If the others were fast, a server did not answer this one.
    """
    paths = recorded.settings.get("paths", {})

    def judged(op: Operation) -> Operation:
        if op.outcome == "ok" or "deadline" not in op.reason:
            return op
        least = paths.get(op.path, {}).get("deadline_ms", inf) * 1e6 / stretch
        beside = (each for each in recorded.on(op.path) if each.start < op.end and each.end > op.start)
        slow = any(each.outcome == "ok" and each.end - each.start >= least for each in beside)
        return replace(op, outcome="ok") if slow else op

    return replace(recorded, operations=[judged(op) for op in recorded.operations])


def _waited(recorded: Round, samples: list[Event]) -> float | None:
    """Return the share of waiting, from the first sample after the fault to the first one after the recovery."""
    whole_at = recorded.hit_at + (recorded.settings.get("redundant_ms") or float("inf")) * 1e6
    known = [event for event in samples if event.at > recorded.hit_at and event.data["waited_us"] is not None]
    steps = [(before, after) for before, after in pairwise(known) if before.at < whole_at]
    if not steps:
        return None
    first, last = steps[0][0], steps[-1][1]
    return min(1.0, (last.data["waited_us"] - first.data["waited_us"]) * 1e3 / (last.at - first.at))
