"""The drill detects a damaged backup before it is needed."""

from __future__ import annotations

import socket
from pathlib import Path

import pytest

from blinkchamber.backups.restore import Backups
from blinkchamber.backups.restore_drill import PostgresqlMarks, restore_drill
from blinkchamber.components.postgresql import Postgresql
from chaosblink.platforms import open_target
from chaosblink.platforms.selectors import resolve
from chaosblink.waiting import until
from tests.support.running.commands import Cli

pytestmark = pytest.mark.long


def truncate(repository: Path) -> None:
    for file in repository.glob("backup/*/2*/bundle/*"):
        with file.open("r+b") as bundle:
            bundle.truncate(file.stat().st_size // 2)


def test_a_database_that_is_being_dropped_does_not_fail_the_drill(platform: str) -> None:
    target = open_target(platform)
    backups, rows = Backups(target), PostgresqlMarks(target)
    backups.wait_for_full_backup()
    rows.write({"before the drop"})
    with Postgresql(target).administrator(resolve(target, "postgresql/primary")[0]) as asked:
        asked.execute("CREATE DATABASE dropped")
        moment = rows.recovery_point()  # the recovery goes on until just before the next commit
        asked.execute("DROP DATABASE dropped")
    backups.make("postgresql")
    with backups.restored("postgresql", moment):
        assert "before the drop" in rows.read(backups)


def test_the_drill_reads_a_database_whatever_its_name(platform: str) -> None:
    target = open_target(platform)
    backups, rows = Backups(target), PostgresqlMarks(target)
    backups.wait_for_full_backup()
    with Postgresql(target).administrator(resolve(target, "postgresql/primary")[0]) as asked:
        asked.execute('CREATE DATABASE "-old orders year=2026 *"')
        try:
            rows.write({"beside an odd name"})
            backups.make("postgresql")
            with backups.restored("postgresql"):
                assert "beside an odd name" in rows.read(backups)
        finally:
            asked.execute('DROP DATABASE "-old orders year=2026 *"')


@pytest.mark.parametrize("store", ["postgresql", "vault", "redis"])
def test_a_second_drill_leaves_the_first_one_alone(cli: Cli, platform: str, store: str) -> None:
    target = open_target(platform)
    backups = Backups(target)
    backups.wait_for_full_backup()
    backups.make(store)
    drill = str(target.state / "files" / "backup" / f"drill-{store}.sh")
    with backups.restored(store):
        second = cli("exec", "--name", platform, "backup-0", "env", "TURN_WITHIN=1", drill)
        server = backups.restored_server(store)
        socket.create_connection((server.address, server.port), timeout=5).close()
    assert second.returncode == 1
    assert f"another drill of {store} is still running" in second.stderr


def test_a_scheduled_copy_does_not_disturb_the_drill(platform: str, monkeypatch: pytest.MonkeyPatch) -> None:
    restored = Backups.restored

    def after_another_copy(backups: Backups, store: str, moment: str):
        backups.make(store)
        return restored(backups, store, moment)

    monkeypatch.setattr(Backups, "restored", after_another_copy)
    assert [drill.is_correct for drill in restore_drill(open_target(platform))] == [True] * 3


def test_a_damaged_repository_fails_the_drill(cli: Cli, platform: str) -> None:
    data = open_target(platform).state / "instances" / "backup-0" / "data"
    whole = cli("restore-drill", "--name", platform)
    assert whole.returncode == 0, whole.stdout + whole.stderr
    truncate(data / "repository")
    done = cli("restore-drill", "--name", platform)
    assert done.returncode != 0
    assert "ERROR" in done.stderr.partition("could not be restored")[2], done.stdout + done.stderr
    (data / "last-full").unlink()
    until((data / "last-full").exists, 30, "another full backup is there", every=0.5)


@pytest.mark.parametrize("store", ["vault", "redis"])
def test_a_truncated_copy_fails_the_drill(cli: Cli, platform: str, store: str) -> None:
    target = open_target(platform)
    data = target.state / "instances" / "backup-0" / "data"
    until(lambda: any(data.glob(f"copies/{store}*[0-9]")), 60, f"{store} is copied", every=0.5)
    newest = max(data.glob(f"copies/{store}*[0-9]"))
    content = newest.read_bytes()
    newest.write_bytes(content[: len(content) // 2])
    drill = [str(target.state / "files" / "backup" / f"drill-{store}.sh")]
    cut = cli("exec", "--name", platform, "backup-0", *drill)
    newest.write_bytes(content)
    whole = cli("exec", "--name", platform, "backup-0", *drill)
    assert (bool(cut.returncode), whole.returncode) == (True, 0), cut.stdout + cut.stderr + whole.stderr


def test_a_copy_is_made_on_request(cli: Cli, platform: str) -> None:
    target = open_target(platform)
    copies = target.state / "instances" / "backup-0" / "data" / "copies"
    ask = str(target.state / "files" / "backup" / "ask.sh")
    before = set(copies.iterdir())
    asked = cli("exec", "--name", platform, "backup-0", ask, "copies")
    assert asked.returncode == 0, asked.stderr
    assert {file.name.partition(".")[0] for file in set(copies.iterdir()) - before} >= {"vault", "redis-1"}
    assert "usage: ask.sh" in cli("exec", "--name", platform, "backup-0", ask, "everything").stderr
