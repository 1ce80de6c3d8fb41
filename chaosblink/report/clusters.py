"""The answer of `chaosblink conformance` for all clusters of one call: one table, one exit code, one set of files."""

from __future__ import annotations

import json
import re
import xml.etree.ElementTree as ElementTree
from dataclasses import dataclass
from pathlib import Path

import click
from prometheus_client import CollectorRegistry, Gauge, generate_latest

from chaosblink import __version__
from chaosblink.recording import run_facts
from chaosblink.recording.files import JUNIT, PAGE
from chaosblink.recording.rule_results import FAIL, PASS, QUESTIONS, UNKNOWN
from chaosblink.report.junit import write_suites
from chaosblink.report.page import write_page
from chaosblink.report.readiness import COLOURS, FORMAT, VERDICTS, ConformanceReport, printable
from chaosblink.system import text_files
from chaosblink.system.terminal import aligned

JSON, METRICS = "conformance.json", "conformance.prom"
_PREFIX = "chaosblink_conformance"


def withdraw(folder: Path) -> None:
    """Remove an earlier answer, so that not even a killed call leaves READY. Metrics that keep an alert firing stay."""
    if not any((folder / name).is_file() for name in (JSON, METRICS)) or run_facts.exists(folder):
        return
    try:
        if (metrics := folder / METRICS).is_file():
            kept = re.sub(rf"(?m)^{_PREFIX}_(ready.* 1|exit_code.* 0)\.0\n", "", metrics.read_text("utf-8", "replace"))
            metrics.unlink()  # this works on a full disk
        else:
            kept = ""
        for name in (PAGE, JUNIT, JSON):
            (folder / name).unlink(missing_ok=True)
    except OSError as error:
        raise text_files.unwritten(folder, error) from None
    text_files.write_text(metrics, kept)


@dataclass(frozen=True)
class Clusters:
    """The readiness of each cluster."""

    every: list[ConformanceReport]

    @property
    def worst(self) -> ConformanceReport:
        return self.worst_first[0]

    @property
    def worst_first(self) -> list[ConformanceReport]:
        return sorted(self.every, key=lambda each: list(VERDICTS).index(each.status))

    @property
    def exit_code(self) -> int:
        """1 if any cluster has failed, even if another cannot be judged."""
        codes = {each.exit_code for each in self.every}
        return 1 if 1 in codes else max(codes)

    @property
    def counts(self) -> str:
        return f"{sum(each.status == PASS for each in self.every)} of {len(self.every)} clusters are ready"

    def text(self) -> str:
        """Return the table, and then each cluster's details. A single cluster needs no table."""
        if len(self.every) == 1:
            return self.worst.text()
        details = [f"== {printable(each.title)}\n{each.text()}" for each in self.every if not each.error]
        return "\n\n".join(["\n".join([*self._rows(), self.counts]), *details])

    def write(self, folder: Path) -> Path:
        """Write the four files, and return the page. The JSON comes first, because `withdraw` looks for it."""
        try:
            folder.mkdir(parents=True, exist_ok=True)
        except OSError as error:
            raise text_files.unwritten(folder, error) from None
        stored, suites = [each.stored() for each in self.every], ElementTree.Element("testsuites", name="chaosblink")
        whole = {"format": FORMAT, "version": __version__, "verdict": self.worst.verdict, "exit_code": self.exit_code}
        content = whole | {"clusters": stored} if stored[1:] else stored[0]
        text_files.write_text(folder / JSON, json.dumps(content, indent=2) + "\n")
        suites.extend(each.suite(among_others=len(self.every) > 1) for each in self.every)
        write_suites(suites, folder)
        text_files.write_text(folder / METRICS, self._metrics())
        questions = dict.fromkeys([*QUESTIONS, *(one.question for each in self.every for one in each.results)])
        return write_page(folder, "readiness.html.j2", clusters=self, questions=questions, version=__version__)

    def _rows(self) -> list[str]:
        rows = [("cluster", "verdict", "answer")]
        for each in self.every:
            verdict = click.style(each.verdict, fg=COLOURS.get(each.status, "yellow"), bold=True)
            rows.append((printable(self.name_of(each)), verdict, printable(each.answer or each.counts)))
        return aligned(rows)

    def name_of(self, one: ConformanceReport) -> str:
        """Return a cluster's name, with its source if another has the same."""
        return one.title if sum(each.cluster == one.cluster for each in self.every) > 1 else one.cluster

    def _metrics(self) -> str:
        registry = CollectorRegistry()

        def gauge(name: str, meaning: str, *labels: str) -> Gauge:
            return Gauge(f"{_PREFIX}_{name}", meaning, ("cluster", "source", *labels), registry=registry)

        ready, code = gauge("ready", "1 if the verdict is READY."), gauge("exit_code", "The cluster's own exit code.")
        began = gauge("timestamp_seconds", "When the cluster was read.")
        failed = gauge("rule_failed", "1 if the rule is broken, or its question has failed.", "rule")
        for each in sorted(self.every, key=lambda one: (one.exit_code, one.status != PASS)):  # the worst twin counts
            labels = printable(each.cluster), printable(each.source)
            ready.labels(*labels).set(each.verdict == VERDICTS[PASS])
            code.labels(*labels).set(each.exit_code)
            began.labels(*labels).set(int(each.began.timestamp()))
            for result in (one for one in each.results if one.status in (PASS, FAIL, UNKNOWN)):
                failed.labels(*labels, result.rule).set(result.status != PASS)
        return generate_latest(registry).decode()
