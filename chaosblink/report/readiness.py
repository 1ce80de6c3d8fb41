"""Words the answer of `chaosblink conformance` for one cluster, for the terminal and as JUnit and JSON.

That command injects no fault. It applies rules to the servers' live settings, and forecasts from them whether a
failover would work. The cluster is READY if every rule holds and every forecast is good.
"""

from __future__ import annotations

import datetime
import re
import shutil
import textwrap
import xml.etree.ElementTree as ElementTree
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace

import click
import msgspec

from chaosblink import __version__
from chaosblink.judgement.forecast import WORKS, Forecast, forecasts
from chaosblink.recording.chart_results import ChartResult
from chaosblink.recording.rule_results import FAIL, NOT_CHECKED, OFF, PASS, UNKNOWN, RuleResult, to_json
from chaosblink.report.junit import xml_text
from chaosblink.report.wording import counted
from chaosblink.system import plugins
from chaosblink.system.terminal import is_verbose

FORMAT = 1
VERDICTS = {FAIL: "NOT READY", UNKNOWN: "UNKNOWN", NOT_CHECKED: "INCONCLUSIVE", PASS: "READY"}
"""The first status that any rule has decides."""
COUNTED = {FAIL: "broken", UNKNOWN: "unknown", NOT_CHECKED: "not checked", OFF: "turned off"}
COLOURS = {FAIL: "red", PASS: "green"}


@dataclass(frozen=True)
class ConformanceReport:
    """The rules' results for one platform; `options` select that platform in a command."""

    results: list[RuleResult]
    servers: list[str]
    options: str
    began: datetime.datetime
    seconds: float
    cluster: str = ""
    source: str = ""
    """The file, or the address without its account."""
    error: str = ""
    """Why the cluster could not be read."""

    @property
    def title(self) -> str:
        return self.cluster if self.cluster == self.source else f"{self.cluster} ({self.source})"

    @property
    def test_run(self) -> str:
        """The command that runs experiments on a test installation. It never names these servers."""
        # `run --chart` comes with the plug-in that creates kind clusters.
        installs_it = self.options.startswith("--chart") and "kind" in plugins.installed("places")
        return f"chaosblink run {self.options if installs_it else '--platform TEST-FILE'}"

    @property
    def status(self) -> str:
        if self.error:
            return UNKNOWN
        worst = next((status for status in VERDICTS if self._with(status)), NOT_CHECKED)
        return NOT_CHECKED if worst == PASS and any(each.outcome != WORKS for each in self.forecasts) else worst

    @property
    def forecasts(self) -> list[Forecast]:
        return forecasts(self.results)

    @property
    def answer(self) -> str:
        return " ".join(self.error.splitlines()) or " ".join(each.answer for each in self.forecasts)

    @property
    def unexamined(self) -> list[str]:
        off = [f"the rule {each.rule}, which is turned off" for each in self._with(OFF) if each.is_vital]
        assumed = (f"whether {what}" for each in self.results for what in each.assumed)
        return [*dict.fromkeys([*assumed, *(what for each in self.results for what in each.unexamined)]), *off]

    @property
    def not_understood(self) -> list[str]:
        return list(dict.fromkeys(what for each in self.results for what in each.not_understood))

    @property
    def verdict(self) -> str:
        return VERDICTS[self.status]

    @property
    def exit_code(self) -> int:
        if self.error:
            return 2
        if self._with(FAIL) or self._with(UNKNOWN):
            return 1
        return 2 if self._with(NOT_CHECKED) or self._unshown() else 0

    @property
    def counts(self) -> str:
        if self.error:
            return "no rule was applied"
        by_status = Counter(each.status for each in self.results)
        others = "".join(f", {by_status[status]} {word}" for status, word in COUNTED.items() if by_status[status])
        return f"{by_status[PASS]} of {len(self.results)} rules hold{others}"

    def assuming(self, what: str) -> ConformanceReport:
        """Return it with one more condition for each successor that it names."""
        results = [replace(one, assumed=(*one.assumed, what)) if one.successors else one for one in self.results]
        return replace(self, results=results)

    def with_places(self, in_chart: Mapping[str, ChartResult]) -> ConformanceReport:
        """Return it with the place of each fix, for the rules that these servers' chart breaks too."""
        results = [
            replace(one, fix=in_chart[one.rule].with_places(one.fix))
            if one.status == FAIL and one.rule in in_chart
            else one
            for one in self.results
        ]
        return replace(self, results=results)

    def text(self) -> str:
        """Return the answer, the verdict, each finding, and the rules without an answer."""
        verdict = click.style(self.verdict, fg=COLOURS.get(self.status, "yellow"), bold=True)
        servers = counted(len(self.servers), "server")
        head = f"{verdict}   {self.counts}\n{servers} read in {self.seconds:.1f} s; nothing was written"
        held = "\n".join(wrapped(f"✓ {each.rule}: {each.title}") for each in self._with(PASS) if is_verbose())
        head = "\n".join([*(wrapped(each.answer) for each in self.forecasts), head])
        rest = wrapped(f"Not examined: {'; '.join(self.unexamined)}") if self.unexamined else ""
        return "\n\n".join(filter(None, [head, *map(self._finding, self._with(FAIL)), *self._unanswered(), rest, held]))

    def stored(self) -> dict[str, object]:
        """Return its part of the JSON file."""
        return {
            "answer": self.answer,
            "cluster": self.cluster,
            "source": self.source,
            "format": FORMAT,
            "version": __version__,
            "began": self.began.isoformat(timespec="seconds"),
            "seconds": round(self.seconds, 3),
            "verdict": self.verdict,
            "exit_code": self.exit_code,
            "servers": self.servers,
            "failovers": msgspec.to_builtins(self.forecasts),
            "not_examined": self.unexamined,
            "not_understood": self.not_understood,
            "rules": to_json(self.results),
        }

    def _with(self, status: str) -> list[RuleResult]:
        """Return the results that have this status."""
        return [each for each in self.results if each.status == status]

    def _unshown(self) -> dict[str, str]:
        """Return why there is no pass although no rule objects, by store."""
        if not self.error and all(each.status == OFF for each in self.results):
            return {"cluster": "No rule was applied."}
        objecting = {each.store for each in self.results if each.status not in (PASS, OFF)}
        open_ones = (each for each in self.forecasts if each.outcome != WORKS and not each.is_waived)
        return {each.store: each.answer for each in open_ones if each.store not in objecting}

    def _finding(self, result: RuleResult) -> str:
        lines = [f"✗ {result.rule}: {result.why}", f"  Effect: {result.effect}", f"  Fix: {result.fix}"]
        return "\n".join([*map(wrapped, lines), f"  {self._proof(result)}"])

    def _proof(self, result: RuleResult) -> str:
        return f"Proof, only on a test installation: {self.test_run} {result.experiment}"

    def _unanswered(self) -> Iterator[str]:
        """Yield one paragraph for all rules that have the same reason."""
        alike = defaultdict(list)
        for each in (*self._with(UNKNOWN), *self._with(NOT_CHECKED), *self._with(OFF)):
            alike[COUNTED[each.status].capitalize(), each.why, each.fix].append(each.rule)
        for (word, why, grant), rules in alike.items():
            lines = [f"{word}: {', '.join(rules)}", f"  Reason: {why}", grant and f"  To check it: {grant}"]
            yield "\n".join(map(wrapped, filter(None, lines)))
        for each in (one for one in self.results if one.not_understood and one.status != NOT_CHECKED):
            yield wrapped(f"Not understood by {each.rule}: {'; '.join(each.not_understood)}")

    def suite(self, among_others: bool) -> ElementTree.Element:
        """Return its part of the JUnit file. CI tells cases apart by their class, so that then names the cluster."""
        suite = ElementTree.Element("testsuite", name="conformance")
        ElementTree.SubElement(
            ElementTree.SubElement(suite, "properties"), "property", name="cluster", value=printable(self.title)
        )
        if self.error:
            case = ElementTree.SubElement(suite, "testcase", classname="cluster", name="can-be-read", time="0")
            ElementTree.SubElement(case, "error", message=printable(self.answer))
        for each in self.results:
            time, line = f"{self.seconds / len(self.results):.3f}", xml_text(f"{each.status}: {each.line()}")
            case = ElementTree.SubElement(suite, "testcase", classname=each.component, name=each.rule, time=time)
            if each.status not in (PASS, OFF):
                proof = xml_text(f"\n{self._proof(each)}") if each.status == FAIL else ""
                ElementTree.SubElement(case, "failure", type=each.status, message=line).text = line + proof
            elif each.status == OFF:
                ElementTree.SubElement(case, "skipped", message=line).text = line
        for store, why in self._unshown().items():
            case = ElementTree.SubElement(suite, "testcase", classname=store, name="successor", time="0")
            ElementTree.SubElement(case, "failure", type=UNKNOWN, message=xml_text(why))
        for case in suite.iter("testcase") if among_others else ():
            case.set("classname", f"{printable(self.title)}.{case.get('classname')}")
        return suite


def printable(text: str) -> str:
    """Replace undecodable bytes and what XML or a terminal cannot take, as in the names of servers and files."""
    return re.sub(r"[\x00-\x1f\x7f-\x9f\ud800-\udfff\ufffe\uffff]", "?", text)


def wrapped(line: str, indent: int = 4) -> str:
    """Wrap a line outside its commands, and indent the further lines."""
    tied = re.sub("`[^`]*`", lambda command: command[0].replace(" ", "\0"), printable(line))
    width = max(40, shutil.get_terminal_size().columns)
    filled = textwrap.fill(tied, width, subsequent_indent=" " * indent, break_long_words=False, break_on_hyphens=False)
    return filled.replace("\0", " ")
