"""BlinkChamber's entry in `chaosblink.promises`: its release gates, and what the experiments' methods must know."""

from typing import Any

from chaosblink.locations import PLATFORM

PROMISES = PLATFORM / "promises.yaml"
DESCRIPTION = PLATFORM / "description.yaml"
MAINTENANCE = PLATFORM / "maintenance.yaml"
FAILOVER_SCRIPTS = "Failover scripts"
OUR_SCRIPTS = "The failover scripts are our own: the owner's charts do not have them."
_SCRIPTS = "our own, for PostgreSQL, PgPool, Redis and Vault; the owner's charts do not have them"
_WORDS = {"platform": "BlinkChamber", "load": "users logged in and wrote data"}


def completed(facts: dict[str, Any]) -> dict[str, Any]:
    """Return run.json as it is written today. Before it had `words`, only BlinkChamber had stand-ins."""
    stand_ins = facts.get("stand_ins")
    if "words" in facts or not stand_ins or not isinstance(stand_ins, dict):
        return facts
    words = _WORDS | {"stand_ins": {FAILOVER_SCRIPTS: OUR_SCRIPTS}}
    return facts | {"words": words, "stand_ins": stand_ins | {FAILOVER_SCRIPTS: _SCRIPTS}}
