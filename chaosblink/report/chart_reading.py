"""The answer of `chaosblink conformance` for a chart or manifests. At best it is CLEAN, because nothing has run."""

from __future__ import annotations

import textwrap
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import click

from chaosblink.recording.chart_results import FAIL_OVER, START, VALUES, ChartResult, Problem
from chaosblink.recording.rule_results import FAIL, NOT_CHECKED, OFF, PASS, UNKNOWN, RuleResult
from chaosblink.report.readiness import COLOURS, ConformanceReport, printable, wrapped
from chaosblink.report.wording import counted
from chaosblink.system.terminal import is_verbose

CLEAN = "CLEAN"
_ANSWERS = {
    START: "It will not start.",
    FAIL_OVER: "One failure can cause an outage or lose data.",
    VALUES: "Some values do nothing.",
}
_MOST_SHOWN = 30
"""How many findings of one rule the terminal shows without --verbose."""


@dataclass(frozen=True)
class ChartReading(ConformanceReport):
    """The results for one chart or set of manifests; `servers` are its workloads with known servers."""

    proof: str = ""
    """The experiments that kill its leaders."""
    name: str = ""
    """The chart's name and version; for manifests, those of the charts that they come from, if they show any."""
    values_from: tuple[str, ...] = ()
    """The user's values files, and `--set` if that was used."""
    is_rendered: bool = False
    """Whether the user has given manifests instead of a chart."""

    @property
    def heading(self) -> str:
        if self.is_rendered:
            return f"Manifests of {self.name}" if self.name else "Manifests"
        return f"Chart {self.name or self.source}"

    @property
    def origin(self) -> str:
        """Where it was read from, and with which values."""
        source = "the current folder" if self.source == "." else self.source
        if self.is_rendered:
            return f"from {source}"
        values = f"values from {', '.join(self.values_from)}" if self.values_from else "its default values"
        return f"from {source}, with {values}"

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
        subject = wrapped(f"{self.heading} {self.origin}")
        parts = [f"{subject}\n{wrapped(self.answer)}\n{verdict}   {self.counts}\n{read}"]
        for question in _ANSWERS:
            if broken := [each for each in self._with(FAIL) if each.question == question]:
                parts += [click.style(question, bold=True), *map(self._finding, broken)]
        lists = ("Expected from outside the chart", self.expected), ("Not examined", self.unexamined)
        parts += [*self._unanswered(), *(wrapped(f"{title}: {'; '.join(items)}") for title, items in lists if items)]
        parts.append("\n".join(wrapped(f"✓ {each.rule}: {each.title}") for each in self._with(PASS) if is_verbose()))
        return "\n\n".join(filter(None, parts))

    def stored(self) -> dict[str, object]:
        return super().stored() | {"chart": self.name, "expected": self.expected}

    def _unshown(self) -> dict[str, str]:
        if not self.servers:
            return {"chart": "Reading found no server that BlinkChaos knows, so it cannot tell."}
        if all(each.status == OFF for each in self.results if each.question == FAIL_OVER):
            return {"chart": "No rule about a failover was applied."}
        return {}

    def _finding(self, result: RuleResult) -> str:
        assert isinstance(result, ChartResult)
        first, *others = result.problems
        effect = f"  Effect: {result.effect}"
        if others:
            lines = [f"✗ {result.rule}:", *_listed(result.problems), effect]
            lines += [f"  Fix: {first.fix}"] if first.fix == result.fix else []
        else:
            lines = [f"✗ {result.rule}: {first.why}", effect, f"  Fix: {first.fix}", *_where(first, "  ")]
        lines = [wrapped(line, _hanging_indent(line)) for line in lines]
        if result.snippet:
            lines += ["  Values:", *(textwrap.indent(printable(row), "    ") for row in result.snippet.splitlines())]
        return "\n".join([*lines, *([f"  {self._proof(result)}"] if result.experiment else [])])

    def _proof(self, result: RuleResult) -> str:
        return super()._proof(result) if result.experiment else ""


def _listed(problems: Sequence[Problem]) -> Iterator[str]:
    """Yield the lines for several findings of one rule. Each has its own fix only if the fixes differ."""
    shown = problems if is_verbose() else problems[:_MOST_SHOWN]
    fixes_differ = len({problem.fix for problem in problems}) > 1
    for problem in shown:
        yield f"  - {problem.why}"
        if fixes_differ:
            yield f"    Fix: {problem.fix}"
        yield from _where(problem, "    ")
    if more := len(problems) - len(shown):
        yield f"  - and {more} more, which the report and --verbose show"


def _hanging_indent(line: str) -> int:
    """Return how far to indent the rest of a long line, so that it does not look like another place."""
    return max(4, len(line) - len(line.lstrip().removeprefix("Where: ")) + 2)


def _where(problem: Problem, indent: str) -> list[str]:
    return [f"{indent}{'       ' if index else 'Where: '}{place}" for index, place in enumerate(problem.where)]
