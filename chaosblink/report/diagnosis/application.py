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
    """Return an application's outage that lasted at least 1 s (BRIEF_STAGE_MS) longer than the store's; else None.

    `broken` is the verdict on the promise that failed, `verdicts` are all of its experiment, and `figures` are the
    measurements of one round. The application is not blamed if the store itself came back late, or never.
    """
    store_downtime = _store_downtime(verdicts, figures)
    store_outage = store_downtime.worst  # that of the path which could not write for longest
    if not store_outage or not store_outage.complete:  # no path wrote, or writes were not back at the end
        return None
    # The promise may also have failed on logins alone. `in_time` looks only at the writes.
    store_was_late = store_downtime.verdict == FAIL and not store_downtime.in_time
    # Without a promise about the store's writes, that path may be an application's, and then we cannot compare.
    is_an_application = store_outage.outage.path.startswith(USER_PATH_PREFIX)
    if store_was_late or is_an_application:
        return None
    promised_paths = broken.terms.paths
    applications = [path for path in promised_paths if path.startswith(USER_PATH_PREFIX)]
    outages = (client.outage for client in figures.paths if client.path in applications and client.outage)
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
