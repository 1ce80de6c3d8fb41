"""The conformance step of `chaosblink run --chart`.

It applies the conformance rules to the installed servers. Later it adds their results, the chart's name and version,
and the images that ran to the folder of the chaos run, so that there is one report.

A `ConformanceReport` holds the results of all rules from one reading of the servers.
"""

from __future__ import annotations

import json
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from blinkchamber.runs import suite_results
from chaosblink.cli import conformance_reading
from chaosblink.conformance.charts import identity
from chaosblink.publish.outputs import judge_and_report
from chaosblink.recording.files import RUN
from chaosblink.recording.rule_results import FAIL, UNKNOWN
from chaosblink.report.readiness import ConformanceReport
from chaosblink.runs.rule_verdicts import verdict_on_rule
from chaosblink.system import text_files
from chaosblink.waiting import Timeout, until

SETTLES_WITHIN_S = 45.0
"""Seconds in which new servers may still find each other, although their pods are ready."""


def apply_conformance_rules(name: str, file: Path) -> ConformanceReport:
    """Read the servers until no rule is broken or the time is up, and return the last reading."""
    readings = list(conformance_reading.read_clusters(name, file))

    def holds() -> bool:
        readings.extend(conformance_reading.read_clusters(name, file))
        return readings[-1].status not in (FAIL, UNKNOWN)

    if readings[-1].status in (FAIL, UNKNOWN):
        with suppress(Timeout):
            until(holds, SETTLES_WITHIN_S, "the rules hold", every=5.0)
    return readings[-1]


@dataclass(frozen=True)
class ReportAdditions:
    """What a run's folder gets besides the results of its faults."""

    chart: identity.ChartIdentity
    readiness: ConformanceReport
    warnings: list[str]
    command: str
    """The command that repeats all of it."""

    def add_to(self, folders: list[Path], images: Iterable[identity.RanImage]) -> None:
        """Amend and publish a run. The second run of `--confirm` repeats only faults, so it gets no rules."""
        ran_images = set(images)
        for folder in folders:
            if not (folder / RUN).exists():
                continue
            if folder == folders[0]:
                self._store_rules(folder)
            identity.record(folder, self.chart, ran_images)
            facts = text_files.read_json(folder / RUN)
            facts["warnings"] = [*facts.get("warnings", []), *self.warnings]
            text_files.write_text(folder / RUN, json.dumps(facts, indent=1) + "\n")
            judge_and_report(folder)

    def _store_rules(self, folder: Path) -> None:
        """Store a verdict for each rule. Without any, the run fails."""
        if self.readiness.results:
            suite_results.store(folder, [verdict_on_rule(result, self.command) for result in self.readiness.results])
        else:
            suite_results.fail_for_absence(folder, "conformance", self.readiness.error or "no rule applies")
