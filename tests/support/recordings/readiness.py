"""A round with readings of the servers' readiness."""

from __future__ import annotations

from pathlib import Path

from chaosblink.judgement.checkers.rounds import Round
from chaosblink.recording.readiness import Readiness, Reading, Size
from chaosblink.recording.rule_results import PASS, RuleResult


def reading(status: str | None, **sizes: Size | None) -> Reading:
    """Return a rule that holds, and one with this status unless it does not apply."""
    other = [RuleResult("redis-saves", "redis", "", "", status, "saving fails", fix="free the disk")] if status else []
    return Reading([RuleResult("redis-in-service", "redis", "", "", PASS), *other], sizes)


def a_round(before: Reading, after: Reading, path: str = "redis-1/fresh") -> Round:
    return Round("kill", 1, Path(), {"paths": {path: {}}}, readiness=Readiness(before, after))
