"""An experiment that a default run has only once is compared by its verdicts, so it never lacks rounds."""

import pytest

from chaosblink.publish.snapshots import snapshot_of
from chaosblink.recording.files import PLAN
from chaosblink.report.comparison_answer import answer_comparison
from chaosblink.signoff.comparison import compare, rounds_needed_against
from tests.support.signoff.runs import EXPERIMENT, edit
from tests.support.synthetic_run import build


@pytest.mark.parametrize(("only_once", "answer"), [(True, "NOT WORSE"), (False, "CANNOT TELL")])
def test_one_round_is_enough_only_if_more_cannot_be_had(tmp_path, only_once, answer):
    run = build(tmp_path / "run", [EXPERIMENT], 1)
    edit(run / PLAN, lambda plan: plan["rounds"][0].update(only_once=only_once))
    taken = snapshot_of(run)
    assert answer_comparison(compare(taken, taken)).word == answer
    assert bool(rounds_needed_against(taken)) == only_once
