"""A restore drill: write marks, make a backup, write more marks, and expect only the first ones to be restored."""

from __future__ import annotations

import secrets
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

from blinkchamber.backups.restore import Backups
from blinkchamber.components.postgresql import Postgresql
from blinkchamber.components.redis import Redis
from blinkchamber.components.vault import Vault
from chaosblink.instances import PlatformError
from chaosblink.platforms import Target

MARKS = 200
NAME = "restore-drill"


@dataclass(frozen=True, slots=True)
class Drill:
    """The result for one store: restored and missing marks from before the backup, and marks from after it."""

    store: str
    restored_s: float
    back: int
    missing: int
    later: int

    @property
    def right(self) -> bool:
        """Whether exactly the marks from before the backup were restored."""
        return self.back > 0 and not self.missing and not self.later


class Marked:
    """A store in which a drill leaves marks."""

    def write(self, marks: set[str]) -> None:
        """Write marks; they are acknowledged when this returns."""
        raise NotImplementedError

    def moment(self) -> str:
        """Return the moment to restore, empty for the newest backup."""
        return ""

    def read(self, backups: Backups) -> set[str]:
        """Return the marks that the restored servers have."""
        raise NotImplementedError


def restore_drill(target: Target) -> Iterator[Drill]:
    """Restore every store from its backup alone, one after the other; PlatformError when one cannot be restored."""
    backups = Backups(target)
    backups.until_there()
    marks: dict[str, Marked] = {"postgresql": Rows(target), "vault": Secrets(target), "redis": Sets(target)}
    for store, marked in marks.items():
        before, later = ({secrets.token_hex(8) for _ in range(MARKS)} for _ in range(2))
        marked.write(before)
        moment = marked.moment()
        if moment:  # the repository must also contain later writes
            marked.write(later)
        backups.make(store)
        if not moment:  # the schedule may make a newer copy meanwhile
            moment = datetime.now(UTC).isoformat()
            marked.write(later)
        with backups.restored(store, moment) as seconds:
            found = marked.read(backups)
        yield Drill(store, seconds, len(before & found), len(before - found), len(later & found))


class Rows(Marked):
    """PostgreSQL, which is restored to a point in time."""

    def __init__(self, target: Target) -> None:
        self._server = Postgresql(target)

    def write(self, marks: set[str]) -> None:
        with self._server.client() as asked:
            asked.execute("CREATE TABLE IF NOT EXISTS restore_drill (id text PRIMARY KEY)")
            for mark in marks:
                asked.execute("INSERT INTO restore_drill VALUES (%s)", [mark])

    def moment(self) -> str:
        with self._server.client() as asked:
            found = asked.execute("SELECT clock_timestamp()::text FROM pg_sleep(0.1)").fetchone()
            asked.execute("SELECT pg_sleep(0.1)")
        assert found is not None
        return str(found[0])

    def read(self, backups: Backups) -> set[str]:
        with self._server.client(backups.server("postgresql")) as asked:
            return {row[0] for row in asked.execute("SELECT id FROM restore_drill").fetchall()}


class Secrets(Marked):
    """Vault: one secret, in which each version contains all marks so far."""

    def __init__(self, target: Target) -> None:
        self._target, self._marks = target, set[str]()

    def write(self, marks: set[str]) -> None:
        self._marks |= marks
        self._client().secrets.kv.v2.create_or_update_secret(f"chaos/{NAME}", dict.fromkeys(self._marks, ""))

    def read(self, backups: Backups) -> set[str]:
        read = self._client(backups).secrets.kv.v2.read_secret_version
        return set(read(f"chaos/{NAME}", raise_on_deleted_version=True)["data"]["data"])

    def _client(self, backups: Backups | None = None) -> Any:
        asked = Vault(self._target).client(backups.server("vault") if backups else None)
        half = {name: self._target.secret(f"chaos-{name.replace('_', '-')}") for name in ("role_id", "secret_id")}
        asked.auth.approle.login(**half)
        return asked


class Sets(Marked):
    """Redis: each of its sets has a share of the marks."""

    def __init__(self, target: Target) -> None:
        self._server = Redis(target)

    def write(self, marks: set[str]) -> None:
        masters = self._server.masters()
        if incomplete := [number for number, found in masters.items() if len(found) != 1]:
            raise PlatformError(f"Redis set {incomplete[0]} has no master: chaosblink status")
        for number, (master,) in masters.items():
            with self._server.client(master) as asked:
                asked.sadd(NAME, *(mark for mark in marks if int(mark, 16) % len(masters) == number - 1))
                asked.expire(NAME, 3600)

    def read(self, backups: Backups) -> set[str]:
        found: set[str] = set()
        for number in self._server.sets():
            with self._server.client(backups.server(f"redis-{number}")) as asked:
                found |= asked.smembers(NAME)
        return found
