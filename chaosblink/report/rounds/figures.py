"""Measures each round of a run once, and adds what explains its figures.

A round's recordings are large, so only these figures and the round's outline (its settings and faults) stay in memory.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace

from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.impact.measured import MeasuredRound, measured_round, readable
from chaosblink.recording.recorded_run import Run, RunExperiment, StoredRounds
from chaosblink.report.rounds.evidence import Evidence, evidence
from chaosblink.report.rounds.maintenance import Watched, watched
from chaosblink.report.rounds.recovery import Course, course
from chaosblink.report.rounds.staged import Hit, hits
from chaosblink.report.wording import class_of, title


@dataclass(frozen=True)
class RoundFigures(MeasuredRound):
    """A round's figures, and what the page tells about their causes."""

    hits: list[Hit] = field(default_factory=list)
    course: Course = field(default_factory=Course)
    evidence: Evidence = field(default_factory=Evidence)
    maintenance: Watched | None = None

    @property
    def name(self) -> str:
        """Return `round 04 (repeats 2)`, from the folder's name, without a break before the number."""
        repeats = f" (repeats {self.recorded.repeats})" if self.recorded.repeats else ""
        return self.recorded.folder.name.replace("round-", "round\u00a0") + repeats

    @property
    def false_starts(self) -> list[str]:
        """Return why earlier starts of this round ended before their fault."""
        return [str(why) for why in self.recorded.settings.get("false_starts") or ()]


@dataclass(frozen=True, slots=True)
class ExperimentFigures:
    """An experiment's rounds in order; `title` and `description` are those of its Chaos Toolkit file."""

    name: str
    title: str
    description: str
    rounds: list[RoundFigures]


@dataclass(frozen=True, slots=True)
class _MeasuredRounds(StoredRounds):
    """Rounds that keep their figures once they were read, by their position."""

    found: dict[int, RoundFigures] = field(default_factory=dict)

    def __iter__(self) -> Iterator[Round]:
        for position, recorded in enumerate(StoredRounds.__iter__(self)):
            yield recorded
            if position not in self.found:
                with suppress(Exception):  # it must not stop the judgement, and `measure` raises it again
                    self.found[position] = _without_recordings(figures(recorded))


def measured_in_passing(run: Run) -> Run:
    """Return the same run, whose rounds `measure_run` need not read again once they were judged."""
    experiments = [
        replace(each, rounds=_MeasuredRounds(each.rounds.places)) if isinstance(each.rounds, StoredRounds) else each
        for each in run.experiments
    ]
    return replace(run, experiments=experiments)


def measure_run(run: Run) -> tuple[Run, list[ExperimentFigures]]:
    """Read every round once; return the run with the outlines of its rounds, and each experiment's figures."""
    experiments = [measure(experiment) for experiment in run.experiments if experiment.rounds]
    outlines = [RunExperiment(each.name, [one.recorded for one in each.rounds]) for each in experiments]
    return replace(run, experiments=outlines), experiments


def measure(experiment: RunExperiment) -> ExperimentFigures:
    """Return the figures of every round without its recordings, and the title and description that it ran with."""
    stored = experiment.rounds
    known = stored.found if isinstance(stored, _MeasuredRounds) else {}
    rounds = [known.get(at) or _without_recordings(figures(stored[at])) for at in range(len(stored))]
    ran = [one.journal.get("experiment") or {} for one in rounds]
    titles = [str(each["title"]) for each in ran if each.get("title")]
    named = titles[0] if titles else title(experiment.name)
    texts = [text for each in ran if (text := str(each.get("description") or "").strip()) not in ("", named)]
    return ExperimentFigures(experiment.name, named, texts[0] if texts else "", rounds)


def _without_recordings(one: RoundFigures) -> RoundFigures:
    journal = one.journal
    if journal.get("status") == "completed":  # its steps only explain why a round stopped
        ran = journal.get("experiment") or {}
        journal = {"experiment": {key: ran.get(key) for key in ("title", "description")}}
    return replace(one, recorded=one.recorded.outline(), journal=journal)


def figures(recorded: Round) -> RoundFigures:
    """Return the figures of a round, as far as its files allow."""
    recorded, journal, missing = readable(recorded)
    measured = measured_round(recorded, journal, missing, class_of(recorded.led).kinds_of_writes)
    way_back = course(recorded, measured.recovery)
    return RoundFigures(
        **vars(measured),
        hits=hits(recorded),
        course=way_back,
        evidence=evidence(recorded, way_back),
        maintenance=watched(recorded),
    )
