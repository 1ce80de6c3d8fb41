"""Finds the clients whose outage was not all that went wrong."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from chaosblink.judgement.impact.measured import Measured
from chaosblink.judgement.impact.rulings import FAIL, NORMAL, NOT_RUN, Judged, verdict_by
from chaosblink.judgement.impact.served import SLOW


class Aftermath(NamedTuple):
    """How some clients were served `worse` than before the fault, and which of them returned only after our undo."""

    verdict: str
    worse: list[str]
    needed_undo: set[str]


def aftermath(judged: Sequence[Judged], rounds: Sequence[Measured], chosen: Callable[[str], bool]) -> Aftermath:
    """Return that of the `chosen` paths.

    Failures near a round's end count only if they broke the promise of normal service. Runs without that promise ended
    soon after the outage, so that such failures are part of it.
    """
    normal = verdict_by(NORMAL, judged)
    found = {how for one in rounds for path, how in one.served.worse.items() if chosen(path)}
    worse = sorted(found if normal == FAIL else found & {SLOW})
    needed_undo = {path for one in rounds for path in one.served.aided if chosen(path)}
    return Aftermath(FAIL if needed_undo else normal if worse else NOT_RUN, worse, needed_undo)
