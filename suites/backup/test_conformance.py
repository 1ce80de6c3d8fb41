"""Backups, healthy: the cluster does not depend on them, one exists, and it can restore a point in time."""

from __future__ import annotations

import pytest

from blinkchamber.backups.restore import RESTORED_SERVER_PORTS
from blinkchamber.backups.restore_drill import restore_drill
from blinkchamber.components.backup import Backup
from blinkchamber.components.postgresql import Postgresql
from chaosblink.platforms import Target
from chaosblink.platforms.selectors import resolve

pytestmark = pytest.mark.unaffected_by("events", "sentinel", "storage")


@pytest.fixture
def backup(target: Target) -> Backup:
    """Return the backup component."""
    return Backup(target)


def test_no_commit_waits_for_the_backups_standby(target: Target, backup: Backup) -> None:
    """No PostgreSQL commit waits for the backup's standby."""
    with Postgresql(target).administrator(resolve(target, "postgresql/primary")[0]) as asked:
        sync_states = dict(asked.execute("SELECT application_name, sync_state FROM pg_stat_replication").fetchall())
    assert {sync_states.get(each.name) for each in backup.instances()} == {"async"}


@pytest.mark.only_on("local", "in a cluster the drill runs in the backup's pod")
@pytest.mark.lane("backup")
def test_every_store_comes_back_as_it_was_when_it_was_backed_up(target: Target, backup: Backup) -> None:
    """Every store is restored as it was at the time of its backup."""
    assert backup.instances()
    drills = list(restore_drill(target, side_by_side=True))
    assert {drill.store: (drill.earlier_missing, drill.later_restored) for drill in drills} == dict.fromkeys(
        RESTORED_SERVER_PORTS, (0, 0)
    )
    assert all(drill.earlier_restored for drill in drills)


@pytest.mark.only_on("local", "its files are on another machine")
def test_the_repository_is_nobody_elses_and_encrypted(target: Target, backup: Backup) -> None:
    """Backups are encrypted, and only their owner can read the files."""
    (place,) = backup.instances()
    data = target.state / "instances" / place.name / "data"
    repository, copies = data / "repository", list((data / "copies").iterdir())
    files = [file for file in (*repository.rglob("*"), *copies) if file.is_file()]
    assert {file.name.partition(".")[0] for file in copies} >= {"vault", "redis-1"}
    assert {file.read_bytes()[:8] for file in copies} == {b"Salted__"}  # the header of files encrypted by openssl
    assert {file.stat().st_mode & 0o077 for file in files} == {0}
    contents = [file.read_bytes() for file in repository.rglob("*.info")]
    assert contents
    assert not [text for text in contents if b"db-version" in text]
