"""Where an installed `chaosblink` makes its run folders: below the folder it is called in."""

from __future__ import annotations

import json
import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace

import httpx
import psycopg
import pytest
import redis

from blinkchamber.chart import stand_ins
from chaosblink.platforms import PlatformError
from chaosblink.runs import run_folder
from tests.support.fake_target import fake_target


@pytest.fixture(autouse=True)
def _installed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(run_folder, "RUNS_FOLDER", Path("reports/runs"))


def test_the_run_folder_is_valid_from_another_working_directory(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    assert run_folder.reserve_folder("local").parent == tmp_path / "reports/runs"


def test_a_removed_folder_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    tmp_path.rmdir()
    with pytest.raises(PlatformError, match="go to another"):
        run_folder.reserve_folder("local")


def test_runs_of_the_same_second_get_folders_of_their_own(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    with ThreadPoolExecutor(8) as scripts:
        folders = list(scripts.map(run_folder.reserve_folder, ["local"] * 40))
    assert len(set(folders)) == 40
    assert all(folder.is_dir() for folder in folders)


def test_a_run_that_did_not_begin_leaves_no_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    empty, used = run_folder.reserve_folder("local"), run_folder.reserve_folder("local")
    (used / "run.json").write_text("{}")
    assert (run_folder.keep_unless_empty(empty), run_folder.keep_unless_empty(used)) == (False, True)
    assert list((tmp_path / "reports/runs").iterdir()) == [used]


def test_a_folder_that_holds_a_run_is_not_reused(tmp_path: Path) -> None:
    (tmp_path / "run.json").write_text("{}")
    with pytest.raises(PlatformError, match="name a new folder"):
        run_folder.create(SimpleNamespace(kind="local"), {}, {}, tmp_path)


def test_a_file_where_the_folder_should_be(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "reports").write_text("")
    with pytest.raises(PlatformError, match="reports is not a folder"):
        run_folder.check_can_write_runs()
    with pytest.raises(PlatformError, match="there is a file where a folder should be"):
        run_folder.reserve_folder("local")


def test_a_full_disk_is_detected_before_anything_starts(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    run_folder.check_can_write_runs()
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=400_000))
    with pytest.raises(PlatformError, match=r"reports/runs: 0 MB of disk space are left.*remove old runs"):
        run_folder.check_can_write_runs()
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize(("deployed", "named"), [((), set()), (("postfix", "volume"), {"Mailu", "Longhorn"})])
def test_every_deployed_stand_in_is_named(deployed: tuple[str, ...], named: set[str]) -> None:
    target = fake_target(kind="local", settings={}, instances=lambda name: [name] * (name in deployed))
    assert set(stand_ins.in_use(target)) == {"Vault", "ZITADEL", "KMS", "Kubernetes", *named}


@pytest.mark.parametrize(
    ("typed", "recorded"),
    [
        ("/venv/bin/chaosblink run --set mail.enabled=false", "chaosblink run --set mail.enabled=false"),
        (
            "/src/chaosblink/__main__.py run --var pin=12=34 --var=pin=1234",
            "chaosblink run --var pin=... --var=pin=...",
        ),
        ("chaosblink run --set=a.adminPassword=x", "chaosblink run --set=a.adminPassword=..."),
        ("chaosblink run --set a.url=https://me:x@host", "chaosblink run --set a.url=..."),
    ],
)
def test_the_command_is_recorded_without_secrets(typed: str, recorded: str) -> None:
    assert run_folder._redacted_command_line(typed.split()) == recorded


def test_a_folder_that_child_processes_would_misread_is_refused(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "jürgen").mkdir()
    monkeypatch.chdir(tmp_path / "jürgen")
    run_folder.check_can_write_runs()
    monkeypatch.setattr("sys.getfilesystemencoding", lambda: "iso8859-1")
    with pytest.raises(PlatformError, match="needs a UTF-8 locale"):
        run_folder.check_can_write_runs()


def test_a_run_records_the_versions_of_its_client_libraries(tmp_path: Path) -> None:
    run_folder.create(SimpleNamespace(kind="local", name="a", settings={}, facts=dict), {"seed": 1}, {}, tmp_path)
    machine = json.loads((tmp_path / "run.json").read_text())["machine"]
    for library in (httpx, psycopg, redis):
        assert machine[f"library {library.__name__}"] == library.__version__
