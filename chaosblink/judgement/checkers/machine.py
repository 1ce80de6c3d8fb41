"""Describes the speed and load of our own machine during a round (one injected fault).

To measure the speed, the run times a small fixed piece of work again and again. The report shows the result.
"""

from __future__ import annotations

from dataclasses import dataclass
from statistics import median

from chaosblink.history import MACHINE_EVENT
from chaosblink.judgement.checkers.other_programs import can_see_other_programs, others_cpu_share, peak_others_cpu_share
from chaosblink.judgement.checkers.rounds import Round

REFERENCE_US = 900.0
"""The microseconds that the fixed work in `chaosblink/observer/machine.py` takes on the machine of docs/results.md."""

NOTABLE_PEAK_SHARE = 0.1
"""The verdict mentions the peak CPU share of other programs if it is this much above their share after the fault."""


@dataclass(frozen=True, slots=True)
class MachineState:
    """The speed and load of the machine during a round.

    `pace` is the median time of the fixed work before the fault, divided by its time on the reference machine; None if
    it was not recorded. `others` is the CPU share of other programs in the 10 s after the fault, and `highest` is their
    share in the round's worst 10 s. If `sees_others` is false, as in a pod, both count only what a hypervisor withheld.
    """

    pace: float | None
    others: float = 0.0
    sees_others: bool = True
    highest: float = 0.0

    def __str__(self) -> str:
        pace = f"work took {self.pace:.1f} times as long as on the reference machine, " if self.pace else ""
        peak = (
            f" and up to {self.highest:.0%} at other times" if self.highest >= self.others + NOTABLE_PEAK_SHARE else ""
        )
        if self.sees_others:
            return f"{pace}other programs used {self.others:.0%} of the machine{peak}"
        withheld = f"a hypervisor withheld {self.others:.0%} of the suite's node{peak}"
        return f"{pace}{withheld} (a pod cannot see other programs)"


def machine_state(recorded: Round) -> MachineState | None:
    """Return what was recorded of the machine; None if nothing was."""
    if recorded.t0 is None:
        return None
    before_fault = [event for event in recorded.events_of(MACHINE_EVENT) if event.at <= recorded.t0]
    work_us = [event.data["work_us"] for event in before_fault]
    machine = MachineState(
        pace=round(median(work_us) / REFERENCE_US, 2) if work_us else None,
        others=others_cpu_share(recorded),
        sees_others=can_see_other_programs(recorded),
        highest=peak_others_cpu_share(recorded),
    )
    return machine if work_us or machine.others else None
