"""The files that early releases wrote open whole: today's records keep every value in them."""

import json
import shutil

import pytest
from click.testing import CliRunner

from chaosblink.cli import main
from chaosblink.injection import journal
from chaosblink.recording import snapshot
from chaosblink.recording.recorded_run import read_run
from chaosblink.recording.round_rules import RoundRules
from chaosblink.recording.traits import traits_in_event
from chaosblink.signoff import signature, trend
from tests.support.recordings.stored_values import dropped


def test_a_run_of_the_first_format_opens_whole(earlier_run):
    run = read_run(earlier_run)
    rounds = [recorded for experiment in run.experiments for recorded in experiment.rounds]
    assert (run.problems, len(rounds)) == ({}, 5)
    assert not dropped(json.loads((earlier_run / "plan.json").read_text()), run.plan)
    assert not dropped(json.loads((earlier_run / "run.json").read_text()), run.facts)
    for recorded in rounds:
        assert (recorded.problems, recorded.rules) == ({}, RoundRules())
        assert not dropped(json.loads((recorded.folder / "round.json").read_text()), recorded.settings)
        held = {"history": recorded.operations, "timeline": recorded.events, "final_reads": recorded.final_reads}
        for name, records in held.items():
            assert len(records) == (recorded.folder / f"{name}.jsonl").read_text().count("\n")
        assert traits_in_event(recorded.fault_events("bitten")[0]).sudden


@pytest.mark.skipif(not shutil.which("ssh-keygen"), reason="needs ssh-keygen")
def test_a_signature_verifies_and_opens_whole(released):
    baseline, signers = released / "baseline", released / "allowed_signers"
    done = CliRunner().invoke(main, ["verify", str(baseline), "--baseline-only", "--signers", str(signers)])
    assert done.exit_code == 0, done.output
    assert not dropped(
        json.loads((baseline / "signoff.json").read_text()), signature.verified_statement(baseline, signers)
    )


def test_the_figures_of_a_baseline_open_whole(released):
    file = released / "baseline/figures.json"
    assert not dropped(json.loads(file.read_text()), snapshot.read(file, snapshot.Snapshot))


def test_a_trend_opens_whole(released):
    file = released / "trend.jsonl"
    [entry] = trend.read(file)
    assert not dropped(json.loads(file.read_text()), entry)


def test_a_faults_journal_opens_whole(released):
    [file] = (released / "state/faults").iterdir()
    entry = journal.load(file)
    assert entry.is_open
    assert not dropped(json.loads(file.read_text()), entry)


def test_a_dropped_value_is_noticed():
    stored = {"kept": [1, {"lost": 2}], "changed": 3}
    assert dropped(stored, {"kept": [1, {}], "changed": 4, "new": 5}) == [".kept.1.lost", ".changed"]
