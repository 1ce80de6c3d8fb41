"""A round may start while the one before it reads the stores, and never harms that one."""

from __future__ import annotations

from contextlib import ExitStack

import pytest

from chaosblink.experiments.plan import PlannedRound
from chaosblink.runs.round_starter import RoundStarter
from chaosblink.runs.round_steps import RoundAttempt

SECOND = PlannedRound("kill", 2, "kill/round-02", seed=0, set=1, delay_ms=0, command="")


@pytest.fixture
def events():
    return []


@pytest.fixture
def starter(tmp_path, events):
    def start(planned):
        (tmp_path / planned.folder).mkdir(parents=True)
        events.append("started")
        attempt = RoundAttempt.__new__(RoundAttempt)
        attempt.recording = ExitStack()
        attempt.recording.callback(events.append, "stopped")
        return attempt

    return RoundStarter(start, tmp_path)


@pytest.mark.parametrize("early", [SECOND, None])
def test_a_round_starts_once_and_is_kept(starter, events, tmp_path, early):
    starter.start_early(early)
    starter.take(SECOND)
    starter.discard_unused()
    assert events == ["started"]
    assert (tmp_path / SECOND.folder).is_dir()


def test_a_round_that_never_became_due_is_stopped_and_leaves_no_folder(starter, events, tmp_path):
    starter.start_early(SECOND)
    starter.discard_unused()
    assert events == ["started", "stopped"]
    assert not (tmp_path / SECOND.folder).exists()


def test_an_error_of_an_early_start_belongs_to_its_own_round(starter, tmp_path):
    (tmp_path / "kill").touch()
    starter.start_early(SECOND)
    with pytest.raises(NotADirectoryError):
        starter.take(SECOND)
