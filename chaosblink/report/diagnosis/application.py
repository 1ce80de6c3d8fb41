"""Explains a round in which the store took writes again, while the user's application did not follow it."""

from __future__ import annotations

from collections.abc import Sequence

from chaosblink.history import OWN_PATH, store_of
from chaosblink.judgement.checkers.facts import seconds
from chaosblink.judgement.checkers.outage import Outage
from chaosblink.judgement.impact.downtime import downtimes, of_servers
from chaosblink.recording.verdicts import FAIL, Verdict
from chaosblink.report.rounds.figures import RoundFigures
from chaosblink.report.rounds.recovery import BRIEF_MS
from chaosblink.report.wording import class_of

ADDRESS = (
    "Check that the application connects through the address that follows a failover, and not to one server. "
    "It must also reconnect after an error."
)


def left_behind(broken: Verdict, verdicts: Sequence[Verdict], one: RoundFigures) -> Outage | None:
    """Return the outage of the broken promise's path, if that clearly outlasted the store's own."""
    store = downtimes(of_servers(verdicts), [one])[0]
    is_late = store.verdict == FAIL and not store.in_time
    if not (longest := store.worst) or not longest.complete or is_late or longest.outage.path.startswith(OWN_PATH):
        return None
    own = [path for path in broken.terms.paths if path.startswith(OWN_PATH)]
    outages = (path.outage for path in one.paths if path.path in own and path.outage)
    return next((each for each in outages if each.ms >= longest.ms + BRIEF_MS), None)


def both_times(outage: Outage, verdicts: Sequence[Verdict], one: RoundFigures) -> str:
    """Say when the store was back, and for how long the application was not."""
    longest = downtimes(of_servers(verdicts), [one])[0].worst
    assert longest is not None
    store = class_of(store_of(longest.outage.path).partition("-")[0]).title
    back = f"took writes again after {seconds(longest.ms)}" if longest.ms else "kept taking writes"
    down = "was down for" if outage.ended else "was still down after"
    name = store_of(outage.path).removeprefix(OWN_PATH)
    return f"{store} {back}, but your application ({name}) {down} {seconds(outage.ms)}."
