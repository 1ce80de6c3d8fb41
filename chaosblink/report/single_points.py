"""Lists the single points of failure: the servers without which users were not served."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import zip_longest

from chaosblink.judgement._impact.rulings import Judged
from chaosblink.report.figures import ExperimentFigures
from chaosblink.report.verdict_view import NOT_TIMED, title, word_of

CHECKER = "served_without"
NEEDED, ACCEPTED, NOT_KNOWN, SPARE = range(4)
"""What a round shows about its victims. If rounds differ, the first of these counts."""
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


def single_points(promised: Mapping[str, Sequence[Judged]], experiments: Sequence[ExperimentFigures]) -> SinglePoints:
    """Sort the victims of all rounds that took servers away."""
    shown: dict[str, int] = {}
    for name, state in _rounds(promised, {each.name: each for each in experiments}):
        shown[name] = min(state, shown.get(name, SPARE))
    return SinglePoints(*(sorted(name for name in shown if shown[name] == state) for state in range(4)))


def _rounds(
    promised: Mapping[str, Sequence[Judged]], experiments: Mapping[str, ExperimentFigures]
) -> Iterator[tuple[str, int]]:
    """Yield each round's victims, or its experiment if it had none, and what it shows."""
    for name, judged in promised.items():
        ran = experiments.get(name)
        victims = [one.recorded.settings.get("victims") for one in ran.rounds] if ran else [None]
        for verdict, promise in (pair for pair in judged if pair[1].checker == CHECKER):
            needed = ACCEPTED if promise.arguments.get("accepted") else NEEDED
            needed = NOT_KNOWN if word_of(verdict) == NOT_TIMED else needed  # the machine may be the cause
            for hit, not_served in zip_longest(victims, (verdict.get("measured") or {}).get("rounds") or ()):
                state = NOT_KNOWN if not hit or not_served is None else needed if not_served else SPARE
                yield TOGETHER.join(sorted(map(str, hit or [title(name)]))), state
