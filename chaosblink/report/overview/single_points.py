"""Lists the single points of failure: the servers without which users were not served."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from chaosblink.judgement.impact.single_points import ACCEPTED, NEEDED, NOT_KNOWN, SPARE, results_by_victims
from chaosblink.recording.verdicts import Verdict
from chaosblink.report.rounds.figures import ExperimentFigures
from chaosblink.report.wording import experiment_title

TOGETHER = " + "


@dataclass(frozen=True, slots=True)
class SinglePoints:
    """The victims of a run by what their loss showed. Servers that were lost together are joined by ` + `."""

    found: list[str] = field(default_factory=list)
    accepted: list[str] = field(default_factory=list)
    not_known: list[str] = field(default_factory=list)
    served_without: list[str] = field(default_factory=list)

    def sentences(self) -> list[str]:
        """Return the lines for the first page; none if the run took no server away."""
        needed = sorted([*self.found, *(f"{name} (accepted)" for name in self.accepted)])
        single = [name for name in needed if TOGETHER not in name]
        some_spare = any(TOGETHER not in name for name in self.served_without)
        lists = {
            "Single points of failure": single or ["none found"] * some_spare,
            "Users were not served without": [name for name in needed if TOGETHER in name],
            "Users were served without": self.served_without,
            "No evidence either way": self.not_known,
        }
        return [f"{what}: {', '.join(names)}" for what, names in lists.items() if names]


def single_points(promised: Mapping[str, Sequence[Verdict]], experiments: Sequence[ExperimentFigures]) -> SinglePoints:
    """Sort the victims of all rounds that took servers away."""
    states_by_victims = results_by_victims(
        promised, {each.name: [one.recorded for one in each.rounds] for each in experiments}
    )
    shown = {
        experiment_title(hit) if isinstance(hit, str) else TOGETHER.join(hit): state
        for hit, state in states_by_victims.items()
    }
    states = (NEEDED, ACCEPTED, NOT_KNOWN, SPARE)
    return SinglePoints(*(sorted(name for name in shown if shown[name] == state) for state in states))
