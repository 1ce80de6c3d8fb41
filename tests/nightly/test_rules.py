"""Each rule of a night objects to its own shortfall, and to no other."""

import re
from dataclasses import replace

import pytest

from chaosblink.system.locations import ROOT
from nightly import rules
from nightly.parts import Size
from nightly.rules import FAILED, INCOMPLETE, PASSED, Criterion, Reply, Scope

ASKED = Scope("abc", "2.4", {"edge": "2"}, {"kill": 20, "pause": 1}, 22, conformance=True)


@pytest.mark.parametrize(
    ("recorded", "unmet"),
    [
        ({}, {}),
        ({"load": 44, "rounds": {"kill": 21, "pause": 1}}, {}),
        ({"commit": "abd"}, {"same-code": ["commit"]}),
        ({"subject": ""}, {"same-code": ["subject"]}),
        ({"values": {"edge": "3"}}, {"same-values": ["edge"]}),
        ({"values": {}}, {"same-values": ["edge"]}),
        ({"rounds": {"kill": 19}}, {"all-rounds": ["kill", "pause"]}),
        ({"load": 21.9}, {"full-load": ["load"]}),
        ({"strict": False}, {"strict": ["strict"]}),
        ({"conformance": False}, {"conformance-ran": ["conformance"]}),
    ],
)
def test_a_recording_must_have_what_was_asked(recorded, unmet):
    assert rules.out_of_scope(ASKED, replace(ASKED, **recorded)) == unmet


def test_what_was_not_asked_is_not_missed():
    assert rules.out_of_scope(Scope(), Scope()) == {}


def test_only_a_fault_of_the_platform_fails_a_part():
    assert {rule for rule in Criterion if rules.word_for(rule) == FAILED} == {
        "steps-pass",
        "promises-kept",
        "nothing-is-worse",
    }
    words = [rules.word_for(rules.of_verdict(each)) for each in ("fail", "not timed", "unknown")]
    assert words == [FAILED, INCOMPLETE, INCOMPLETE]
    assert [rules.worst([PASSED, INCOMPLETE]), rules.worst([INCOMPLETE, FAILED])] == [INCOMPLETE, FAILED]


@pytest.mark.parametrize(
    ("words", "is_short", "reply"),
    [
        ({}, False, Reply.NOT_ASKED),
        ({"gate": FAILED}, True, Reply.NO),
        ({"gate": PASSED}, False, Reply.PARTS_MISSING),
        ({"gate": PASSED, "local": INCOMPLETE}, True, Reply.PARTS_MISSING),
        ({"gate": PASSED, "local": PASSED}, True, Reply.SHORT_NIGHT),
        ({"gate": PASSED, "local": PASSED}, False, Reply.YES),
    ],
)
def test_a_question_needs_every_part_in_full(words, is_short, reply):
    assert rules.reply(words, ["gate", "local"], is_short=is_short) is reply


@pytest.mark.parametrize(
    ("larger", "smaller"), [(Size(), Size(3)), (Size(), Size(only=("a",))), (Size(only=("a", "b")), Size(only=("a",)))]
)
def test_a_smaller_night_is_no_baseline(larger, smaller):
    assert (larger.covers(smaller), smaller.covers(larger)) == (True, False)


def test_scripts_and_waivers_can_rely_on_the_guide():
    guide = (ROOT / "docs/guides/nightly.md").read_text()
    assert [rule for rule in Criterion if not re.search(rf"`{rule}`.* {rules.word_for(rule)} \|", guide)] == []
    assert all(f"{code} for {word}" in guide for word, code in rules.CODES.items())
