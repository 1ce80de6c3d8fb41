"""The table for times of docs/measuring.md, row by row. checkers/test_late_times.py applies it to recordings."""

import pytest

from chaosblink.judgement.late_rules import LateRule, Timing, decide

MANUAL = {
    "within its bound, on any machine": (Timing("pass", "pass", no_idle_cpu=True), "pass"),
    "late on a quick machine": (Timing("fail", only_late=True), "fail"),
    "up to twice its bound on a slow machine": (Timing("fail", with_allowance="pass"), "not timed"),
    "later than that, with idle CPU": (Timing("fail", with_allowance="fail", only_late=True), "fail"),
    "later than that, without idle CPU": (Timing("fail", "fail", no_idle_cpu=True, only_late=True), "too small"),
    "a retry storm": (Timing("fail", "fail", no_idle_cpu=True, only_late=True, stayed_down=True), "fail"),
    "late, on cores that were full before": (Timing("fail", "fail", full_before=True, only_late=True), "not timed"),
    "a prompt error on such cores": (Timing("fail", "fail", full_before=True), "fail"),
    "a retry storm on such cores": (Timing("fail", "fail", full_before=True, only_late=True, stayed_down=True), "fail"),
    "less late, without idle CPU": (Timing("fail", "pass", no_idle_cpu=True, only_late=True), "not timed"),
    "a prompt error, even without idle CPU": (Timing("fail", "fail", no_idle_cpu=True, only_late=False), "fail"),
    "evidence is missing on a quick machine": (Timing("unknown"), "unknown"),
    "evidence is missing on a slow machine": (Timing("unknown", "fail", no_idle_cpu=True, only_late=True), "unknown"),
    "only a slow machine's timeouts hid the answer": (Timing("unknown", with_allowance="pass"), "not timed"),
    "the recording cannot show that more time was enough": (Timing("fail", with_allowance="unknown"), "unknown"),
}


@pytest.mark.parametrize(("time", "expected"), MANUAL.values(), ids=MANUAL)
def test_verdict(time, expected):
    rule, verdict = decide(time)
    assert verdict == expected.replace("too small", "not timed")
    assert (rule is LateRule.MACHINE_TOO_SMALL) == (expected == "too small")


def test_every_rule_has_a_row():
    assert {decide(time)[0] for time, _ in MANUAL.values()} == set(LateRule)


def test_a_time_that_even_the_allowance_cannot_judge_is_not_broken():
    assert decide(Timing("fail", with_allowance="not timed")) == (LateRule.WITHIN_ALLOWANCE, "not timed")


def test_full_cores_excuse_only_lateness():
    assert decide(Timing("fail", with_allowance="fail", no_idle_cpu=True)) == (LateRule.BEYOND_ALLOWANCE, "fail")
