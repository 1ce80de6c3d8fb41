"""The rank test against its definition, and what a comparison and a trend make of two or more runs."""

import codecs
import random
import tracemalloc
from dataclasses import replace
from itertools import combinations

import pytest

from chaosblink.recording import snapshot
from chaosblink.recording.snapshot import Figure
from chaosblink.report import highest_load
from chaosblink.report.comparison_answer import answer_comparison
from chaosblink.report.comparison_view import change_rows, summary_lines, terminal_lines
from chaosblink.report.trend_view import trend_view
from chaosblink.signoff import rank_test, trend
from chaosblink.signoff.comparison import compare
from chaosblink.system.text_files import FileError
from tests.support.signoff.figures import SLOW, SOUND, run


@pytest.mark.parametrize("seed", range(12))
def test_p_is_the_share_of_all_splits_that_are_as_extreme(seed):
    chance = random.Random(seed)
    old, new = ([chance.randrange(6) for _ in range(chance.randint(1, 6))] for _ in range(2))

    def lead(group):
        return sum((one > other) - (one < other) for one in group for other in old + new)

    splits = [lead(group) for group in combinations(old + new, len(new))]
    found = rank_test.rank_test(old, new)
    assert found.p_greater == sum(each >= lead(new) for each in splits) / len(splits)
    assert found.p_less == sum(each <= lead(new) for each in splits) / len(splits)
    assert found.delta == pytest.approx(lead(new) / len(old) / len(new))


def test_the_approximation_is_close_to_the_exact_test(monkeypatch):
    old, new = range(20), [each + 3.5 for each in range(20)]
    exact = rank_test.rank_test(old, new)
    monkeypatch.setattr(rank_test, "EXACT_PAIRS", 0)
    assert rank_test.rank_test(old, new).p_greater == pytest.approx(exact.p_greater, rel=0.03)


def test_holm_never_ranks_a_greater_p_first():
    assert rank_test.holm_correction({"a": 0.04, "b": 0.01, "c": 0.03}) == pytest.approx(
        {"a": 0.06, "b": 0.03, "c": 0.06}
    )


@pytest.mark.parametrize(("figures", "needed"), [(1, 3), (3, 4), (4, 5), (12, 5), (13, 6), (46, 6)])
def test_a_slowdown_is_found_with_the_stated_rounds_and_not_with_fewer(figures, needed):
    for rounds, word in ((needed, "worse"), (needed - 1, "too few rounds")):
        others = [SOUND[:rounds]] * (figures - 1) + [[0] * rounds] * 50
        compared = compare(run(SOUND[:rounds], *others), run(SLOW[:rounds], *others))
        assert compared.changes[0].word == word
        assert compared.needed == needed
    assert answer_comparison(compared).line.endswith("1 figure is suspect.")


def test_a_comparison_says_that_a_new_promise_is_broken_and_that_a_baseline_is_later():
    old = replace(run(SOUND, verdict="fail", minute=1), signed_by="someone")
    compared = compare(old, run(SOUND, SLOW, verdict="fail"))
    assert "compared with the later run" in answer_comparison(compared).line
    assert [(row.word, row.why) for row in change_rows(compared) if row.has_changed] == [
        ("new", "the promise is broken")
    ]
    assert "      the promise is broken" in terminal_lines(compared)


def test_the_worst_changes_come_first_each_with_its_fault():
    def times(*factors):
        return run(*([factor * ms for ms in SOUND[:3]] for factor in factors))

    old, new = times(1, 1, 1, 1, 1, 1), times(1, 1.3, 3, 1.6, 5, 1)
    new.figures["kill/5"] = replace(new.figures["kill/5"], verdict="fail")
    compared = compare(old, new)
    assert [(row.key, row.word) for row in change_rows(compared)] == [
        ("kill/5", "newly broken"),
        ("kill/4", "worse"),
        ("kill/2", "worse"),
        ("kill/3", "suspect"),
        ("kill/1", "suspect"),
        ("kill/0", "too few rounds"),
    ]
    assert answer_comparison(compared).line.startswith(
        "WORSE: 1 promise broke and 2 figures got worse since the earlier run of"
    )
    assert summary_lines(compared)[1].startswith("Worse: A kill. “Back”: worst round 4.7 s → 23.3 s, median 4.6 s →")
    assert summary_lines(compared)[-1] == "The report has 2 more changes."
    assert (
        "Too few rounds:" in terminal_lines(compared),
        "Too few rounds:" in terminal_lines(compared, everything=True),
    ) == (
        False,
        True,
    )


def test_a_reworded_promise_is_compared_and_shown_in_its_new_words():
    new = run(SLOW)
    new.figures["kill/0"] = replace(new.figures["kill/0"], sentence="Writes work again")
    [row] = change_rows(compare(run(SOUND), new))
    assert (row.word, row.sentence) == ("worse", "Writes work again")


@pytest.mark.parametrize(
    ("old", "new", "verdicts", "word", "worst"),
    [
        ([16_000, 16_724, 30_300], [19_000, 19_283, 19_500], ("fail", "pass"), "better", ("30.3 s", "19.5 s")),
        ([0, 0, 0], [0, 0, 900], ("pass", "fail"), "newly broken", ("0 s", "0.9 s")),
        ([10, 20, 30], [10, 20, None], ("pass", "fail"), "newly broken", ("30 ms", "not measured")),
    ],
)
def test_a_changed_verdict_is_shown_with_the_round_that_decided_it(old, new, verdicts, word, worst):
    compared = compare(run(old, verdict=verdicts[0]), run(new, verdict=verdicts[1]))
    [row] = change_rows(compared)
    assert (row.word, row.worst) == (word, " → ".join(worst))
    assert [line for line in terminal_lines(compared) if line.startswith(f"      worst round {row.worst}")]


def test_many_noisy_figures_raise_at_most_one_false_alarm_in_twenty():
    chance = random.Random(1)

    def noisy():
        return run(*([chance.uniform(1000, 5000) for _ in range(6)] for _ in range(19)))

    assert sum(bool(compare(noisy(), noisy()).changes_with("worse")) for _ in range(400)) <= 20


@pytest.mark.parametrize(
    ("old", "new", "word"),
    [
        (run(SLOW), run(SOUND), "better"),
        (run(SOUND), run([ms + 300 for ms in SOUND]), "no change found"),
        (run([10] * 6), run([200] * 6), "no change found"),
        (run([0] * 6), run([300] * 6), "worse"),
        (run(SOUND), run([*SOUND, 5900]), "no change found"),
        (run([4500]), run([None], verdict="fail"), "newly broken"),
        (run([7000], verdict="not timed"), run([7000], verdict="fail"), "newly broken"),
        (run([7000], verdict="fail"), run([4500]), "better"),
        (run([7000], verdict="fail"), run([None], verdict="fail"), "not comparable"),
        (run(SOUND), run([None], verdict="unknown"), "not comparable"),
        (run(SOUND), run(SLOW, verdict="not timed"), "not comparable"),
        (run(SOUND, others=0.6), run(SOUND), "not comparable"),
        (run(SOUND), run(SLOW, pace=1.3), "not comparable"),
        (run(SOUND), run(SLOW, pace=1.1), "worse"),
        (run([4530, 4635, 4725, 5006], pace=2.15), run([5242, 5379, 5723, 6223], pace=2.46), "not comparable"),
        (run([5242, 5379, 5723, 6223], pace=2.46), run([4530, 4635, 4725, 5006], pace=2.15), "not comparable"),
        (run(SOUND), run(SLOW, others=0.6, configured_ms=6500), "worse"),
        (run(SOUND), run(SOUND, SOUND), "new"),
        (run(SOUND, SOUND), run(SOUND), "not run"),
    ],
)
def test_what_becomes_of_a_figure(old, new, word):
    compared = compare(old, new)
    assert compared.changes[0].word == word
    assert f"{word.capitalize()}:" in terminal_lines(compared, everything=True)
    assert bool(compared.obstacle) == (word == "not comparable")


@pytest.mark.parametrize(
    ("other", "why"),
    [
        ({"target": "kubernetes"}, "targets differ"),
        ({"values": {"redis.replicaCount": "1"}}, "redis.replicaCount was 3, now 1"),
        ({"figures": {}}, "no experiment in common"),
    ],
)
def test_different_platforms_are_not_compared(other, why):
    assert why in compare(run(SOUND), replace(run(SLOW), **other)).refused


def test_a_tuned_platform_is_compared_and_its_differences_are_named():
    old = run(SOUND)
    new = replace(
        run(SLOW), versions={"redis": "8", "canary": "not told"}, values=old.values | {"redis.env.DOWN_AFTER": "3000"}
    )
    compared = compare(old, new)
    assert compared.changes_with("worse")
    assert compared.differences() == [("version of redis", "7", "8"), ("value redis.env.DOWN_AFTER", "2000", "3000")]
    assert trend.entry_of(new).changed_since(trend.entry_of(old)) == ["redis 8", "values of redis"]


def test_the_certificates_of_a_new_cluster_are_no_change():
    old, new = (replace(run(SOUND), values={"tls.caBundle": ca, "tls.caChecksum": ca}) for ca in "ab")
    assert compare(old, new).differences() == []
    assert trend.entry_of(new).changed_since(trend.entry_of(old)) == []


def test_concatenated_histories_give_the_last_thirty_runs_once_and_in_order(tmp_path):
    runs = [trend.entry_of(run(SOUND, minute=minute)) for minute in range(40)]
    trend.write(tmp_path / "a", [*runs[1::2], replace(runs[20], target="kubernetes")])
    for each in runs[::2] + runs[20:24]:
        trend.append(tmp_path / "b", each)
    (tmp_path / "both").write_bytes((tmp_path / "a").read_bytes() + (tmp_path / "b").read_bytes())
    assert trend.latest_up_to(runs[35], trend.read(tmp_path / "both")) == runs[6:36]


def test_histories_that_an_editor_saved_can_be_concatenated(tmp_path):
    runs, file = [trend.entry_of(run(SOUND, minute=minute)) for minute in range(3)], tmp_path / "a"
    trend.write(file, runs[:2])
    file.write_bytes(b"".join(codecs.BOM_UTF8 + line for line in file.read_bytes().splitlines()))
    trend.append(file, runs[2])
    assert list(trend.read(file)) == runs


def test_a_long_history_is_not_held_in_memory(tmp_path):
    one, file = replace(trend.entry_of(run(SOUND)), name="x" * 10_000), tmp_path / "a"
    trend.write(file, (replace(one, seed=f"0{number}") for number in range(300)))
    tracemalloc.start()
    assert len(trend.latest_up_to(one, trend.read(file))) == trend.MAX_RUNS
    trend.append(file, one)
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    assert peak < file.stat().st_size / 3


@pytest.mark.parametrize(
    ("line", "said"),
    [
        (b"{", "line 2"),
        (b"[1]", "line 2"),
        (b'"\xff"', "line 2"),
        pytest.param(b"[" * 5000, "line 2", id="nested"),
        ("{}".encode("utf-16"), "as UTF-8"),
        (b'{"format": 2}', "format 2"),
    ],
)
def test_a_foreign_line_is_refused(tmp_path, line, said):
    (tmp_path / "a").write_bytes(b"\n" + line + b"\n")
    with pytest.raises(FileError, match=said):
        trend.check(tmp_path / "a")


def test_a_chart_shows_bound_worst_rounds_failures_and_changes():
    runs = [run([0]), run([100, None], verdict="fail"), replace(run([100, 3000]), versions={"redis": "8"})]
    view = trend_view(runs[-1], [*map(trend.entry_of, runs)])
    [chart] = view["charts"]["A kill"]
    assert (chart["limit"], chart["line"], view["marks"]) == ("M0 5.0h240", "5.0,51.0 235.0,28.0", "M235.0 0v56")
    assert chart["crosses"].startswith("M120.0 5m")


@pytest.mark.parametrize(
    ("capacity", "pace", "word"), [(20, 1, "worse"), (120, 1, "no change found"), (70, 2, "not comparable")]
)
def test_a_collapsed_capacity_is_worse(capacity, pace, word):
    compared = compare(replace(run(SOUND), capacity=160), replace(run(SOUND, pace=pace), capacity=capacity))
    assert compared.changes[0].word == word
    assert (f"160 → {capacity}" in "".join(terminal_lines(compared))) == (capacity < 80)


def test_lost_data_is_newly_broken_even_in_a_new_experiment():
    old, lost = run(SOUND), Figure("freeze", "Nothing is lost", "writes", 0, "fail", [50], True, about_data=True)
    assert (
        "1 promise broke"
        in answer_comparison(compare(old, replace(old, figures=old.figures | {"freeze/lost": lost}))).line
    )


@pytest.mark.parametrize(
    ("capacity", "lost", "said"), [(150, False, "No difference"), (20, False, "160 to 20"), (160, True, "its data")]
)
def test_a_search_is_worse_with_a_collapsed_capacity_or_newly_lost_data(capacity, lost, said):
    old = highest_load.LoadSearch("kill", "A kill", 160, 2, True, [highest_load.LoadStep(80, "fail", 9)], True)
    new = replace(old, capacity=capacity, steps=[highest_load.LoadStep(capacity / 2, "fail", 9, lost_data=lost)])
    told, worse = highest_load.compare_searches(old, new)
    assert said in told[-1]
    assert worse == (said != "No difference")
    assert not highest_load.compare_searches(new, new)[1]


@pytest.mark.parametrize(
    "stored",
    [
        {"offered": 22},
        {"rates": {"Locust users": "arriving with 22 requests a second"}},
        {"rates": {"Locust users": "arriving with about 50 % of the capacity"}, "capacity": 44},
    ],
)
@pytest.mark.parametrize(("now", "easier"), [(44, False), (17, False), (16, True), (0, True)])
def test_a_clearly_lower_load_fails_the_comparison(stored, now, easier):
    compared = compare(replace(run(SOUND), **stored), replace(run(SOUND), offered=now))
    assert bool(compared.obstacle) == easier
    assert (f"{now} instead of 22 requests a second" in "".join(terminal_lines(compared))) == easier


@pytest.mark.parametrize(
    ("old", "new", "word"),
    [
        (SOUND, [4400, 4450, 4480, 13500, 13400, 13600], "worse"),
        (SOUND, [4400, 4450, 4480, 4500, 13400, 13600], "no change found"),
        (SOUND, [4400, 4450, 4480, 8000, 8100, 8200], "no change found"),
        ([*SOUND[:5], 9000], [4400, 4450, 4480, 13500, 13400, 13600], "no change found"),
        ([100, 110, 120] * 2, [90, 95, 99, 900, 900, 900], "no change found"),
        ([4500] * 20, [4400] * 17 + [13500] * 3, "no change found"),
        ([4500] * 20, [4400] * 16 + [13500] * 4, "worse"),
    ],
)
def test_a_slow_tail_is_worse_unless_it_is_small_or_may_be_chance(old, new, word):
    assert compare(run(old), run(new)).changes[0].word == word


def test_a_slow_tail_is_named_and_a_slower_machine_may_explain_it():
    old, tail = run(SOUND), [4400, 4450, 4480, 13500, 13400, 13600]
    assert "worst round 4.7 s → 13.6 s" in summary_lines(compare(old, run(tail)))[0]
    assert "      3 of 6 rounds took over twice as long as the worst old one" in terminal_lines(compare(old, run(tail)))
    assert compare(old, run(tail, pace=2)).changes[0].word == "not comparable"


def test_a_baseline_with_secrets_in_its_commands_matches_a_run_without_them(tmp_path):
    stored = {"redis.start": "start --requirepass Example20Word", "redis.stop": "stop Example20Word", "redis.unit": "a"}
    snapshot.write(tmp_path / "figures.json", replace(run(SOUND), values=stored))
    old = snapshot.read(tmp_path / "figures.json", snapshot.Snapshot)
    now = {"redis.start": "start --requirepass [left out]", "redis.stop": "stop [left out]", "redis.unit": "b"}
    assert old.values["redis.start"] == now["redis.start"]
    assert compare(old, replace(run(SOUND), values=now)).differences() == [("value redis.unit", "a", "b")]
