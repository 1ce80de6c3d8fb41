"""Tells the engine where BlinkChamber's promises are, and how reports describe this platform. The engine
loads it through the entry point `chaosblink.promises`, and passes each run.json to `completed`.
"""

from typing import Any

from chaosblink.system.locations import PLATFORM_FOLDER

PROMISES = PLATFORM_FOLDER / "promises.yaml"
DESCRIPTION = PLATFORM_FOLDER / "description.yaml"
MAINTENANCE = PLATFORM_FOLDER / "maintenance.yaml"
FAILOVER_SCRIPTS = "Failover scripts"
SCRIPTS = {FAILOVER_SCRIPTS: "our own, for PostgreSQL, PgPool, Redis and Vault; the owner's charts do not have them"}
"""The entry of `stand_ins` for the failover scripts. It also marks a run as one on BlinkChamber.

Only runs with equal entries can be combined, so this text must not change.
"""
WORDS = {
    "platform": "BlinkChamber",
    "load": "users logged in and wrote data",
    "stand_ins": {"ZITADEL": "", FAILOVER_SCRIPTS: ""},  # the sentence on what was tested names both
}
LEFT_OUT = "products_left_out"
_OUR_CHART = "Helm chart and failover scripts: those of BlinkChaos, not yours."


def completed(facts: dict[str, Any]) -> dict[str, Any]:
    """Return run.json with the current WORDS, and a sentence on what was tested. Other platforms' runs stay as is."""
    facts = _with_words(facts)
    words, stand_ins = facts.get("words"), facts.get("stand_ins")
    if not (isinstance(words, dict) and isinstance(stand_ins, dict) and FAILOVER_SCRIPTS in stand_ins):
        return facts
    tested = f"Identity server: {_identity(facts)}. {_OUR_CHART}"
    if names := facts.get(LEFT_OUT):
        tested += f" Left out: {names}."
    return facts | {"words": words | WORDS | {"tested": tested}}


def on_stand_in(facts: dict[str, Any]) -> bool:
    """Return whether the stand-in served a run's logins, according to the values or to the server itself."""
    return "ZITADEL" in (facts.get("stand_ins") or ()) or "stand-in" in _identity_version(facts)


def _identity_version(facts: dict[str, Any]) -> str:
    versions = facts.get("versions")
    return str(versions.get("identity")) if isinstance(versions, dict) else ""


def _identity(facts: dict[str, Any]) -> str:
    if on_stand_in(facts):
        return "a stand-in, not ZITADEL"
    version = _identity_version(facts)
    return version if version.startswith("ZITADEL") else "ZITADEL, version not told"


def _with_words(facts: dict[str, Any]) -> dict[str, Any]:
    """Add `words` and the scripts' entry to an old run.json of BlinkChamber.

    Old files lack `words`. Among them, only those of BlinkChamber have stand-ins.
    """
    stand_ins = facts.get("stand_ins")
    if "words" in facts or not stand_ins or not isinstance(stand_ins, dict):
        return facts
    return facts | {"words": WORDS, "stand_ins": stand_ins | SCRIPTS}
