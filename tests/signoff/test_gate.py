"""What held in the baseline must hold now, and a gate passes only if it could have seen a regression."""

from dataclasses import replace

import pytest

from chaosblink.recording.snapshot import Experiment, Figure
from chaosblink.report.comparison_view import terminal_lines
from chaosblink.signoff import gate
from chaosblink.signoff.comparison import compare
from chaosblink.signoff.figure_change import WORSE
from tests.support.signoff.figures import SLOW, SOUND, run


def with_tests(*keys, verdict="pass"):
    """Return a sound run with these tests, and with their experiments."""
    sound = run(SOUND)
    tests = {key: Figure(key.partition("/")[0], key, "", None, verdict, [], False) for key in keys}
    more = {each.experiment: Experiment("", {}) for each in tests.values() if each.experiment != "conformance"}
    return replace(sound, figures=sound.figures | tests, experiments=more | sound.experiments)


@pytest.mark.parametrize(
    ("old", "new", "partial", "lost"),
    [
        ("conformance/a conformance/b", "conformance/a", True, ["conformance/b"]),
        ("conformance/a", "", False, ["conformance/a"]),
        ("conformance/a", "", True, []),
        ("conformance/a pause/a kill/a", "", False, ["kill/a"]),
        ("conformance/a", "conformance/a conformance/b", False, []),
    ],
)
def test_a_test_that_passed_may_be_missing_only_from_a_partial_run(old, new, partial, lost):
    compared = compare(with_tests(*old.split()), with_tests(*new.split()), partial)
    assert [each.key for each in compared.changes_with(WORSE)] == lost
    assert ("did not run now" in "".join(terminal_lines(compared))) == bool(lost)


def test_a_promise_that_was_kept_must_be_judged_again():
    assert [each.key for each in compare(replace(run(SOUND, SOUND), rules={}), run(SOUND)).changes_with(WORSE)] == [
        "kill/1"
    ]


def test_neither_a_failed_test_nor_an_earlier_releases_promise_is_missed():
    assert not compare(with_tests("kill/a", verdict="fail"), run(SOUND)).changes_with(WORSE)
    assert not compare(run(SOUND, SOUND), run(SOUND)).changes_with(WORSE)


@pytest.mark.parametrize(
    ("old", "new", "why"),
    [
        ({"saves": "pass"}, {"saves": "fail"}, ["it held before, and fails now"]),
        ({"saves": "pass"}, {}, ["it held before, and was not checked now"]),
        ({"saves": "pass"}, {"saves": "pass", "new": "fail"}, []),
        ({"saves": "fail"}, {"saves": "fail"}, []),
        (None, {"saves": "fail"}, []),
        ({"saves": "pass"}, None, []),
    ],
)
def test_a_rule_that_held_must_still_hold(old, new, why):
    compared = compare(replace(run(SOUND), rules=old), replace(run(SOUND), rules=new))
    assert [each.why for each in compared.changes_with(WORSE)] == why
    assert ("    “The rule saves”" in terminal_lines(compared)) == bool(why)


@pytest.mark.parametrize(
    ("old", "new", "options", "obstacle"),
    [
        (run(SOUND), run(SOUND), {}, ""),
        (run(SOUND[:2]), run(SLOW[:2]), {}, "3 rounds"),
        (run(SOUND[:2]), run(SLOW[:2]), {"timed": False}, ""),
        (run(SOUND), run(SOUND, others=0.9), {}, "saturated"),
        (run(SOUND), run(SOUND, others=0.9), {"known": ["kill/0"]}, "saturated"),
        (run(SOUND), run(SOUND, others=0.9), {"timed": False}, ""),
        (run(SOUND), run(SOUND, verdict="not timed"), {"timed": False}, "too slow"),
        (run(SOUND), run(SOUND, verdict="not timed"), {"known": ["kill/0"]}, ""),
        (run(SOUND, verdict="not timed"), run(SOUND), {}, ""),
        (run(SOUND, verdict="unknown"), run(SOUND), {}, ""),
        (run(SOUND), replace(run(SOUND), rates={"pace": "4"}), {}, "different rates"),
        (run([0] * 6), replace(run([0] * 6), rates={"pace": "4"}), {}, "different rates"),
        (run(SOUND), replace(run(SOUND), rates={"pace": "4"}), {"timed": False}, ""),
        (with_tests("pause/a"), run(SOUND), {}, "lacks its experiment"),
        (with_tests("pause/a"), run(SOUND), {"partial": True}, ""),
        (replace(run(SOUND), target="other"), run(SOUND), {"timed": False}, "targets differ"),
    ],
)
def test_a_gate_names_why_it_could_miss_a_regression(old, new, options, obstacle):
    found = gate.compare_strictly(old, new, **{"known": [], "timed": True} | options).obstacle
    assert (obstacle in found, bool(found)) == (True, bool(obstacle))


def test_a_known_failure_may_not_get_worse():
    assert gate.compare_strictly(run(SOUND), run(SLOW), ["kill/0"], timed=False).changes_with(WORSE)


def test_a_drift_must_be_large_and_show_in_two_runs():
    def drifted(last, new):
        nights = (run([factor * ms for ms in SOUND]) for factor in (1, last, new))
        return [each.key for each in gate.find_drift(*nights).changes]

    assert (drifted(1.23, 1.29), drifted(1.15, 1.22), drifted(1, 1.6)) == (["kill/0"], [], [])


def test_a_figure_that_is_new_joins_the_first_baseline():
    joined = gate.with_new_figures(run(SOUND), run(SLOW, SLOW))
    assert [each.rounds for each in joined.figures.values()] == [SOUND, SLOW]
