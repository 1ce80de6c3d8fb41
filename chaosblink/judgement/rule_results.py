"""What the conformance rules found, as it is stored and reported (docs/reference/rules.md)."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

import msgspec

PASS, FAIL, UNKNOWN, NOT_CHECKED, OFF = "pass", "fail", "unknown", "not checked", "off"
TAKEOVER = "Will anyone take over?"
LOSS = "What will be lost?"
SUCCESSOR = "Can the successor do the job?"
SILENT = "What stops silently?"
QUESTIONS = (TAKEOVER, LOSS, SUCCESSOR, SILENT)


@dataclass(frozen=True, slots=True)
class RuleResult:
    """The result of one rule for all servers of a component."""

    rule: str
    component: str
    question: str
    title: str
    """What holds if the rule passes."""
    status: str
    """UNKNOWN if a server gave no answer, and NOT_CHECKED if the account or the place does not allow the question."""
    why: str = ""
    """What is wrong, why the rule was not checked, or the user's reason for turning it off."""
    effect: str = ""
    """What will happen because the rule fails."""
    fix: str = ""
    """The remedy, or the missing grant."""
    experiment: str = ""
    """The experiment that demonstrates the effect."""
    present: tuple[str, ...] = ()
    """What the rule saw that a failover must keep, such as a replication slot."""

    def line(self) -> str:
        """Return the cause, the effect and the remedy in one line."""
        effect, fix = self.effect and f", so {self.effect}", self.fix and f"; {self.fix}"
        return f"{self.component}: {self.why or self.title}{effect}{fix}"


def to_json(results: Iterable[RuleResult]) -> list[dict[str, Any]]:
    """Return the results as JSON's types."""
    return [msgspec.to_builtins(each) | {"present": list(each.present)} for each in results]


def from_json(stored: Any) -> list[RuleResult]:
    """Return the results that `to_json` has made; ValueError if they are damaged."""
    try:
        return msgspec.convert(stored, list[RuleResult])
    except msgspec.ValidationError as error:
        raise ValueError(str(error)) from None
