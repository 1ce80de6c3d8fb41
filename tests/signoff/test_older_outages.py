"""Counting held requests as an outage makes no run worse than an older baseline, and puts no step into a trend."""

import shutil
from dataclasses import replace

import pytest

from chaosblink.judgement.checkers import client_outage
from chaosblink.publish.snapshots import snapshot_of
from chaosblink.recording import snapshot
from chaosblink.recording.files import FIGURES, VERDICTS
from chaosblink.recording.round_rules import CURRENT_RELEASE
from chaosblink.recording.snapshot import WITH_HELD
from chaosblink.report.comparison_answer import answer_comparison
from chaosblink.report.trend_view import trend_view
from chaosblink.signoff import gate, trend
from chaosblink.signoff.comparison import compare
from tests.support.signoff.figures import SLOW, SOUND, run
from tests.support.signoff.runs import EXPERIMENT, _quick_reports, call, edit  # noqa: F401
from tests.support.synthetic_run import build

WRITES = f"{EXPERIMENT}/vault-writes-back"


def with_held(taken):
    return replace(taken, figures={key: replace(each, outage_rule=WITH_HELD) for key, each in taken.figures.items()})


def test_a_run_is_measured_again_as_its_older_baseline_was(tmp_path, monkeypatch):
    new = build(tmp_path / "new", [EXPERIMENT], 1)
    round_file = new / EXPERIMENT / "round-01/round.json"
    edit(round_file, lambda facts: facts.update(rules=[0, 7]))
    (new / VERDICTS).unlink(missing_ok=True)
    older = replace(snapshot_of(new), wall="2020-01-01T00:00:00+00:00")
    edit(round_file, lambda facts: facts.update(rules=CURRENT_RELEASE))
    # As if requests had been held for 2 s before the first of them failed.
    usual = client_outage.Outage.ms.fget
    monkeypatch.setattr(client_outage.Outage, "ms", property(lambda self: usual(self) and usual(self) + 2000))
    [before], [now] = older.figures[WRITES].rounds, snapshot_of(new).figures[WRITES].rounds
    assert now > before + 1500

    def baseline(ms):
        (folder := tmp_path / str(ms)).mkdir()
        figures = older.figures | {WRITES: replace(older.figures[WRITES], rounds=[ms] * 200)}
        snapshot.write(folder / FIGURES, replace(older, figures=figures))
        return folder

    same, quicker = baseline(before), baseline(100)
    assert call(0, "compare", same, new, "--few-rounds").startswith("NOT WORSE")
    call(0, "report", new, "--baseline", same, "--few-rounds")
    assert "count only failed requests" in call(1, "compare", quicker, new)
    assert snapshot_of(new).figures[WRITES].rounds == [now]

    (only_figures := tmp_path / "figures").mkdir()
    shutil.copy(new / FIGURES, only_figures)
    assert "Make a new baseline" in call(2, "compare", same, only_figures)


@pytest.mark.parametrize("new", [run(SLOW), run([7000] * 6, verdict="fail"), run([1000] * 6)])
def test_a_change_between_two_rules_is_not_comparable(new):
    assert answer_comparison(compare(run(SOUND), with_held(new))).word == "CANNOT TELL"
    assert answer_comparison(compare(with_held(run(SOUND)), with_held(new))).word != "CANNOT TELL"


def test_the_search_for_a_drift_starts_anew():
    first, later = run(SOUND), with_held(run([1.5 * ms for ms in SOUND]))
    assert not gate.find_drift(first, later, later).changes
    assert gate.find_drift(with_held(first), later, later).changes
    assert gate.with_new_figures(first, later).figures == later.figures


def test_a_trend_charts_only_the_outages_of_one_rule():
    runs = [run(SOUND), with_held(run(SLOW, minute=1)), with_held(run(SLOW, minute=2))]
    view = trend_view(runs[-1], [*map(trend.entry_of, runs)])
    [chart] = view["charts"]["A kill"]
    assert (chart["values"], view["omits_outages"]) == ("5,650; 5,650", True)
    assert view["runs"][1][-1] == "outages now include held requests"
