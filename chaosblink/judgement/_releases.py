"""Says which release's rules apply to a round, so that a stored run keeps its verdicts and its signature."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

RULES = (0, 6)
"""The release whose rules a new round states as `rules`. Raise it when a new rule would change a stored verdict."""
SLOW_STRETCHES = (0, 2)
"""Late times are judged by when the machine was slow, and no longer by its speed before the fault."""
STRICTER_EVIDENCE = (0, 5)
"""A total loss, service that stays down, trouble before the fault, and a fault in another set affect the verdict."""

_FIRST_STORED_BY = {"locust_rate": (0, 5), "machine_watched": (0, 2)}
"""The keys of round.json that give away a release from before `rules`, the latest first."""


def applies(since: tuple[int, int], settings: Mapping[str, Any]) -> bool:
    """Return whether a rule that exists `since` a release applies to the round with this round.json."""
    match settings.get("rules"):
        case [int(major), int(minor)]:
            return (major, minor) >= since
    return next((release for key, release in _FIRST_STORED_BY.items() if key in settings), (0, 1)) >= since
