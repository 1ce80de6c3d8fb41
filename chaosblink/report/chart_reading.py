"""The answer of `chaosblink conformance` for a chart or manifests. At best it is CLEAN, because nothing has run."""

from __future__ import annotations

import textwrap
from dataclasses import dataclass

import click

from chaosblink.recording.chart_results import FAIL_OVER, START, VALUES, ChartResult
from chaosblink.recording.rule_results import FAIL, NOT_CHECKED, OFF, PASS, UNKNOWN, RuleResult
from chaosblink.report.readiness import COLOURS, Readiness, printable, wrapped
from chaosblink.report.wording import counted
from chaosblink.system.terminal import is_verbose

CLEAN = "CLEAN"
_ANSWERS = {
    START: "It will not start.",
    FAIL_OVER: "A failure can stop it, or lose data.",
    VALUES: "Some values do nothing.",
}
_MOST_SHOWN = 30
"""How many findings of one rule the terminal shows without --verbose."""


@dataclass(frozen=True)
class ChartReading(Readiness):
    """The results for one chart or set of manifests; `servers` are its workloads with known servers."""

    proof: str = ""
    """The experiments that kill its leaders."""

    @property
    def status(self) -> str:
        worst = next((status for status in (FAIL, UNKNOWN, NOT_CHECKED) if self._with(status)), None)
        return worst or (NOT_CHECKED if self._unshown() else PASS)

    @property
    def verdict(self) -> str:
        return CLEAN if self.status == PASS else super().verdict

    @property
    def obstacles(self) -> list[RuleResult]:
        """The broken rules that keep it from starting."""
        return [each for each in self._with(FAIL) if each.question == START]

    @property
    def expected(self) -> list[str]:
        return sorted({what for each in self.results if isinstance(each, ChartResult) for what in each.expected})

    @property
    def answer(self) -> str:
        if broken := {each.question for each in self._with(FAIL)}:
            return " ".join(answer for question, answer in _ANSWERS.items() if question in broken)
        if self._with(UNKNOWN) or self._with(NOT_CHECKED):
            finding = "A part of it could not be read, and may hold an obstacle."
        else:
            where = " in the parts that it examined" if self.unexamined else ""
            finding = " ".join(self._unshown().values()) or f"Reading found no obstacle{where}."
        command = f"{self.test_run} {self.proof}".strip()
        return f"{finding} Only a real kill proves a failover: `{command}`."

    def text(self) -> str:
        verdict = click.style(self.verdict, fg=COLOURS.get(self.status, "yellow"), bold=True)
        read = f"{counted(len(self.servers), 'group')} of servers read in {self.seconds:.1f} s; nothing was installed"
        parts = [f"{wrapped(self.answer)}\n{verdict}   {self.counts}\n{read}"]
        for question in _ANSWERS:
            if broken := [each for each in self._with(FAIL) if each.question == question]:
                parts += [click.style(question, bold=True), *map(self._finding, broken)]
        lists = ("Expected from outside the chart", self.expected), ("Not examined", self.unexamined)
        parts += [*self._unanswered(), *(wrapped(f"{title}: {'; '.join(items)}") for title, items in lists if items)]
        parts.append("\n".join(wrapped(f"✓ {each.rule}: {each.title}") for each in self._with(PASS) if is_verbose()))
        return "\n\n".join(filter(None, parts))

    def stored(self) -> dict[str, object]:
        return super().stored() | {"expected": self.expected}

    def _unshown(self) -> dict[str, str]:
        if not self.servers:
            return {"chart": "Reading found no server that BlinkChaos knows, so it cannot tell."}
        if all(each.status == OFF for each in self.results if each.question == FAIL_OVER):
            return {"chart": "No rule about a failover was applied."}
        return {}

    def _finding(self, result: RuleResult) -> str:
        shown = result.findings if is_verbose() else result.findings[:_MOST_SHOWN]
        lines = (
            [f"✗ {result.rule}:", *(f"  - {one}" for one in shown)] if shown[1:] else [f"✗ {result.rule}: {shown[0]}"]
        )
        if more := len(result.findings) - len(shown):
            lines.append(f"  - and {more} more, which the report and --verbose show")
        lines = [*map(wrapped, [*lines, f"  Effect: {result.effect}", f"  Fix: {result.fix}"])]
        if isinstance(result, ChartResult) and result.snippet:
            lines += ["  Values:", *(textwrap.indent(printable(row), "    ") for row in result.snippet.splitlines())]
        return "\n".join([*lines, *([f"  {self._proof(result)}"] if result.experiment else [])])

    def _proof(self, result: RuleResult) -> str:
        return super()._proof(result) if result.experiment else ""
