"""Every figure of the first page is the one that the tables and graphs behind it show, on recorded runs."""

from __future__ import annotations

import html
import json
import re
import tarfile
import xml.etree.ElementTree as ElementTree
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from chaosblink.judgement.checkers.facts import format_duration
from chaosblink.publish.outputs import judge_and_report
from chaosblink.recording.files import SUMMARY
from chaosblink.report.wording import html_id

DATA = Path(__file__).parents[1] / "data"
HAND_OVER = "postgresql-switchover"
ROUNDS, LANES = "Outages in each round", "When each client was down"
RUNS = ("earlier release", "held logins", "late logins", "late logins, stored", "lost writes")


@dataclass
class Fault:
    """A fault's row in summary.json, and its section of the page."""

    row: dict[str, Any]
    section: str

    def table(self, label: str) -> list[dict[str, str]]:
        """Return a table's rows by the first line of each heading."""
        markup = re.search(rf'aria-label="{label}">(.*?)</table>', self.section, re.DOTALL)[1]
        headings = re.findall(r"<th [^>]*>([^<]*)", markup)
        rows = (re.findall(r"<td[^>]*>([^<]*)", row) for row in markup.split("<tr>")[2:])
        return [dict(zip(headings, map(html.unescape, row), strict=True)) for row in rows]

    def graph(self, title: str) -> ElementTree.Element | None:
        """Return the wide drawing of a graph."""
        drawings = re.findall(r'<div class="wide">(<svg.*?</svg>)', self.section, re.DOTALL)
        return next((ElementTree.fromstring(each) for each in drawings if f">{title}</title>" in each), None)


def unpacked(folder: Path, name: str) -> Path:
    """Return one of RUNS. The late ones are a real hand-over under a promise of 1.7 s, which only its logins miss."""
    archive = {"earlier release": "run-ebb8547", "lost writes": "run-lost-writes"}.get(name, "run-held-logins")
    with tarfile.open(DATA / f"{archive}.tar.xz") as packed:
        packed.extraction_filter = getattr(tarfile, "data_filter", None)
        packed.extractall(folder)
    run = folder / "run"
    (run / "verdicts.json").unlink(missing_ok=True)
    if name.startswith("late"):
        promises = run / "promises.json"
        promises.write_text(re.sub(r'"bound": ?6000', '"bound": 1700', promises.read_text()))
    if name.endswith("stored"):
        for file in run.glob("*/*/round.json"):
            file.write_text(json.dumps(json.loads(file.read_text()) | {"rules": [0, 7]}))
    return run


@pytest.fixture(scope="module")
def runs(tmp_path_factory: pytest.TempPathFactory) -> dict[str, dict[str, Fault]]:
    faults: dict[str, dict[str, Fault]] = {}
    for name in RUNS:
        run = unpacked(tmp_path_factory.mktemp("recorded"), name)
        page = judge_and_report(run).read_text()
        faults[name] = {
            row["experiment"]: Fault(row, page.split(f'id="{html_id(row["experiment"])}"')[1].split("</div>\n</det")[0])
            for row in json.loads((run / SUMMARY).read_text())["faults"]
        }
    return faults


def in_ms(words: str) -> float:
    number = re.search(r"([\d.]+) (m?s)", words)
    return float(number[1]) * (1 if number[2] == "ms" else 1000) if number else 0


def labels(graph: ElementTree.Element) -> list[str]:
    return graph.find("{*}desc").text.split("; ")


def bars(graph: ElementTree.Element, *colours: str) -> list[float]:
    """Return the ms that each bar of these colours stands for, by the graph's own axis."""
    ticks = {each.text: float(each.get("x")) for each in graph.findall("{*}text") if re.fullmatch(r"[\d.]+", each.text)}
    (first, left), (second, right) = list(ticks.items())[1:3]
    ms_per_pixel = 1000 * (float(second) - float(first)) / (right - left)
    fills = [f"var(--{colour})" for colour in colours]
    return [float(each.get("width")) * ms_per_pixel for each in graph.findall("{*}rect") if each.get("fill") in fills]


@pytest.mark.parametrize("service", ["writes", "logins"])
@pytest.mark.parametrize("name", RUNS)
def test_an_outage_and_its_limit_are_the_same_in_the_row_the_table_and_the_graph(runs, name, service):
    for fault in runs[name].values():
        cell = fault.row[service]
        heading = f"{service.capitalize()} down"
        column = [each.get(heading, "not measured") for each in fault.table("Figures of each round")]
        assert max(column, key=lambda words: (in_ms(words), words == "none")) == cell["figure"]
        if in_ms(cell["figure"]):
            drawn = [each for each in labels(fault.graph(ROUNDS)) if f", {service}: " in each]
            assert max(in_ms(each.partition(": ")[2]) for each in drawn) == in_ms(cell["figure"])
            assert not cell["figures"].get("promised") or all(f"(limit {cell['promised']})" in each for each in drawn)


@pytest.mark.parametrize("name", RUNS)
def test_the_bars_are_as_long_as_their_labels_say(runs, name):
    for fault in runs[name].values():
        for title, colours in ((ROUNDS, ("seg2", "fail")), (LANES, ("fail",))):
            if (graph := fault.graph(title)) is not None:
                stated = [in_ms(each.partition(": ")[2].partition("(")[0]) for each in labels(graph)]
                assert sum(bars(graph, *colours)) == pytest.approx(sum(stated), abs=110 * sum(map(bool, stated)))


@pytest.mark.parametrize("name", RUNS)
def test_the_round_that_is_drawn_in_full_has_the_longest_outage_of_the_row(runs, name):
    for fault in runs[name].values():
        longest = max((fault.row[service]["figure"] for service in ("writes", "logins")), key=in_ms)
        assert not in_ms(longest) or f"down for {longest}" in "; ".join(labels(fault.graph(LANES)))


@pytest.mark.parametrize("name", RUNS)
def test_the_counts_of_the_row_are_those_of_the_tables(runs, name):
    for fault in runs[name].values():
        stores, data = fault.table("Durability of each store"), fault.row["data"]["figures"]
        assert sum(int(each["Lost"].replace(",", "")) for each in stores) == data["lost"]
        probed = [each for each in fault.table("Figures of each prober") if each["Client"] == "login"]
        logins = fault.row["logins"]["figures"]
        assert sum(int(each["Failed"]) + int(each["Unknown"]) for each in probed) == logins["failed"]


def test_held_logins_are_an_outage_although_none_failed(runs):
    logins = runs["held logins"][HAND_OVER].row["logins"]
    assert (logins["verdict"], logins["figures"]["failed"], logins["limit"]) == ("pass", 0, "6 s")
    assert 1700 < logins["figures"]["down"] == logins["figures"]["judged"] < 2000
    assert f"login: down for {format_duration(logins['figures']['down'])}" in runs["held logins"][HAND_OVER].section


def test_a_late_time_is_drawn_as_late(runs):
    fault = runs["late logins"][HAND_OVER]
    graph = fault.graph(ROUNDS)
    assert fault.row["logins"]["verdict"] == "fail"
    assert [", late" in each for each in labels(graph)] == [False, True]
    assert bars(graph, "fail") == [pytest.approx(fault.row["logins"]["figures"]["down"], abs=20)]


def test_a_stored_run_keeps_its_verdict_and_says_why_its_figure_is_beyond_the_limit(runs):
    logins = runs["late logins, stored"][HAND_OVER].row["logins"]
    assert (logins["verdict"], logins["figure"]) == ("pass", runs["late logins"][HAND_OVER].row["logins"]["figure"])
    assert any("ignored logins that only had to wait" in each for each in logins["remarks"])
