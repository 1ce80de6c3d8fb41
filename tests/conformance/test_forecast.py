"""READY needs a named successor."""

import datetime
import json
import xml.etree.ElementTree as ElementTree
from dataclasses import replace

import pytest

from chaosblink.recording.rule_results import FAIL, LOSS, NOT_CHECKED, OFF, PASS, RuleResult, Step, Successor
from chaosblink.report.clusters import ClusterReports
from chaosblink.report.readiness import ConformanceReport


def result(status, step=None, question="", **more):
    more = {"store": "db", "leaders": ("db1",), "effect": "it hurts", "experiment": "db-kill"} | more
    return RuleResult("db-rule", "db", question, "It holds", status, step=step, **more)


def readiness(*results):
    return ConformanceReport(list(results), ["db1"], "--platform live.yaml", datetime.datetime.now().astimezone(), 1.0)


NAMED = result(PASS, Step.CHOOSE, successors=(Successor("db1", ("db2",), lossless=True),))
WORKS, NOT_KNOWN = "db2 takes over and loses nothing", "it is not known whether a server takes over"


@pytest.mark.parametrize(
    ("results", "answer", "verdict", "code"),
    [
        ([NAMED], WORKS, "READY", 0),
        ([result(PASS)], NOT_KNOWN, "INCONCLUSIVE", 2),
        ([NAMED, result(NOT_CHECKED, Step.COMMIT)], NOT_KNOWN, "INCONCLUSIVE", 2),
        ([NAMED, result(NOT_CHECKED, Step.REJOIN)], WORKS, "INCONCLUSIVE", 2),
        ([NAMED, result(OFF, Step.NOTICE)], f"{WORKS}. Turned off: db-rule", "READY", 0),
        ([NAMED, result(OFF, Step.REJOIN)], WORKS, "READY", 0),
        ([result(PASS), result(OFF, Step.CHOOSE)], NOT_KNOWN, "INCONCLUSIVE", 0),
        ([NAMED, result(FAIL, Step.NOTICE, blocks=True)], "no server is sure to take over", "NOT READY", 1),
        ([NAMED, result(FAIL, Step.NOTICE)], WORKS, "NOT READY", 1),
        ([NAMED, result(FAIL, Step.NOTICE, has_gaps=True)], NOT_KNOWN, "NOT READY", 1),
        ([NAMED, result(FAIL, Step.COMMIT, blocks=True)], "db2 takes over, but it hurts", "NOT READY", 1),
        ([NAMED, result(FAIL, question=LOSS)], "db2 takes over and may lose writes", "NOT READY", 1),
        ([NAMED, result(NOT_CHECKED, question=LOSS)], "db2 takes over and may lose writes", "INCONCLUSIVE", 2),
        ([NAMED, result(OFF, question=LOSS)], "db2 takes over and may lose writes", "READY", 0),
        (
            [NAMED, result(PASS, Step.REACH, assumed=("it follows",))],
            f"{WORKS}. This assumes that it follows",
            "READY",
            0,
        ),
        ([NAMED, result(FAIL, assumed=("it logs",))], f"{NOT_KNOWN}. That depends on whether it logs", "NOT READY", 1),
    ],
)
def test_the_answer_comes_first(results, answer, verdict, code, tmp_path, monkeypatch):
    monkeypatch.setenv("COLUMNS", "200")
    found, answer = readiness(*results), f"If db1 dies, {answer}."
    assert (found.text().splitlines()[0], found.verdict, found.exit_code) == (answer, verdict, code)
    assert answer in ClusterReports([found]).write(tmp_path).read_text()
    assert next(iter(json.loads((tmp_path / "conformance.json").read_text()).items())) == ("answer", answer)
    assert ("<failure" in (tmp_path / "junit.xml").read_text()) == bool(code)


@pytest.mark.parametrize(("status", "code"), [(PASS, 2), (NOT_CHECKED, 2), (OFF, 0)])
def test_a_pass_needs_a_successor_unless_that_rule_is_off(status, code):
    assert readiness(result(PASS), result(status, Step.CHOOSE)).exit_code == code


@pytest.mark.parametrize("results", [[], [result(OFF, Step.CHOOSE)]], ids=["no rule", "all off"])
def test_no_pass_without_a_rule_that_holds(results, tmp_path):
    found = readiness(*results)
    ClusterReports([found]).write(tmp_path)
    assert (found.verdict, found.exit_code) == ("INCONCLUSIVE", 2)
    assert "<failure" in (tmp_path / "junit.xml").read_text()


def test_a_broken_cluster_outweighs_one_that_cannot_be_judged():
    ready, broken, unchecked = (readiness(NAMED, result(status)) for status in (PASS, FAIL, NOT_CHECKED))
    assert (ClusterReports([ready, unchecked]).exit_code, ClusterReports([unchecked, broken]).exit_code) == (2, 1)


def test_a_store_without_a_leader_needs_no_successor():
    found = readiness(result(PASS, store="", unexamined=("its failover",)))
    assert (found.verdict, found.exit_code) == ("READY", 0)
    assert "Not examined: its failover" in found.text()


@pytest.mark.parametrize("name", ["caf\udce9", "caf\uffff"], ids=["Latin-1", "no character"])
def test_a_files_name_spoils_no_report(name, tmp_path):
    found = replace(readiness(NAMED), cluster=name, source=f"{name}.yaml", options=f"--platform {name}.yaml")
    assert "caf" in ClusterReports([found, found]).write(tmp_path).read_text()
    assert ElementTree.parse(tmp_path / "junit.xml").find(".//property").get("value") == "caf? (caf?.yaml)"


def test_no_proof_names_the_file_that_was_checked(tmp_path):
    found = readiness(result(FAIL, why="it is wrong"))
    for text in (
        found.text(),
        ClusterReports([found]).write(tmp_path).read_text(),
        (tmp_path / "junit.xml").read_text(),
    ):
        assert "on a test installation" in text
        assert "run --platform live.yaml" not in text


@pytest.mark.parametrize("step", Step)
def test_a_rule_that_ready_needs_is_not_examined_if_it_is_off(step, tmp_path):
    found, said = readiness(NAMED, result(OFF, step)), "the rule db-rule, which is turned off"
    for text in (found.text(), ClusterReports([found]).write(tmp_path).read_text(), found.stored()["not_examined"]):
        assert (said in text) == (step <= Step.COMMIT)
