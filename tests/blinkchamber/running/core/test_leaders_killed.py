"""The main job in short: one round of each of the three leaders, under load, and every promise about them kept."""

from __future__ import annotations

import subprocess

import pytest

from chaosblink.judgement.verdicts import read_verdicts
from chaosblink.recording.recorded_run import read_run
from chaosblink.system.locations import RUNS_FOLDER
from tests.support.running.commands import CHAOSBLINK

LEADERS = ("vault-leader-kill", "postgresql-primary-kill", "redis-master-kill")
WITHIN_S = 900
"""Three rounds with two repeats each on a busy machine, and a second run of the same length."""


def test_every_promise_is_kept_while_each_leader_is_killed_once(
    platform: str, capfd: pytest.CaptureFixture[str]
) -> None:
    chosen = [f"--experiment={leader}" for leader in LEADERS]
    before = {*RUNS_FOLDER.glob("*/verdicts.json")}
    with capfd.disabled():  # show progress and verdicts to the waiting user
        print(flush=True)
        done = subprocess.run(
            [CHAOSBLINK, "run", "--name", platform, "--rounds=1", "--confirm", *chosen],
            timeout=WITHIN_S,
            check=False,
        )
    assert done.returncode == 0
    new = [file.parent for file in {*RUNS_FOLDER.glob("*/verdicts.json")} - before]
    runs = [folder for folder in new if read_run(folder).facts["platform"] == platform]  # two after --confirm
    kept = [each for folder in runs for each in read_verdicts(folder) if each.verdict == "pass"]
    for promise in ("fault-bites", "nothing-acknowledged-is-lost"):
        assert {each.experiment for each in kept if each.promise == promise} == {*LEADERS}, promise
