"""`run --gate` keeps the last run that passed or was signed, and a run names the package that it needs."""

import shutil
from types import SimpleNamespace

import pytest

from chaosblink.instances import PlatformError
from chaosblink.judgement.deciding.outcome import decide
from chaosblink.publish import baselines, earlier
from chaosblink.publish.earlier import EarlierRuns
from chaosblink.publish.outputs import judge_and_report
from chaosblink.publish.signed_scope import scope_of_verdicts
from chaosblink.publish.snapshots import snapshot_of
from chaosblink.recording import circumstances
from chaosblink.signoff import comparison
from tests.support.signoff.figures import SOUND
from tests.support.signoff.figures import run as figures
from tests.support.signoff.runs import EXPERIMENT, _quick_reports, call, edit, keys  # noqa: F401
from tests.support.synthetic_run import build
from tests.support.verdicts import a_verdict


@pytest.fixture(scope="module")
def sound(tmp_path_factory):
    return build(tmp_path_factory.mktemp("sound"), [EXPERIMENT], 1)


@pytest.mark.long
def test_only_a_pass_or_a_signature_replaces_the_baseline(sound, tmp_path, keys, monkeypatch):  # noqa: F811
    gate = tmp_path / "gate"

    def night(day):
        run = shutil.copytree(sound, tmp_path / day)
        edit(run / "run.json", lambda facts: facts.update(wall=f"2026-11-{day}T03:00:00+00:00"))
        judge_and_report(run, EarlierRuns().with_gate(gate))
        return decide(run).code, snapshot_of(gate).name

    assert night("11") == (0, "11")
    edit(gate / "figures.json", lambda each: each.update(rules={"vault-voters": "pass"}))
    assert night("12") == (1, "11")
    call(0, "sign", tmp_path / "12", "--key", keys / "own", "--waive", "nothing-is-worse", "2999-01-01", "On purpose")
    assert night("13") == (2, "11")  # the rule is accepted, but one round cannot rule out a slowdown
    monkeypatch.setattr(comparison, "has_enough_rounds", lambda *_: True)
    shutil.rmtree(tmp_path / "13")
    assert night("13") == (0, "13")
    monkeypatch.undo()
    edit(gate / "figures.json", lambda each: each["figures"][f"{EXPERIMENT}/vault-writes-back"].update(rounds=[1]))
    assert night("14") == (2, "13")


def test_a_gate_that_has_lost_its_last_figures_does_not_start_anew(tmp_path):
    (tmp_path / "first.json").write_text("{}")
    with pytest.raises(PlatformError, match=r"has lost its figures\.json"):
        EarlierRuns().with_gate(tmp_path)


def test_a_rise_of_five_percent_a_night_fails_until_it_is_signed(tmp_path, monkeypatch):
    signed = []
    monkeypatch.setattr(baselines, "last_signed_snapshot", lambda *_: signed[-1] if signed else None)
    monkeypatch.setattr(
        earlier, "decide", lambda at: SimpleNamespace(code=len(circumstances.read(at).failures), known={})
    )

    def night(number):
        folder, own = tmp_path / str(number), figures([1.05**number * ms for ms in SOUND], minute=number)
        folder.mkdir()
        gate = EarlierRuns().with_gate(tmp_path / "gate").with_signed_baseline(folder, own)
        gate.fail_if_worse(folder, own)
        gate.store_baseline_and_trend(folder, own)
        return own, " ".join(each.why for each in circumstances.read(folder).failures)

    passed = [night(number) for number in range(4)]
    signed.append(passed[-1][0])  # it had passed, so this accepts no change
    assert not any(why for _, why in [*passed, night(4), night(5)])
    own, why = night(6)
    assert why.startswith("Many small rises have added up since")
    signed.append(own)
    assert [bool(night(number)[1]) for number in range(7, 13)] == [False] * 5 + [True]


@pytest.mark.parametrize(("options", "says"), [("--gate new --confirm", "do not go"), ("--gate no/such", "of its own")])
def test_a_bad_gate_is_refused_before_the_run(tmp_path, monkeypatch, options, says):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "servers.yaml").touch()
    assert says in call(2, "run", "--platform=servers.yaml", *options.split())
    assert len([*tmp_path.iterdir()]) == 1


def test_sign_names_the_missing_package(sound, tmp_path, keys):  # noqa: F811
    run = shutil.copytree(sound, tmp_path / "run")
    (run / "promises.json").write_text('{"promises": [{"id": "back", "checker": "of_a_plug_in"}]}')
    said = call(2, "sign", run, "--key", keys / "own")
    assert (f"{run} needs the checker `of_a_plug_in`" in said, "BlinkChamber" in said) == (True, True)


@pytest.mark.parametrize(("skipped", "counts"), [(1, True), (2, False)])
def test_a_signature_rests_on_conformance_only_if_nine_tests_in_ten_ran(skipped, counts):
    words = ["not run"] * skipped + ["pass"] * (10 - skipped)
    rows = [
        a_verdict({"experiment": "conformance", "promise": "a", "verdict": word, "why": "no module"}) for word in words
    ]
    assert ("conformance" in scope_of_verdicts(rows).experiments) == counts
