"""A setting that no rule judges is named, and READY needs a reason for it."""

import datetime
import json
from dataclasses import replace
from types import SimpleNamespace

import pytest

from chaosblink.components.questions import Answer
from chaosblink.components.rules import TAKEOVER, NotUnderstood, Rule, Step, Successor, not_understood
from chaosblink.conformance.rule_outcome import apply_rule
from chaosblink.instances import PlatformError
from chaosblink.judgement.checkers import readiness as in_a_round
from chaosblink.platforms.file import platform_file
from chaosblink.recording import readiness as stored
from chaosblink.report.clusters import ClusterReports
from chaosblink.report.readiness import ConformanceReport
from tests.support.user_commands import written

HOOK = [NotUnderstood("hook", "db1", "it may refuse"), NotUnderstood("hook", "db2", "it may refuse")]


def readiness(*said, off=None):
    found = [Successor("db1", ("db2",)), *said]
    rule = Rule("db-understood", TAKEOVER, "It holds", "it hurts", "mend it", "db-kill", lambda _: found, Step.CHOOSE)
    servers = SimpleNamespace(
        answers={"db1": Answer("primary")},
        gaps=[],
        leaders=[],
        is_endpoint=False,
        component=SimpleNamespace(leading=""),
    )
    result = replace(apply_rule(rule, [servers], (), off or {}), store="db")
    return ConformanceReport([result], ["db1"], "", datetime.datetime.now().astimezone(), 1.0)


def test_only_an_unknown_setting_off_its_default_is_named():
    settings = {"db1": {"judged": 1, "usual": "On", "empty": {}, "changed": 0, "new": False}}
    found = not_understood(settings, {"judged"}, {"usual": "on", "changed": 5})
    assert list(found) == [NotUnderstood("changed", "db1"), NotUnderstood("new", "db1")]


def test_it_makes_the_verdict_inconclusive(tmp_path):
    found, named = readiness(*HOOK), "hook on db1, db2 (it may refuse)"
    assert (readiness().verdict, found.verdict, found.exit_code) == ("READY", "INCONCLUSIVE", 2)
    assert "`rules_off: {db-understood/hook: REASON}`" in found.text()
    for text in (
        found.text(),
        ClusterReports([found]).write(tmp_path).read_text(),
        (tmp_path / "junit.xml").read_text(),
    ):
        assert named in text
    assert json.loads((tmp_path / "conformance.json").read_text())["not_understood"] == [named]


def test_a_reason_turns_off_only_its_own_name():
    off = {"db-understood/hook": "We test it."}
    found = readiness(*HOOK, off=off)
    assert (found.verdict, found.unexamined) == ("READY", ["hook on db1, db2, which is turned off (We test it.)"])
    found = readiness(*HOOK, NotUnderstood("a `b`: c"), off=off)
    assert (found.verdict, found.not_understood) == ("INCONCLUSIVE", ["a `b`: c"])
    assert "{db-understood/a__b___c: REASON}" in found.text()


def test_a_finding_does_not_hide_it():
    found = readiness(*HOOK, "it is wrong")
    assert found.verdict == "NOT READY"
    assert "Not understood by db-understood: hook on db1, db2" in found.text()


def test_it_does_not_put_a_round_in_doubt_as_a_missing_right_does():
    [before], [after] = readiness().results, readiness(*HOOK).results
    for now, doubts in ((after, 0), (replace(after, not_understood=()), 1)):
        assert (
            len(in_a_round.rules_in_doubt(stored.Readiness(stored.Reading([before]), stored.Reading([now])))) == doubts
        )


def test_a_platform_file_names_it_after_a_rule(tmp_path):
    def read(key):
        content = {"redis": {"containers": ["redis1"]}, "rules_off": {key: "We test it."}}
        return platform_file.read(written(tmp_path, content), only_read=True).content["rules_off"]

    assert read("redis-candidate/a.b") == {"redis-candidate/a.b": "We test it."}
    with pytest.raises(PlatformError, match="there is no rule 'redis-nothing'"):
        read("redis-nothing/a.b")
