"""Lists the outages behind a fault's row on the first page: one for each service and round, with its limit.

The services are writes, logins and the user's own applications. The first page shows each one's worst round.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from chaosblink.history import OWN_PATH, store_of
from chaosblink.judgement.checkers.facts import seconds
from chaosblink.judgement.checkers.outage import Outage
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.impact.downtime import AFTER_HEAL, EACH
from chaosblink.judgement.impact.fault import Impact
from chaosblink.judgement.impact.service import LOGINS_AFTER_WAVE, OutageTime
from chaosblink.report.rounds.figures import RoundFigures

AFTER = {EACH: " at a time", AFTER_HEAL: " after the fault's end", LOGINS_AFTER_WAVE: " after a wave"}
"""By checker, the words after a limit that applies to only a part of the outage."""

Spans = Sequence[tuple[float, float]]
"""Start and end of each interruption, in ms after the fault."""


@dataclass(frozen=True, slots=True)
class ServiceOutage:
    """One service in one round that counts. `promised` has the checker and the bound of its promise."""

    service: str
    round: RoundFigures
    outage: Outage
    promised: OutageTime

    @property
    def limit_at_ms(self) -> float | None:
        """When its limit runs out, in ms after the fault."""
        return limit_at_ms(self.promised.checker, self.promised.bound, self.outage.spans, self.round.recorded)

    @property
    def is_late(self) -> bool:
        """Whether it was still down when its limit ran out."""
        limit = self.limit_at_ms
        return limit is not None and any(round(end - limit, 1) > 0 for _, end in self._limited_spans)

    @property
    def _limited_spans(self) -> Spans:
        spans = self.outage.spans
        return [_longest(spans)] if spans and self.promised.checker == EACH else spans

    @property
    def stages_ms(self) -> list[float]:
        """When a staged experiment ended its fault, or added another."""
        return [hit.ms for hit in self.round.hits if hit.ms is not None]

    @property
    def sentence(self) -> str:
        """The words beside its bar, such as `round 02, logins: 4.8 s (limit 12 s)`."""
        bound, after = self.promised.bound, AFTER.get(self.promised.checker, "")
        limit = f" (limit {seconds(bound)}{after})" if bound else ""
        return f"{self.round.name}, {self.service}: {figure(self.outage)}{', late' if self.is_late else ''}{limit}"


def service_outages(impact: Impact[RoundFigures], rounds: Sequence[RoundFigures]) -> list[ServiceOutage]:
    """Return the outages of an experiment with this impact, round by round."""
    services = {"writes": impact.writes.time, "logins": impact.logins.time}
    services |= {f"path {store_of(each.path).removeprefix(OWN_PATH)}": each.time for each in impact.applications}
    return [
        ServiceOutage(name, one, time.by_round[one.recorded.number], time)
        for one in rounds
        for name, time in services.items()
        if one.recorded.number in time.by_round
    ]


def figure(outage: Outage) -> str:
    """Return `4.2 s`, `over 60 s` or `none`."""
    if not outage.ms:
        return "none" if outage.operations else "not measured"
    return f"over {seconds(outage.ms)}" if outage.failed and not outage.ended else seconds(outage.ms)


def limit_at_ms(checker: str, bound: float | None, spans: Spans, recorded: Round) -> float | None:
    """Return when a promise's bound runs out, in ms after the fault; None if there is no such moment."""
    if not bound or checker == LOGINS_AFTER_WAVE:
        return None
    if checker == AFTER_HEAL:
        return None if recorded.reverted is None else (recorded.reverted - recorded.hit_at) / 1e6 + bound
    if checker == EACH:
        return bound + (_longest(spans)[0] if spans else 0)
    for start, end in spans[:-1]:  # the time between interruptions does not count
        if bound < end - start:
            return start + bound
        bound -= end - start
    return bound + (spans[-1][0] if spans else 0)


def _longest(spans: Spans) -> tuple[float, float]:
    return max(spans, key=lambda span: span[1] - span[0])
