"""What the run folders of earlier releases leave out, because their reports had it built in."""

from __future__ import annotations

from typing import Any

WORDS = "words"
"""In run.json: the report's words for the `platform`, for the `load` during a fault, and about some `stand_ins`."""
FAILOVER_SCRIPTS = "Failover scripts"
OUR_SCRIPTS = "The failover scripts are our own: the owner's charts do not have them."
_SCRIPTS = "our own, for PostgreSQL, PgPool, Redis and Vault; the owner's charts do not have them"
_WORDS = {"platform": "BlinkChamber", "load": "users logged in and wrote data"}


def completed(facts: dict[str, Any]) -> dict[str, Any]:
    """Return run.json as it is written today. Before it had `words`, only BlinkChamber had stand-ins."""
    stand_ins = facts.get("stand_ins")
    if WORDS in facts or not stand_ins or not isinstance(stand_ins, dict):
        return facts
    words = _WORDS | {"stand_ins": {FAILOVER_SCRIPTS: OUR_SCRIPTS}}
    return facts | {WORDS: words, "stand_ins": stand_ins | {FAILOVER_SCRIPTS: _SCRIPTS}}


def completed_round(settings: dict[str, Any]) -> dict[str, Any]:
    """Return round.json as it is written today.

    `described` stood for a platform file: one set at most, and in its first release neither logins nor the toolkit.
    """
    if not settings.get("described"):
        return settings
    return {"one_set": True, "under_load": False, "toolkit": "under_load" in settings} | settings
