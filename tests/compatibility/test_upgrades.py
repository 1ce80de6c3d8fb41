"""What an earlier release stored in another shape is upgraded when it is read."""

import json

import pytest

from chaosblink.judgement.verdicts import write_verdicts
from chaosblink.recording import stored_promises
from chaosblink.recording.round_rules import CURRENT_RELEASE, predates_current_rules
from tests.support.synthetic_run import build


@pytest.mark.parametrize(
    ("version", "facts", "is_earlier"),
    [
        ("0.7.0", {"rules": [0, 7]}, True),
        ("0.1.0", {"component": "vault"}, True),
        ("0.7.0", {"rules": list(CURRENT_RELEASE)}, False),
        ("0.7.0", {"rules": "damaged"}, False),
        ("0.7.0", {}, False),
        ("0.10.0", {"component": "vault"}, False),
        (None, {"component": "vault"}, False),
    ],
)
def test_a_run_is_of_an_earlier_release_only_if_all_its_files_say_so(version, facts, is_earlier):
    assert predates_current_rules({"chaosblink": version}, [facts]) == is_earlier


@pytest.mark.parametrize(
    ("version", "broken", "promise", "verdict"),
    [
        ("0.7.0", "slow", "vault-writes-back", "pass"),
        ("0.7.0", "lost", "nothing-acknowledged-is-lost", "fail"),
        ("0.8.0", "slow", "vault-writes-back", "pass"),
        ("0.9.0", "slow", "vault-writes-back", "fail"),
    ],
)
def test_only_the_times_of_an_earlier_release_keep_a_stored_pass(tmp_path, version, broken, promise, verdict):
    run = build(tmp_path, ["vault-leader-kill"], rounds=1, broken=broken)
    (run / "run.json").write_text(json.dumps(json.loads((run / "run.json").read_text()) | {"chaosblink": version}))
    passed = [each | {"verdict": "pass"} for each in json.loads((run / "verdicts.json").read_text())]
    (run / "verdicts.json").write_text(json.dumps(passed))
    assert {each.promise: each.verdict for each in write_verdicts(run)}[promise] == verdict


def test_a_stored_promise_gets_the_keys_that_it_lacks():
    early = {"reason": "vault.back_within. It counts from the kill.", "in_cluster": 9}
    assert stored_promises.upgrade_entry(early) == early | {"on_hosts": 9, "bound_key": "vault.back_within"}
    today = early | {"on_hosts": None, "bound_key": None}
    assert stored_promises.upgrade_entry(today) == today
