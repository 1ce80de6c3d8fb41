"""Checks the health of the servers around a round, and tells the user what a round is waiting for.

This matters for a user's own servers, which a platform file describes: no fault may hit a store that is degraded.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from chaosblink import components
from chaosblink.history import Tail, read_events, read_final_reads
from chaosblink.injection import after_start
from chaosblink.instances import PlatformError
from chaosblink.platforms import Target
from chaosblink.platforms.file.platform_file import seconds
from chaosblink.platforms.file_target import FileTarget
from chaosblink.recording.files import FINAL_READS, TIMELINE
from chaosblink.recording.round_facts import RoundFacts
from chaosblink.runs.watch import FailedBaseline
from chaosblink.waiting import Timeout, repeated, until

Progress = Callable[[str], None]
QUIET_S, AGAIN_S = 15.0, 60.0
"""Seconds before the run first reports a wait, and between further reports."""


@contextmanager
def attended(target: Target, folder: Path, weakened: bool, progress: Progress) -> Iterator[None]:
    """Wait until every server is in service, or raise FailedBaseline. Then report the round's long waits."""
    if not isinstance(target, FileTarget):
        yield
        return
    for component in () if weakened else target.parts:
        _until_healthy(target, component, progress)
    reporting = repeated(_Waits(target, folder, progress).tell, 1.0, OSError, ValueError, PlatformError)
    with reporting, after_start.attending_pods(target, folder / TIMELINE):
        yield


def wait_for_redundancy(target: Target, stores: Iterable[str], within: float) -> None:
    """Wait for up to `within` seconds until these stores are redundant, on any kind of platform."""
    names = {store.partition("-")[0] for store in stores} & {*target.components()}
    servers = [components.of(target, name) for name in names]
    with suppress(Timeout):
        until(lambda: all(each.redundant()[0] for each in servers), within, "all is redundant", 1)


def not_begun(target: Target, folder: Path) -> RoundFacts:
    """Return the entry for round.json that marks a round which ended before its fault, and so proves nothing."""
    timeline = folder / TIMELINE
    has_fault = timeline.exists() and any(event.kind == "fault" for event in read_events(timeline))
    return {"not_begun": True} if isinstance(target, FileTarget) and not has_fault else {}


def not_back(target: Target, folder: Path) -> RoundFacts:
    """Return the key for round.json that names the victims which were not in service at the final reads."""
    if not isinstance(target, FileTarget):
        return {}
    faults = [event.data for event in read_events(folder / TIMELINE) if event.kind == "fault"]
    victims = {name for fault in faults if fault.get("event") == "bitten" for name in fault["victims"]}
    products = {each.name: components.KNOWN[each.component] for each in target.instances() if each.name in victims}
    reads = [read for read in read_final_reads(folder / FINAL_READS) if read.instance in products]
    away = {read.instance for read in reads if not read.complete and read.role not in products[read.instance].working}
    return {"not_back": sorted(away)} if away else {}


def _until_healthy(target: FileTarget, component: str, progress: Progress) -> None:
    servers, within = components.of(target, component), seconds(target.parts[component].redundant_within)
    why, announced = "", False

    def is_healthy() -> bool:
        nonlocal why, announced
        ok, why = servers.redundant()
        if not ok and not announced:
            progress(f"waiting up to {within} s for {servers.title}: {_with_advice(target, component, why)}")
            announced = True
        return ok

    with suppress(Timeout):
        until(is_healthy, within, f"{component} is whole", every=1.0)
        return
    raise FailedBaseline(
        f"no fault was injected, because {servers.title} is not whole: {_with_advice(target, component, why)}"
    )


def _with_advice(target: FileTarget, component: str, why: str) -> str:
    """Return why a component is not in service, with advice and the last output of its dead servers."""
    more = [components.KNOWN[component].advice().help_for(why), *after_start.last_words_of_the_dead(target, component)]
    return "; ".join(filter(None, (why or "it does not answer", *more)))


class _Waits:
    """Follows a round's timeline, and reports a probe that is taking long."""

    def __init__(self, target: FileTarget, folder: Path, progress: Progress) -> None:
        self._target, self._timeline, self._progress = target, Tail(folder / TIMELINE), progress
        self._probe = ""
        """What the experiment is waiting for; empty while it is not."""
        self._due = 0.0
        """When the next line is to be printed."""
        self._answer: dict[str, Any] = {}
        """The data of the last `redundant` event, if it was a no."""

    def tell(self) -> None:
        """Print a line if one is due."""
        for event in self._timeline.new_lines():
            if event["kind"] == "mark" and "probe" in event["data"]:  # it is empty when the probe ends
                self._probe, self._due, self._answer = event["data"]["probe"], time.monotonic() + QUIET_S, {}
            elif event["kind"] == "redundant":
                self._answer = {} if event["data"]["redundant"] else event["data"]
        if self._probe and time.monotonic() >= self._due:
            self._due, answer = time.monotonic() + AGAIN_S, self._answer
            why = f": {_with_advice(self._target, answer['component'], answer['why'])}" if answer else ""
            self._progress(f"waiting until {self._probe}{why}")
