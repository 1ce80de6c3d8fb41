"""Works out what a fault did to each of the user's own applications, over all rounds of its experiment.

Each application is probed through a path that begins with USER_PATH_PREFIX, and gets a row of its own in the report.

An experiment injects one fault in several rounds, and a `MeasuredRound` has the figures of one. A `Verdict` is the
result of one promise (a checker function with a bound) over all rounds.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from chaosblink.history import USER_PATH_PREFIX, store_of
from chaosblink.judgement.impact.measured import MeasuredRound
from chaosblink.judgement.impact.service import (
    Aftermath,
    OutageTime,
    aftermath_for,
    time_without_service,
    worst_verdict,
)
from chaosblink.judgement.impact.store_figures import StoreTotals, sum_stores
from chaosblink.recording.verdicts import NOT_RUN, Verdict, worst_judgement


@dataclass(frozen=True, slots=True)
class ApplicationImpact:
    """One of the user's paths, or the locustfile, with its worst verdicts about service and about loss."""

    path: str
    service: Verdict | None
    time: OutageTime
    after: Aftermath
    loss: Verdict | None
    writes: StoreTotals

    @property
    def service_verdict(self) -> str:
        """The verdict on its outage and on what followed."""
        return worst_judgement(self.service.verdict if self.service else NOT_RUN, self.after.verdict)


def application_impacts(verdicts: Sequence[Verdict], rounds: Sequence[MeasuredRound]) -> list[ApplicationImpact]:
    """Return the impact on each of the user's paths."""
    with_paths = [
        measured_round.recorded
        for measured_round in rounds
        if isinstance(measured_round.recorded.settings.get("paths"), dict)
    ]
    paths = dict.fromkeys(path for recorded in with_paths for path in recorded.paths())
    return [_application_impact(path, verdicts, rounds) for path in paths if path.startswith(USER_PATH_PREFIX)]


def _application_impact(path: str, verdicts: Sequence[Verdict], rounds: Sequence[MeasuredRound]) -> ApplicationImpact:
    store = store_of(path)
    service = worst_verdict(each for each in verdicts if path in each.terms.paths)
    counted = [
        measured_round
        for measured_round in rounds
        if not service or service.counts_round(measured_round.recorded.number)
    ]
    measured = (
        (measured_round.recorded, each)
        for measured_round in counted
        for each in measured_round.paths
        if each.path == path
    )
    outages = [(recorded, each.outage) for recorded, each in measured if each.outage]
    return ApplicationImpact(
        path,
        service=service,
        time=time_without_service(service, outages),
        after=aftermath_for(verdicts, rounds, lambda other: other == path),
        loss=worst_verdict(each for each in verdicts if each.terms.stores == store),
        writes=sum_stores([each for measured_round in rounds for each in measured_round.stores if each.store == store]),
    )
