"""The result of one conformance rule about a Helm chart or manifests, as `conformance.json` stores it."""

from __future__ import annotations

from dataclasses import dataclass

from chaosblink.recording.rule_results import RuleResult

START, FAIL_OVER, VALUES = "Will it start?", "Will it fail over, and lose nothing?", "Do my values do anything?"
"""The three questions under which these rules are grouped."""


@dataclass(frozen=True, slots=True)
class ChartResult(RuleResult):
    """The result of a rule about manifests."""

    expected: tuple[str, ...] = ()
    """The objects that the pods need, and that must come from outside the chart."""
    snippet: str = ""
    """Values in YAML that repair the findings, as far as their charts are known."""
