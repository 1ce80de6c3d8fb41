"""The answer of `chaosblink conformance`: for the terminal, and as a page, JUnit and JSON."""

from __future__ import annotations

import datetime
import json
import re
import shutil
import textwrap
import xml.etree.ElementTree as ElementTree
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import click
import msgspec

from chaosblink import __version__, text_files
from chaosblink.judgement._forecast import WORKS, Forecast, forecasts
from chaosblink.judgement.rule_results import FAIL, NOT_CHECKED, OFF, PASS, QUESTIONS, UNKNOWN, RuleResult, to_json
from chaosblink.report.junit import _plain, _write
from chaosblink.report.publish import write_page
from chaosblink.terminal import is_verbose

FORMAT = 1
VERDICTS = {FAIL: "NOT READY", UNKNOWN: "UNKNOWN", NOT_CHECKED: "INCONCLUSIVE", PASS: "READY"}
"""The first status that any rule has decides."""
COUNTED = {FAIL: "broken", UNKNOWN: "unknown", NOT_CHECKED: "not checked", OFF: "turned off"}
COLOURS = {FAIL: "red", PASS: "green"}


@dataclass(frozen=True)
class Readiness:
    """The rules' results for one platform; `options` select that platform in a command."""

    results: list[RuleResult]
    servers: list[str]
    options: str
    began: datetime.datetime
    seconds: float
    strict: bool = False

    @property
    def status(self) -> str:
        worst = next((status for status in VERDICTS if self._with(status)), NOT_CHECKED)
        return NOT_CHECKED if worst == PASS and any(each.outcome != WORKS for each in self.forecasts) else worst

    @property
    def forecasts(self) -> list[Forecast]:
        return forecasts(self.results)

    @property
    def answer(self) -> str:
        return " ".join(each.answer for each in self.forecasts)

    @property
    def unexamined(self) -> list[str]:
        return list(dict.fromkeys(what for each in self.results for what in each.unexamined))

    @property
    def verdict(self) -> str:
        return VERDICTS[self.status]

    @property
    def exit_code(self) -> int:
        return int(any(map(self._fails, self.results)) or bool(self._without_successor()))

    @property
    def counts(self) -> str:
        found = Counter(each.status for each in self.results)
        others = "".join(f", {found[status]} {word}" for status, word in COUNTED.items() if found[status])
        return f"{found[PASS]} of {len(self.results)} rules hold{others}"

    def text(self) -> str:
        """Return the answer, the verdict, each finding, and the rules without an answer."""
        verdict = click.style(self.verdict, fg=COLOURS.get(self.status, "yellow"), bold=True)
        servers = f"{len(self.servers)} {'server' if len(self.servers) == 1 else 'servers'}"
        head = f"{verdict}   {self.counts}\n{servers} read in {self.seconds:.1f} s; nothing was written"
        held = "\n".join(_wrapped(f"✓ {each.rule}: {each.title}") for each in self._with(PASS) if is_verbose())
        head = "\n".join([*(_wrapped(each.answer) for each in self.forecasts), head])
        rest = _wrapped(f"Not examined: {'; '.join(self.unexamined)}") if self.unexamined else ""
        return "\n\n".join(filter(None, [head, *map(self._finding, self._with(FAIL)), *self._unanswered(), rest, held]))

    def write(self, folder: Path) -> Path:
        """Write the three files, and return the page."""
        try:
            folder.mkdir(parents=True, exist_ok=True)
        except OSError as error:
            raise text_files.unwritten(folder, error) from None
        stored = {
            "answer": self.answer,
            "format": FORMAT,
            "version": __version__,
            "began": self.began.isoformat(timespec="seconds"),
            "seconds": round(self.seconds, 3),
            "verdict": self.verdict,
            "exit_code": self.exit_code,
            "servers": self.servers,
            "failovers": msgspec.to_builtins(self.forecasts),
            "not_examined": self.unexamined,
            "rules": to_json(self.results),
        }
        text_files.write_text(folder / "conformance.json", json.dumps(stored, indent=2) + "\n")
        _write(self._junit(), folder)
        questions = dict.fromkeys([*QUESTIONS, *(each.question for each in self.results)])
        return write_page(folder, "readiness.html.j2", readiness=self, questions=questions, version=__version__)

    def _with(self, status: str) -> list[RuleResult]:
        return [each for each in self.results if each.status == status]

    def _fails(self, result: RuleResult) -> bool:
        return result.status in (FAIL, UNKNOWN) or (result.status == NOT_CHECKED and (self.strict or result.is_vital))

    def _without_successor(self) -> list[Forecast]:
        """Return the forecasts that fail the command although none of their rules does."""
        failed = {each.store for each in self.results if self._fails(each)}
        return [
            each for each in self.forecasts if each.outcome != WORKS and not (each.is_waived or each.store in failed)
        ]

    def _finding(self, result: RuleResult) -> str:
        lines = [f"✗ {result.rule}: {result.why}", f"  Effect: {result.effect}", f"  Fix: {result.fix}"]
        return "\n".join([*map(_wrapped, lines), f"  {self._proof(result)}"])

    def _proof(self, result: RuleResult) -> str:
        return f"Proof, only on a test installation: chaosblink run --platform TEST-FILE {result.experiment}"

    def _unanswered(self) -> Iterator[str]:
        """Yield one paragraph for all rules that have the same reason."""
        alike = defaultdict(list)
        for each in (*self._with(UNKNOWN), *self._with(NOT_CHECKED), *self._with(OFF)):
            alike[COUNTED[each.status].capitalize(), each.why, each.fix].append(each.rule)
        for (word, why, grant), rules in alike.items():
            lines = [f"{word}: {', '.join(rules)}", f"  Reason: {why}", grant and f"  To check it: {grant}"]
            yield "\n".join(map(_wrapped, filter(None, lines)))

    def _junit(self) -> ElementTree.Element:
        suites = ElementTree.Element("testsuites", name="chaosblink")
        suite = ElementTree.SubElement(suites, "testsuite", name="conformance")
        for each in self.results:
            time, line = f"{self.seconds / len(self.results):.3f}", _plain(f"{each.status}: {each.line()}")
            case = ElementTree.SubElement(suite, "testcase", classname=each.component, name=each.rule, time=time)
            if self._fails(each):
                proof = _plain(f"\n{self._proof(each)}") if each.status == FAIL else ""
                ElementTree.SubElement(case, "failure", type=each.status, message=line).text = line + proof
            elif each.status != PASS:
                ElementTree.SubElement(case, "skipped", message=line).text = line
        for forecast in self._without_successor():
            case = ElementTree.SubElement(suite, "testcase", classname=forecast.store, name="successor", time="0")
            ElementTree.SubElement(case, "failure", type=UNKNOWN, message=_plain(forecast.answer))
        return suites


def _wrapped(line: str) -> str:
    """Wrap a line outside its commands, and replace control characters, which a server's names may hold."""
    printable = re.sub(r"[\x00-\x1f\x7f-\x9f]", "?", line)
    tied = re.sub("`[^`]*`", lambda command: command[0].replace(" ", "\0"), printable)
    width = max(40, shutil.get_terminal_size().columns)
    filled = textwrap.fill(tied, width, subsequent_indent="    ", break_long_words=False, break_on_hyphens=False)
    return filled.replace("\0", " ")
