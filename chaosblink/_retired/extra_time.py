"""Waits longer for redundancy after a slow stretch, which does not count towards its bound."""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from chaosblink.components.server import Redundancy
from chaosblink.history import Event, read_events, write_lines
from chaosblink.runs.hold import longest_bound_s
from chaosblink.waiting import Timeout, until

ASK_EVERY_S = 2.0
"""A check of redundancy logs in to every server, which slows their recovery."""


def bound_s(run: Path, experiment: str, target: str) -> float:
    """Return the longest time that any promise allows until redundancy in an experiment; 0 if none limits it."""
    return longest_bound_s(run, experiment, target, {"redundancy"})


def until_redundant(
    timeline: Path, component: str, ask: Callable[[], Redundancy], within: float, progress: Callable[[str], None]
) -> None:
    """Keep asking if the timeline's last answer is no, and record each new answer there.

    The checker extends a bound by at most its own length. With that much more time, it can tell late from never.
    """
    events = [event for event in read_events(timeline) if event.kind == "redundant"]
    answers = [event.data for event in events if event.data["component"] == component]
    if not within or not answers or answers[-1]["redundant"]:
        return
    progress(f"  the machine was slow: waiting up to {within:g} s more for redundancy")

    def redundant() -> bool:
        ok, why = ask()
        if (answer := {"component": component, "redundant": ok, "why": why}) != answers[-1]:
            answers.append(answer)
            write_lines(timeline, [Event(time.monotonic_ns(), "redundant", answer)])
        return ok

    with suppress(Timeout):
        until(redundant, within, f"{component} is redundant", every=ASK_EVERY_S)
