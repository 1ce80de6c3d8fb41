"""Finds the rounds that never began because the platform was not ready for a fault.

round.json marks the first of them with `not_begun`, and no later round runs. Their promises (release gates) are
neither kept nor broken. A round is one injected fault, and its `settings` are its round.json.
"""

from __future__ import annotations

from collections.abc import Sequence

from chaosblink.judgement.checkers.rounds import Round

EVERY_ROUND_ID = "every-round-is-run"
EVERY_ROUND_SENTENCE = "Every planned round is run"
"""The id and sentence of the unknown verdict that replaces these rounds, so that the run still fails."""


def why_not_begun(rounds: Sequence[Round]) -> dict[str, str]:
    """Return why each round never began, by its number. Empty if no round ran before them."""
    first = next((each for each in rounds if each.settings.get("not_begun")), None)
    if first is None or all(each.number >= first.number for each in rounds):
        return {}
    why = str(first.settings.get("ended_early"))
    return {str(each.number): why for each in rounds if each.number >= first.number}
