"""Measures how much of our machine's CPU other programs or a hypervisor took during a round.

A round is one injected fault, which took effect at t0. Our observer samples the CPU into the round's events: `percent`
is the use since the previous sample, with 100 for one whole core, and `cores` is their number.
"""

from __future__ import annotations

from itertools import groupby, pairwise
from statistics import fmean

from chaosblink.history import OTHER_PROGRAMS, STOLEN_CPU_EVENT, Event
from chaosblink.judgement.checkers.late_clients import WATCH_AFTER_FAULT_NS
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.recording.computed_once import computed_once


def others_cpu_share(recorded: Round) -> float:
    """Return the share of the CPU that other programs or a hypervisor took in the 10 s after t0, 0 to 1."""
    t0 = recorded.t0 or 0
    taken_ns = 0.0
    for previous, sample in pairwise(_samples_of_others(recorded)):  # a sample covers the time since the previous one
        watched_ns = min(sample.at, t0 + WATCH_AFTER_FAULT_NS) - max(previous.at, t0)
        taken_ns += max(0, watched_ns) * sample.data["percent"] / 100 / sample.data["cores"]
    return min(1.0, taken_ns / WATCH_AFTER_FAULT_NS)


def peak_others_cpu_share(recorded: Round) -> float:
    """Return the CPU share of other programs in the round's worst 10 s. It is only reported, and excuses nothing."""
    periods = groupby(_samples_of_others(recorded), key=lambda event: event.at // WATCH_AFTER_FAULT_NS)
    shares = (fmean(event.data["percent"] / 100 / event.data["cores"] for event in period) for _, period in periods)
    return min(1.0, max(shares, default=0.0))


def can_see_other_programs(recorded: Round) -> bool:
    """Return whether other programs could be measured; a pod sees only the time that a hypervisor steals."""
    has_samples_of_pods = any("component" in event.data for event in recorded.events_of("cpu"))
    return not (recorded.events_of(STOLEN_CPU_EVENT) or has_samples_of_pods)


@computed_once
def _samples_of_others(recorded: Round) -> list[Event]:
    return [event for event in recorded.events if is_others_cpu_sample(event)]


def is_others_cpu_sample(event: Event) -> bool:
    """Return whether an event is a sample of the CPU that other programs or a hypervisor took."""
    return event.kind == STOLEN_CPU_EVENT or (event.kind == "cpu" and event.data.get("instance") == OTHER_PROGRAMS)
