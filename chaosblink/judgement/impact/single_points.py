"""Decides for the victims of each round whether users were served without them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import zip_longest

from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.impact.rulings import NOT_TIMED, Judged, word_of

CHECKER = "served_without"
NEEDED, ACCEPTED, NOT_KNOWN, SPARE = range(4)
"""What a round shows about its victims. If rounds differ, the first of these counts."""

Victims = tuple[str, ...]


def by_victims(
    promised: Mapping[str, Sequence[Judged]], rounds: Mapping[str, Sequence[Round]]
) -> dict[Victims | str, int]:
    """Return what the loss of each set of servers showed. A round without victims has its experiment's name."""
    shown: dict[Victims | str, int] = {}
    for experiment, judged in promised.items():
        for hit, state in _states(judged, rounds.get(experiment)):
            shown[hit or experiment] = min(state, shown.get(hit or experiment, SPARE))
    return shown


def _states(judged: Sequence[Judged], rounds: Sequence[Round] | None) -> Iterator[tuple[Victims, int]]:
    for verdict, promise in (pair for pair in judged if pair[1].checker == CHECKER):
        needed = ACCEPTED if promise.arguments.get("accepted") else NEEDED
        needed = NOT_KNOWN if word_of(verdict) == NOT_TIMED else needed  # the machine may be the cause
        counted = (each for each in rounds or () if str(each.number) not in (verdict.get("not_counted") or ()))
        victims = [None] if rounds is None else [each.settings.get("victims") for each in counted]
        for hit, not_served in zip_longest(victims, (verdict.get("measured") or {}).get("rounds") or ()):
            state = NOT_KNOWN if not hit or not_served is None else needed if not_served else SPARE
            yield tuple(sorted(map(str, hit or ()))), state
