"""Defines the `Diagnosis` of broken promises, and words the parts that several kinds of diagnosis share.

A promise is an assertion about an experiment. `broken` is the verdict on one that failed, with the facts that its
checker found. `figures` are those of the round (repetition) that the diagnosis describes.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from chaosblink.judgement.checkers.facts import MAX_NAMES, What
from chaosblink.recording.files import WALL_EVENTS
from chaosblink.recording.verdicts import Verdict
from chaosblink.report.diagnosis.log_parsing import server_logs
from chaosblink.report.rounds.figures import RoundFigures

_FACTS_IN_HEADLINE = (
    *(What.UNAVAILABLE, What.INTERRUPTED, What.NOT_BACK, What.DOWN_AT_UNDO, What.NO_FAILOVER, What.BACK_AFTER_END),
    *(What.BACK, What.UNUSED_LIBRARY, What.NO_EXCUSE, What.REDUNDANT_LATE, What.LOST),
)
"""The kinds of a checker's facts that the headline already states, so that the text below omits them."""


@dataclass(frozen=True, slots=True)
class Diagnosis:
    """One finding in sentences. An empty field has nothing to say. summary.json stores these fields."""

    headline: str = ""
    happened: list[str] = field(default_factory=list)
    causes: list[str] = field(default_factory=list)
    logged: str = ""
    """The most severe line that was new in a server's log."""
    fixes: list[str] = field(default_factory=list)
    next_step: str = ""
    """Where to look if no fix is known."""
    alternative: str = ""
    """How to accept the behaviour instead of fixing it."""
    also: list[str] = field(default_factory=list)
    """The headlines of the other promises that broke together with the first."""
    evidence: str = ""
    """A path in the run's folder."""
    promises: list[str] = field(default_factory=list)
    """The ids of all promises that it stands for, the most urgent first."""
    names_two_leaders: bool = False
    likely_settings: list[str] = field(default_factory=list)
    """The products' advice that `causes` and `fixes` already contain."""

    def lines(self) -> list[tuple[str, str]]:
        """Return the labels and texts below the headline. A known cause and its cure come first."""
        happened = " ".join(self.happened)
        cure = [("Fix", " ".join(self.fixes)), ("Next", "" if self.fixes else self.next_step), ("Or", self.alternative)]
        if self.causes:
            lines = [("Why", " ".join(self.causes)), *cure, ("Seen", happened), ("Log", self.logged)]
        else:
            lines = [("", happened), ("Log", self.logged), *cure]
        lines.append(("Also broken", "; ".join(self.also)))
        return [(label, text) for label, text in lines if text]


def describe_observations(broken: Verdict, figures: RoundFigures) -> list[str]:
    """Return a sentence with the checker's facts about this round, if they add anything to the headline."""
    facts = [fact for fact in broken.facts if fact.round == figures.recorded.number]
    news = [fact.text for fact in facts if not fact.is_about(*_FACTS_IN_HEADLINE, What.FIXED_WAIT)]
    return [f"Observed: {'; '.join(news[:MAX_NAMES])}."] if news else []


def suggest_higher_limit(broken: Verdict) -> str:
    """Suggest a higher limit in the user's platform file, unless no limit would have kept the promise."""
    if not broken.terms.bound_key or broken.needed_undo or not broken.exceeds_bound:
        return ""
    return f"If that time is acceptable, raise the limit `{broken.terms.bound_key}` in your platform file."


def logs_path(figures: RoundFigures) -> str:
    """Return where the user should read on: the servers' logs or, without any, our own log of events."""
    return first_existing_path(figures, "logs" if server_logs(figures.recorded) else WALL_EVENTS)


def first_existing_path(figures: RoundFigures, *candidates: str) -> str:
    """Return the first of these files that the round has, or else its folder, relative to the run's folder."""
    folder = figures.recorded.folder
    round_path = f"{figures.recorded.experiment}/{folder.name}"
    for name in candidates:
        if (folder / name).exists():
            return f"{round_path}/{name}"
    return round_path


def as_sentence(clause: str) -> str:
    return f"{clause[:1].upper()}{clause[1:]}."
