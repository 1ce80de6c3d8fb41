"""Tests become verdicts, in one process and with xdist: each has a result and a reason, and no secret."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from blinkchamber.conformance.verdict_list import pytest_command_for

SUITE = """
import os
import time
import pytest

@pytest.fixture
def broken():
    raise RuntimeError("the server did not answer")

@pytest.fixture
def unclean():
    yield
    raise RuntimeError("something was left behind")

def test_every_node_votes(): pass
def test_every_redis_master_writes(record_property):
    record_property("sentence", "Every Redis master accepts writes")
    record_property("measured", 12.5)
    record_property("bound", 20)
    record_property("unit", "ms")
    time.sleep(0.3)
def test_one_is_primary(): assert 1 == 2, "two say they are"
def test_asked(broken): pass
def test_left(unclean): pass
@pytest.mark.parametrize("path", ["sys/seal"])
def test_the_policy_denies(path): pytest.skip("no vault here")
def test_12_shows(record_property): record_property("confirms_defect", 12)
def test_encrypts(record_property):
    record_property("switched_off", "tls.everywhere")
    pytest.skip("does not apply: no TLS")
def test_tells_a_secret(): assert False, "it is hunter2hunter2hunter2"
@pytest.mark.skipif("PYTEST_XDIST_WORKER" not in os.environ, reason="only a worker may die")
def test_dies(): os._exit(9)
"""
PROGRAM = """
import json, sys
import pytest
from blinkchamber.conformance.verdict_list import VerdictCollector, pytest_command_for
listed = VerdictCollector()
pytest.main([*sys.argv[1:], "-q", "-p", "no:cacheprovider", "--import-mode=importlib"], plugins=[listed])
found = listed.verdicts({b"hunter2hunter2hunter2": "redis-password"}, pytest_command_for)
print("\\n" + json.dumps([one.to_json() for one in found]))
"""


def verdicts(folder: Path, *options: str) -> dict[str, dict[str, Any]]:
    """The suite's verdicts by promise, from a process of its own."""
    place = folder / "suites" / "vault"
    place.mkdir(parents=True)
    (place / "test_conformance.py").write_text(SUITE)
    command = [sys.executable, "-c", PROGRAM, str(place), f"--rootdir={folder}", *options]
    alone = {
        name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")
    }  # of this test's worker
    done = subprocess.run(command, capture_output=True, text=True, check=True, cwd=folder, timeout=120, env=alone)
    return {one["promise"]: one for one in json.loads(done.stdout.splitlines()[-1])}


@pytest.fixture(scope="module")
def found(tmp_path_factory: pytest.TempPathFactory) -> dict[str, dict[str, Any]]:
    """In one process."""
    return verdicts(tmp_path_factory.mktemp("alone"))


@pytest.mark.parametrize(
    ("promise", "word", "why"),
    [
        ("vault/every-node-votes", "pass", ""),
        ("vault/one-is-primary", "fail", "two say they are"),
        ("vault/asked", "unknown", "the server did not answer"),
        ("vault/left", "unknown", "something was left behind"),
        ("vault/the-policy-denies[sys/seal]", "not run", "no vault here"),
        ("vault/tells-a-secret", "fail", "holds a secret (redis-password)"),
    ],
)
def test_each_verdict_has_a_result_and_a_reason(
    found: dict[str, dict[str, Any]], promise: str, word: str, why: str
) -> None:
    assert found[promise]["verdict"] == word
    assert why in found[promise]["why"]


def test_no_secret_is_shown(found: dict[str, dict[str, Any]]) -> None:
    assert "hunter2" not in json.dumps(found)


def test_a_measured_value_is_shown_with_its_bound(found: dict[str, dict[str, Any]]) -> None:
    one = found["vault/every-redis-master-writes"]
    assert (one["bound"], one["unit"], one["measured"]["max"], one["measured"]["n"]) == (20, "ms", 12.5, 1)
    assert one["sentence"] == "Every Redis master accepts writes"
    assert (one["component"], one["experiment"]) == ("vault", "conformance")


def test_each_test_has_its_own_time(found: dict[str, dict[str, Any]]) -> None:
    assert found["vault/every-redis-master-writes"]["seconds"] >= 0.3
    assert found["vault/every-node-votes"]["seconds"] < 0.3


@pytest.mark.long
def test_workers_give_the_same_verdicts_and_a_dead_worker_does_not_pass(
    found: dict[str, dict[str, Any]], tmp_path: Path
) -> None:
    parallel = verdicts(tmp_path, "-n", "2", "--dist", "loadgroup", "--max-worker-restart=0")
    assert parallel["vault/dies"]["verdict"] in ("fail", "unknown")
    words = {name: one["verdict"] for name, one in parallel.items() if name != "vault/dies"}
    assert words == {name: one["verdict"] for name, one in found.items() if name != "vault/dies"}


def test_a_shell_passes_the_repeated_tests_name_on_unchanged() -> None:
    assert (
        pytest_command_for("a.py::test_it[vault-${POD_NAME} first]")
        == "pytest 'a.py::test_it[vault-${POD_NAME} first]'"
    )


def test_a_test_without_a_sentence_is_shown_by_its_name(found: dict[str, dict[str, Any]]) -> None:
    assert found["vault/the-policy-denies[sys/seal]"]["sentence"] == "The policy denies (sys/seal)"


def test_a_confirmed_defect_and_a_protection_that_is_off_are_facts(found: dict[str, dict[str, Any]]) -> None:
    def facts(promise: str) -> list[tuple[str, str]]:
        return [(fact["what"], fact["detail"]) for fact in found[promise]["facts"]]

    assert (found["vault/12-shows"]["verdict"], facts("vault/12-shows")) == ("pass", [("confirms_defect", "12")])
    assert found["vault/encrypts"]["verdict"] == "not run"
    assert facts("vault/encrypts") == [("does_not_apply", "no TLS"), ("switched_off", "tls.everywhere")]
    assert facts("vault/every-node-votes") == []
