"""The commit that `--version` and reports name, tested with a copy of the module in temporary repositories."""

from __future__ import annotations

import runpy
import shutil
import subprocess
from pathlib import Path

import pytest

from chaosblink.instances import PlatformError
from chaosblink.system import subject, version


@pytest.fixture(autouse=True)
def _no_pod(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("CHAOSBLINK_COMMIT", raising=False)


def commit_of(checkout: Path) -> str:
    return str(runpy.run_path(str(checkout / "chaosblink/system/version.py"))["commit"]())


def copied(folder: Path) -> Path:
    (folder / "chaosblink/system").mkdir(parents=True)
    shutil.copy(version.__file__, folder / "chaosblink/system")
    return folder


def committed(folder: Path) -> str:
    author = ["-c", "user.name=a test", "-c", "user.email=a@test"]
    for command in (["init", "--quiet"], ["add", "."], [*author, "commit", "--quiet", "--message=all"]):
        subprocess.run(["git", "-C", folder, *command], check=True)
    asked = subprocess.run(["git", "-C", folder, "rev-parse", "--short", "HEAD"], capture_output=True, check=True)
    return asked.stdout.decode().strip()


def test_a_checkout_names_its_commit_and_what_differs_from_it(tmp_path: Path) -> None:
    checkout = copied(tmp_path)
    head = committed(checkout)
    assert commit_of(checkout) == head
    (checkout / "notes").write_text("not of the repository")
    assert commit_of(checkout) == head
    file, named = checkout / "chaosblink/system/version.py", []
    original = file.read_text()
    for change in ("# one", "# two", "# one"):
        file.write_text(original + change)
        named.append(commit_of(checkout))
    assert named[0].startswith(f"{head} with uncommitted changes ")
    assert named[0] == named[2] != named[1]


def test_a_repository_around_an_unpacked_archive_is_not_asked(tmp_path: Path) -> None:
    checkout = copied(tmp_path / "unpacked")
    committed(tmp_path)
    assert commit_of(checkout) == version.UNKNOWN_COMMIT


def test_without_git_no_commit_is_named(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    checkout = copied(tmp_path)
    committed(checkout)
    monkeypatch.setenv("PATH", "")
    assert commit_of(checkout) == version.UNKNOWN_COMMIT


def test_an_installed_package_names_the_commit_that_the_build_wrote_down(tmp_path: Path) -> None:
    checkout = copied(tmp_path)
    committed(checkout)
    (checkout / "chaosblink/commit.txt").write_text("0123abc\n")
    assert commit_of(checkout) == "0123abc"


def test_the_subject_is_the_users_commit_and_never_ours(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv(subject.SUBJECT_VARIABLE, raising=False)
    (file := tmp_path / "platform.yaml").touch()
    assert not subject.current_subject(file)
    head = committed(tmp_path)
    assert subject.subjects_match(subject.current_subject(file), head)
    file.write_text("changed")
    assert not subject.subjects_match(subject.current_subject(file), head)
    monkeypatch.setenv(subject.SUBJECT_VARIABLE, "2.4.100-rc1")
    assert [subject.subjects_match(subject.current_subject(file), each) for each in ("2.4.100-rc1", "2.4.100")] == [
        True,
        False,
    ]


@pytest.mark.parametrize("stated", ["a\nb", "$(HOME)", "x" * 201])
def test_an_unusable_subject_is_refused(stated: str) -> None:
    with pytest.raises(PlatformError, match="--subject"):
        subject.validate_subject(stated)
