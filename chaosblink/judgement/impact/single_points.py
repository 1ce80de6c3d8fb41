"""Finds single points of failure: decides for the victims of each round whether users were served without them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import zip_longest

from chaosblink.judgement.checkers.rounds import Round
from chaosblink.recording.verdicts import NOT_TIMED, Verdict

CHECKER = "served_without"
"""The checker whose figure is the number of clients that were not served while the victims were away."""
NEEDED, ACCEPTED, NOT_KNOWN, SPARE = range(4)
"""What a round shows about its victims; ACCEPTED is a need that the user accepts. The lowest value counts."""

Victims = tuple[str, ...]


def by_victims(
    verdicts: Mapping[str, Sequence[Verdict]], rounds: Mapping[str, Sequence[Round]]
) -> dict[Victims | str, int]:
    """Return what the loss of each set of servers showed, from the verdicts and rounds of each experiment.

    A round without victims is listed under its experiment's name.
    """
    shown: dict[Victims | str, int] = {}
    for experiment, of_experiment in verdicts.items():
        for verdict in (each for each in of_experiment if each.checker == CHECKER):
            for victims, state in _states(verdict, rounds.get(experiment)):
                shown[victims or experiment] = min(state, shown.get(victims or experiment, SPARE))
    return shown


def _states(verdict: Verdict, rounds: Sequence[Round] | None) -> Iterator[tuple[Victims, int]]:
    if_not_served = ACCEPTED if verdict.terms.accepted else NEEDED
    if verdict.verdict == NOT_TIMED:  # the machine may be the cause
        if_not_served = NOT_KNOWN
    counted = (each for each in rounds or () if verdict.counts_round(each.number))
    victims_by_round = [None] if rounds is None else [each.settings.get("victims") for each in counted]
    for victims, not_served in zip_longest(victims_by_round, verdict.measured.rounds):
        names = tuple(sorted(map(str, victims or ())))
        if not victims or not_served is None:
            yield names, NOT_KNOWN
        else:
            yield names, if_not_served if not_served else SPARE
