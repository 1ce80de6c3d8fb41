"""Works out what a fault did to each of the user's own applications, over all rounds of its experiment.

Each application gets a row of its own in the report. Our client that probes it is known by its *path*, such as
`http-checkout/write`. Its writes are counted under the path's first part, which is called its *store*.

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
    """One application's row. The user's locustfile counts as one application."""

    path: str
    service: Verdict | None
    """The worst verdict among the promises about this path; None without such a promise."""
    time: OutageTime
    """Its time without service in the worst round."""
    after: Aftermath
    """What else went wrong: it stayed slow, kept failing, or returned only after we undid the fault."""
    loss: Verdict | None
    """The worst verdict among the promises about its data; None without such a promise."""
    writes: StoreTotals
    """The counts of its writes, summed over all rounds."""

    @property
    def service_verdict(self) -> str:
        """The verdict on its outage and on what followed."""
        return worst_judgement(self.service.verdict if self.service else NOT_RUN, self.after.verdict)


def application_impacts(verdicts: Sequence[Verdict], rounds: Sequence[MeasuredRound]) -> list[ApplicationImpact]:
    """Return the impact on each of the user's paths."""
    all_paths: list[str] = []
    for measured in rounds:
        has_recorded_its_paths = isinstance(measured.recorded.settings.get("paths"), dict)
        if has_recorded_its_paths:
            all_paths += measured.recorded.paths()
    application_paths = [path for path in dict.fromkeys(all_paths) if path.startswith(USER_PATH_PREFIX)]
    return [_application_impact(path, verdicts, rounds) for path in application_paths]


def _application_impact(path: str, verdicts: Sequence[Verdict], rounds: Sequence[MeasuredRound]) -> ApplicationImpact:
    # A verdict's `terms` say which paths, or which store, its promise is about.
    store = store_of(path)
    service = worst_verdict(each for each in verdicts if path in each.terms.paths)
    loss = worst_verdict(each for each in verdicts if each.terms.stores == store)

    outages = []
    for measured in rounds:
        # The verdict leaves out some rounds, such as one that was repeated because our machine was slow. So do we.
        if service and not service.counts_round(measured.recorded.number):
            continue
        outages += [(measured.recorded, each.outage) for each in measured.paths if each.path == path and each.outage]

    write_counts = [each for measured in rounds for each in measured.stores if each.store == store]
    return ApplicationImpact(
        path,
        service=service,
        time=time_without_service(service, outages),
        after=aftermath_for(verdicts, rounds, is_chosen=lambda other: other == path),
        loss=loss,
        writes=sum_stores(write_counts),
    )
