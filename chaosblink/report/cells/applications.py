"""Words the row of one of the user's own applications."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from chaosblink.history import OWN_PATH, store_of
from chaosblink.judgement.checkers.facts import ONLY_AFTER_UNDO, seconds
from chaosblink.judgement.impact.applications import OwnPath
from chaosblink.judgement.impact.downtime import AFTER_HEAL
from chaosblink.judgement.impact.measured import Measured
from chaosblink.judgement.impact.rulings import FAIL, NOT_RUN, PASS, Ruling, worst_word
from chaosblink.report import stated_load
from chaosblink.report.cells.answer import AFTER, NOT_MEASURED, NOTHING, Answer, but, time_figure, unmeasured
from chaosblink.report.cells.data import allowed, with_loss


@dataclass(frozen=True, slots=True)
class Application:
    """What one of the user's own applications went through: its time without service, and its lost writes."""

    name: str
    service: Answer
    data: Answer

    @property
    def title(self) -> str:
        """The heading of its row."""
        return f"your application: {self.name}"

    @property
    def verdict(self) -> str:
        """The worse verdict of its two answers."""
        return worst_word(self.service.verdict, self.data.verdict)


def application_row(own: OwnPath, rounds: Sequence[Measured]) -> Application:
    """Return an application's time without service, and its lost writes."""
    service = _time(own.service, own.service_verdict) if own.service else unmeasured(own.service_verdict)
    undo = [ONLY_AFTER_UNDO] if own.after.needed_undo else []
    service = but(service, *(f"it {how}" for how in (*own.after.worse, *undo)))
    if rate := stated_load.rate(own.path, [one.recorded for one in rounds]):
        service = replace(service, details=[f"at {rate} requests a second"])
    return Application(store_of(own.path).removeprefix(OWN_PATH), service, _loss(own))


def _time(promise: Ruling, verdict: str) -> Answer:
    ms, after = promise.worst, AFTER.get(promise.checker, "")
    is_measured = ms is not None or promise.verdict == FAIL
    if ms is None:
        said = figure = "not back" if is_measured else NOT_MEASURED
    else:
        said = f"down for {seconds(ms)}{after}" if ms or promise.checker == AFTER_HEAL else "stayed up"
        figure = time_figure(ms)
    limit, numbers = seconds(promise.bound) + after, {"worst": ms, "promised": promise.bound}
    answer = Answer(said, limit, verdict, numbers, figure=figure, limit=limit)
    return replace(answer, is_measured=is_measured, is_unlimited=promise.bound is None)


def _loss(own: OwnPath) -> Answer:
    promise, lost = own.loss, own.writes.lost
    verdict, terms = (promise.verdict, allowed(promise)) if promise else (NOT_RUN, NOTHING)
    if not lost and verdict != PASS:
        return Answer(NOT_MEASURED, terms, verdict, {"lost": lost}, is_measured=False)
    answer = Answer(f"{lost:,} of {own.writes.acknowledged:,} lost", terms, verdict, {"lost": lost}, figure="none")
    return with_loss(answer, lost, promise) if lost else answer
