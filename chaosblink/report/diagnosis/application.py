"""Explains a round in which the store took writes again, while the user's application did not follow it.

A round is one injection of a fault, and a path is one measuring client. Some paths write straight to the store (the
replicated database), and those that begin with USER_PATH_PREFIX call the user's applications. The diagnosis of a broken
promise compares the two, to tell a slow failover from an application that does not reconnect.
"""

from __future__ import annotations

from collections.abc import Sequence

from chaosblink.history import USER_PATH_PREFIX, store_of
from chaosblink.judgement.checkers.client_outage import Outage
from chaosblink.judgement.checkers.facts import format_duration
from chaosblink.judgement.impact.downtime import Downtime, downtimes_worst_first, without_application_verdicts
from chaosblink.recording.verdicts import FAIL, Verdict
from chaosblink.report.rounds.figures import RoundFigures
from chaosblink.report.rounds.recovery import BRIEF_STAGE_MS
from chaosblink.report.wording import application_name, component_class, component_of_store

RECONNECT_ADVICE = (
    "Check that the application connects through the address that follows a failover, and not to one server. "
    "It must also reconnect after an error."
)


def outage_outlasting_store(broken: Verdict, verdicts: Sequence[Verdict], figures: RoundFigures) -> Outage | None:
    """Return the outage of an application under the broken promise, if it clearly outlasted that of the store."""
    store_downtime = _store_downtime(verdicts, figures)
    store_outage = store_downtime.worst
    if not store_outage or not store_outage.complete:
        return None
    store_was_late = store_downtime.verdict == FAIL and not store_downtime.in_time
    is_an_application = store_outage.outage.path.startswith(USER_PATH_PREFIX)  # then there is no store to compare with
    if store_was_late or is_an_application:
        return None
    applications = [path for path in broken.terms.paths if path.startswith(USER_PATH_PREFIX)]
    outages = (path.outage for path in figures.paths if path.path in applications and path.outage)
    return next((outage for outage in outages if outage.ms >= store_outage.ms + BRIEF_STAGE_MS), None)


def compare_with_store(outage: Outage, verdicts: Sequence[Verdict], figures: RoundFigures) -> str:
    """Say when the store was back, and for how long the application with this `outage` was not."""
    store_outage = _store_downtime(verdicts, figures).worst
    assert store_outage is not None
    store = component_class(component_of_store(store_of(store_outage.outage.path))).title
    back = f"took writes again after {format_duration(store_outage.ms)}" if store_outage.ms else "kept taking writes"
    down = "was down for" if outage.ended else "was still down after"
    name = application_name(outage.path)
    return f"{store} {back}, but your application ({name}) {down} {format_duration(outage.ms)}."


def _store_downtime(verdicts: Sequence[Verdict], figures: RoundFigures) -> Downtime[RoundFigures]:
    """Return the round's time without writes, judged without the promises about the user's applications."""
    return downtimes_worst_first(without_application_verdicts(verdicts), [figures])[0]
