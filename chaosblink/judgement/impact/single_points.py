"""Finds single points of failure: the servers without which users were not served.

Some experiments take servers away (the victims), other ones in each round. Their verdict has one figure for each round
that counts: how many clients got no service meanwhile. This module turns those into one result for each set of victims,
across all experiments.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import zip_longest

from chaosblink.judgement.checkers.rounds import Round
from chaosblink.recording.verdicts import NOT_TIMED, Verdict

CHECKER = "served_without"
"""The checker whose figure is the number of clients that were not served while the victims were away."""
NEEDED, ACCEPTED, NOT_KNOWN, SPARE = range(4)
"""What a round shows about its victims: they are needed, needed with the user's consent, unknown, or dispensable.

If rounds disagree, the lowest value counts.
"""

Victims = tuple[str, ...]


def results_by_victims(
    verdicts: Mapping[str, Sequence[Verdict]], rounds: Mapping[str, Sequence[Round]]
) -> dict[Victims | str, int]:
    """Return what the loss of each set of servers showed, from the verdicts and rounds of each experiment.

    A round without victims is listed under its experiment's name.
    """
    shown: dict[Victims | str, int] = {}
    for experiment, of_experiment in verdicts.items():
        for verdict in (each for each in of_experiment if each.checker == CHECKER):
            for victims, state in _states(verdict, rounds.get(experiment)):
                key = victims or experiment
                shown[key] = min(state, shown.get(key, SPARE))
    return shown


def _states(verdict: Verdict, rounds: Sequence[Round] | None) -> Iterator[tuple[Victims, int]]:
    """Yield the victims of each round and what it showed about them. `rounds` is None if they were not stored."""
    if_not_served = ACCEPTED if verdict.terms.accepted else NEEDED
    if verdict.verdict == NOT_TIMED:  # our machine was too slow, which may be why the clients were not served
        if_not_served = NOT_KNOWN
    counted = (each for each in rounds or () if verdict.counts_round(each.number))
    victims_by_round = [None] if rounds is None else [each.settings.get("victims") for each in counted]
    # If the rounds and the verdict's figures differ in number, the surplus ones are NOT_KNOWN.
    for victims, not_served in zip_longest(victims_by_round, verdict.measured.rounds):
        names = tuple(sorted(map(str, victims or ())))
        if not victims or not_served is None:
            yield names, NOT_KNOWN
        else:
            yield names, if_not_served if not_served else SPARE
