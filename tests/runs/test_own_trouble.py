"""A run notices a recorder that dies and a disk that is full."""

from __future__ import annotations

import errno
from pathlib import Path

import pytest

from chaosblink.experiments.plan import PlannedRound
from chaosblink.history import Tail
from chaosblink.instances import PlatformError
from chaosblink.runs import own_trouble
from chaosblink.runs import round as rounds
from chaosblink.runs.false_start import FalseStart
from chaosblink.runs.own_trouble import RecorderWatchdog, RecordingDamaged
from chaosblink.system import text_files
from chaosblink.system.child_process import ChildProcess
from chaosblink.waiting import until

FULL = OSError(errno.ENOSPC, "No space left on device")


@pytest.mark.parametrize(
    ("script", "may_exit", "said"),
    [
        ("kill -KILL $$", False, "our locust process was killed (SIGKILL)"),
        ("echo broken >&2; exit 3", False, "our locust process exited unexpectedly with code 3: broken"),
        ("exit 0", False, "our locust process exited unexpectedly with code 0"),
        ("kill -KILL $$", True, "our locust process was killed (SIGKILL)"),
    ],
)
def test_a_recorder_that_dies_is_named(tmp_path: Path, script: str, may_exit: bool, said: str) -> None:
    watchdog = RecorderWatchdog(tmp_path)
    with watchdog.add(
        ChildProcess("locust", ["sh", "-c", script], tmp_path / "log", may_exit=may_exit), ["logins.jsonl"]
    ):
        trouble = until(watchdog.damage, 10, "it dies")
    assert trouble
    assert (trouble["why"][: len(said)], trouble["damaged"]) == (said, ["logins.jsonl"])


def test_an_expected_end_is_no_trouble(tmp_path: Path) -> None:
    watchdog = RecorderWatchdog(tmp_path)
    watchdog.add(ChildProcess("toolkit", ["false"], tmp_path / "log", may_exit=True), []).wait(10)
    watchdog.add(ChildProcess("writers", ["sleep", "60"], tmp_path / "log"), []).stop()
    assert watchdog.damage() is None


def test_a_disk_that_was_full_between_two_looks_is_noticed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    watchdog, answers = RecorderWatchdog(tmp_path), [True, False]
    monkeypatch.setattr(own_trouble, "has_disk_space", lambda _: answers.pop() if answers else True)
    with watchdog.watching_disk():
        until(lambda: not answers, 10, "the disk is tried twice")
    with pytest.raises(RecordingDamaged, match="our own disk was full"):
        watchdog.raise_if_damaged()


def test_a_write_is_tried_again_only_if_the_disk_was_full(tmp_path: Path) -> None:
    errors: list[OSError] = [FULL]

    def write() -> None:
        try:
            if errors:
                raise errors.pop()
        except OSError as error:
            raise text_files.write_error(tmp_path, error) from None
        (tmp_path / "written").touch()

    own_trouble.retry_if_disk_full(tmp_path, write)
    assert (tmp_path / "written").exists()
    errors.append(OSError(errno.EROFS, "Read-only file system"))
    with pytest.raises(PlatformError, match="Read-only"):
        own_trouble.retry_if_disk_full(tmp_path, write)


def test_torn_lines_are_skipped_and_removed(tmp_path: Path) -> None:
    file = tmp_path / "timeline.jsonl"
    file.write_text('{"at":1}\n{"at{"at":3}\n{"at":4}\n{"a')
    assert [*Tail(file, from_start=True).new_lines()] == [{"at": 1}, {"at": 4}]
    own_trouble.remove_torn_lines(tmp_path)
    assert file.read_text() == '{"at":1}\n{"at":4}\n'


@pytest.mark.parametrize(("error", "raised"), [(FULL, FalseStart), (ValueError("a bug"), ValueError)])
def test_only_our_own_trouble_starts_a_round_again(tmp_path: Path, error: Exception, raised: type[Exception]) -> None:
    planned = PlannedRound("kill", 1, "kill/round-01", 1, 1, 0, "")
    with pytest.raises(raised), rounds._false_start_if_recording_fails(RecorderWatchdog(tmp_path), tmp_path, planned):
        raise error
