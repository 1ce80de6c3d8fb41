"""Verdicts as JUnit XML: one test case per verdict, unknown is a failure, not run is skipped.

All readers need `time`. GitLab reads the reason from an element's text and ignores `message`; Jenkins and the reporters
for GitHub read it from `message`.
"""

from __future__ import annotations

import re
import xml.etree.ElementTree as ElementTree
from pathlib import Path
from typing import Any

from chaosblink import text_files
from chaosblink.history import HistoryError, read_events
from chaosblink.judgement.promises import of_run
from chaosblink.report.verdict_view import FAIL, NOT_RUN, NOT_TIMED, UNKNOWN, amount, read_rows, sentence, word_of

CONFORMANCE = "conformance"
"""The name of the conformance suites' verdicts, in place of an experiment's."""
_NOT_XML = re.compile("[^\t\n\r\u0020-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")


def junit(run: Path) -> Path:
    """Write junit.xml into the run folder and return its path; no verdict at all is one failing test case."""
    missing: list[str] = []
    verdicts = read_rows(run, missing)
    names = _names(run)
    suites = ElementTree.Element("testsuites", name="chaosblink")
    by_experiment: dict[str, list[dict[str, Any]]] = {}
    for verdict in verdicts or [_nothing_judged(missing)]:
        named = {"name": names.get(str(verdict.get("promise"))) or sentence(verdict)}
        by_experiment.setdefault(str(verdict.get("experiment") or "run"), []).append(verdict | named)
    for experiment, members in by_experiment.items():
        suites.append(_suite(experiment, members, _seconds(run, experiment)))
    suites.set("time", _sum_of_times(suites))
    for count in ("tests", "failures", "errors"):
        suites.set(count, str(sum(int(suite.get(count, 0)) for suite in suites)))
    ElementTree.indent(suites)
    path = run / "junit.xml"
    text_files.write_text(path, ElementTree.tostring(suites, encoding="unicode", xml_declaration=True) + "\n")
    return path


def _names(run: Path) -> dict[str, str | None]:
    """Return the released name of each promise that has another sentence now: CI systems track a test by its name."""
    target = str(_told(run / "run.json").get("target", "local"))
    return {promise.id: promise.on(target).case_name for promise in of_run(run)}


def _suite(experiment: str, verdicts: list[dict[str, Any]], seconds: float) -> ElementTree.Element:
    """Return an experiment's cases; those without a time of their own share the rounds' time, which served them all."""
    words = [word_of(verdict) for verdict in verdicts]
    counts = {"tests": len(words), "failures": words.count(FAIL) + words.count(UNKNOWN), "errors": 0}
    counts["skipped"] = words.count(NOT_RUN) + words.count(NOT_TIMED)
    suite = ElementTree.Element("testsuite", {"name": experiment} | {key: str(value) for key, value in counts.items()})
    share = seconds / max(1, len(words) - words.count(NOT_RUN))
    for verdict in verdicts:
        own = verdict.get("seconds")
        suite.append(_case(experiment, verdict, share if own is None else own))
    suite.set("time", _sum_of_times(suite))
    return suite


def _case(experiment: str, verdict: dict[str, Any], seconds: float) -> ElementTree.Element:
    word, why = word_of(verdict), _plain(str(verdict.get("why") or "no reason given"))
    time = f"{0 if word == NOT_RUN else seconds:.3f}"
    case = ElementTree.Element("testcase", classname=_plain(experiment), name=_plain(verdict["name"]), time=time)
    if word in (FAIL, UNKNOWN):
        message = f"{word}: {why}"
        ElementTree.SubElement(case, "failure", type=word, message=message).text = _plain(
            f"{message}\n{_details(verdict)}"
        )
    elif word in (NOT_RUN, NOT_TIMED):
        ElementTree.SubElement(case, "skipped", message=why).text = why
    return case


def _sum_of_times(parts: ElementTree.Element) -> str:
    return f"{sum(float(part.get('time', 0)) for part in parts):.3f}"


def _seconds(run: Path, experiment: str) -> float:
    """Return how long an experiment's rounds, or the conformance suites, took; 0 if unknown."""
    if experiment == CONFORMANCE:
        told = _told(run / "run.json").get("duration_s")
        return float(told) if isinstance(told, int | float) else 0
    return sum(map(_seconds_of_round, (run / experiment).glob("round-*")))


def _seconds_of_round(folder: Path) -> float:
    began = _told(folder / "round.json").get("monotonic_ns")
    try:
        events = read_events(folder / "timeline.jsonl")
    except (HistoryError, OSError):
        events = []
    return max(0, events[-1].at - began) / 1e9 if events and isinstance(began, int) else 0


def _told(file: Path) -> dict[str, Any]:
    try:
        told = text_files.read_json(file)
    except text_files.FileError:
        return {}
    return told if isinstance(told, dict) else {}


def _details(verdict: dict[str, Any]) -> str:
    measured, unit = verdict.get("measured") or {}, str(verdict.get("unit") or "")
    lines = [
        f"promise: {verdict.get('promise', '')}",
        f"bound: {amount(verdict.get('bound'), unit)}",
        f"configured bound: {amount(verdict.get('configured_bound'), unit)}",
        f"measured: median {amount(measured.get('median'), unit)}, max {amount(measured.get('max'), unit)}, "
        f"n {amount(measured.get('n'))}, rounds {measured.get('rounds')}",
        f"evidence: {', '.join(str(path) for path in verdict.get('evidence') or [])}",
        f"reproduce: {verdict.get('reproduce') or 'no command given'}",
    ]
    return "\n".join(lines)


def _nothing_judged(missing: list[str]) -> dict[str, Any]:
    why = "; ".join(missing) or "verdicts.json is empty"
    return {"sentence": "The run was judged", "verdict": UNKNOWN, "why": why}


def _plain(text: str) -> str:
    """Replace the control characters that XML cannot hold."""
    return _NOT_XML.sub("\ufffd", text)
