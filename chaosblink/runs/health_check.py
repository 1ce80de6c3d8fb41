"""Holds back a round until every server of a platform file is in service, and reports what the round is waiting for."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from chaosblink import components
from chaosblink.history import NOTHING_DONE, Tail, read_events, read_final_reads
from chaosblink.injection import after_start
from chaosblink.instances import PlatformError
from chaosblink.judgement.checkers.durability import NOT_BACK
from chaosblink.judgement.unbegun import NOT_BEGUN
from chaosblink.platforms import Target
from chaosblink.platforms.file.platform_file import seconds
from chaosblink.platforms.file_target import FileTarget
from chaosblink.recording.round_facts import RoundFacts
from chaosblink.runs.watch import FailedBaseline
from chaosblink.system.child_process import ChildProcess, what_went_wrong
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
    for kind in () if weakened else target.parts:
        _until_healthy(target, kind, progress)
    telling = repeated(_Waits(target, folder, progress).tell, 1.0, OSError, ValueError, PlatformError)
    with telling, after_start.attending_pods(target, folder / "timeline.jsonl"):
        yield


def check_toolkit(toolkit: ChildProcess) -> None:
    """Raise PlatformError with the experiment's own reason if it has ended before its fault."""
    if toolkit.ended:
        reason = what_went_wrong(toolkit.log.read_text(errors="replace")).rpartition(NOTHING_DONE)[2]
        raise PlatformError(f"no fault was injected: {reason or 'the experiment has ended'}; see {toolkit.log}")


def not_begun(target: Target, folder: Path) -> RoundFacts:
    """Return the entry for round.json that marks a round which ended before its fault, and so proves nothing."""
    timeline = folder / "timeline.jsonl"
    touched = timeline.exists() and any(event.kind == "fault" for event in read_events(timeline))
    return {NOT_BEGUN: True} if isinstance(target, FileTarget) and not touched else {}


def not_back(target: Target, folder: Path) -> RoundFacts:
    """Return the key for round.json that names the victims which were not in service at the final reads."""
    if not isinstance(target, FileTarget):
        return {}
    faults = [event.data for event in read_events(folder / "timeline.jsonl") if event.kind == "fault"]
    victims = {name for fault in faults if fault.get("event") == "bitten" for name in fault["victims"]}
    kinds = {each.name: components.KNOWN[each.component] for each in target.instances() if each.name in victims}
    reads = [read for read in read_final_reads(folder / "final_reads.jsonl") if read.instance in kinds]
    away = {read.instance for read in reads if not read.complete and read.role not in kinds[read.instance].working}
    return {NOT_BACK: sorted(away)} if away else {}


def _until_healthy(target: FileTarget, kind: str, progress: Progress) -> None:
    servers, within = components.of(target, kind), seconds(target.parts[kind].redundant_within)
    why, announced = "", False

    def whole() -> bool:
        nonlocal why, announced
        ok, why = servers.redundant()
        if not ok and not announced:
            progress(f"waiting up to {within} s for {servers.title}: {_advised(target, kind, why)}")
            announced = True
        return ok

    with suppress(Timeout):
        until(whole, within, f"{kind} is whole", every=1.0)
        return
    raise FailedBaseline(f"no fault was injected, because {servers.title} is not whole: {_advised(target, kind, why)}")


def _advised(target: FileTarget, kind: str, why: str) -> str:
    """Return why a component is not in service, with advice and the last output of its dead servers."""
    more = [components.KNOWN[kind].advice().help_for(why), *after_start.last_words_of_the_dead(target, kind)]
    return "; ".join(filter(None, (why or "it does not answer", *more)))


class _Waits:
    """Follows a round's timeline, and reports a probe that is taking long."""

    def __init__(self, target: FileTarget, folder: Path, progress: Progress) -> None:
        self._target, self._timeline, self._progress = target, Tail(folder / "timeline.jsonl"), progress
        self._probe, self._due = "", 0.0
        self._answer: dict[str, Any] = {}

    def tell(self) -> None:
        """Print a line if one is due."""
        for event in self._timeline.new_lines():
            if event["kind"] == "mark" and "probe" in event["data"]:  # it is empty when the probe ends
                self._probe, self._due, self._answer = event["data"]["probe"], time.monotonic() + QUIET_S, {}
            elif event["kind"] == "redundant":
                self._answer = {} if event["data"]["redundant"] else event["data"]
        if self._probe and time.monotonic() >= self._due:
            self._due, answer = time.monotonic() + AGAIN_S, self._answer
            why = f": {_advised(self._target, answer['component'], answer['why'])}" if answer else ""
            self._progress(f"waiting until {self._probe}{why}")
