"""After recovery, read what each server really stores, directly from every server."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Protocol

import httpx
import redis

from chaosblink import components
from chaosblink.clients.mail import Mailboxes
from chaosblink.clients.postgresql import options_of
from chaosblink.clients.redis import key
from chaosblink.clients.spec import Spec, secret
from chaosblink.clients.vault import folder
from chaosblink.clients.videoapp import Uploads
from chaosblink.components import asking, https, libpq
from chaosblink.components.redis import connection
from chaosblink.history import FinalRead, store_of
from chaosblink.instances import Instance
from chaosblink.waiting import Timeout, until

ROLE_WITHIN_S = 5.0
RESTORED = "restored"
LIST_WITHIN_S = 20.0
"""Vault lists every secret of a round in one answer."""


def stores(spec: Spec) -> list[str]:
    """Return the stores that a spec's paths write to, in order of their first path."""
    stored = (store_of(path.path) for path in spec.paths)
    return list(dict.fromkeys(store for store in stored if store not in ("login", "eventrelay")))


def read_all(spec: Spec) -> list[FinalRead]:
    """Return one read per server and store. A failed read is included as incomplete instead of raising.

    Every replica gets until `spec.final_read_deadline_s` to catch up with its leader.
    """
    names = stores(spec)
    if not names:
        return []
    with ThreadPoolExecutor(max_workers=len(names)) as pool:
        return [read for reads in pool.map(lambda store: _read_store(spec, store), names) for read in reads]


def read_restored(spec: Spec, store: str, server: Instance) -> FinalRead:
    """Return what a server that was restored from a backup holds of a store; never raises, as `read_all`."""
    reader = READERS[store.partition("-")[0]](spec, store)
    try:
        reader.position(server)  # this also logs in to Vault
        return FinalRead(store, server.name, RESTORED, time.monotonic_ns(), reader.ids(server))
    except Exception as error:
        return _failed(store, server, RESTORED, f"{type(error).__name__}: {error}")


class Reader(Protocol):
    """How one store is read. Every method may raise its library's errors."""

    def position(self, leader: Instance) -> Any:
        """Return how far the leader has written."""

    def wait(self, follower: Instance, position: Any) -> None:
        """Wait until the follower has reached this position; Timeout if it never does."""

    def ids(self, instance: Instance) -> list[str]:
        """Return the ids of this run that the instance itself stores."""


def _read_store(spec: Spec, store: str) -> list[FinalRead]:
    name = store.partition("-")[0]
    kind, reader = components.ALL[name], READERS[name](spec, store)
    members = [one for one in spec.of(name) if name == store or f"{name}-{one.ordinal + 1}" == store]
    roles = {one: asking.answer(kind, one, spec.known, ROLE_WITHIN_S).role for one in members}
    return read_servers(store, reader, roles)


def read_servers(store: str, reader: Reader, roles: dict[Instance, str]) -> list[FinalRead]:
    """Read a store on servers whose roles are known; never raises, as `read_all`."""
    kind, members = components.ALL[store.partition("-")[0]], list(roles)
    try:
        positions = [reader.position(one) for one in members if roles[one] and roles[one] == kind.leading]
    except Exception as error:  # client libraries raise their own types
        return [_failed(store, one, roles[one], f"its leader: {type(error).__name__}: {error}") for one in members]
    return [_read(store, one, roles[one], reader, positions) for one in members]


def _read(store: str, instance: Instance, role: str, reader: Reader, positions: list[Any]) -> FinalRead:
    leading = components.ALL[instance.component].leading
    follows = bool(leading) and role != leading
    if not role:
        return _failed(store, instance, role, "no answer")
    if follows and len(positions) != 1:
        return _failed(store, instance, role, f"{len(positions)} leaders: nothing to wait for")
    try:
        if follows and isinstance(reader, Secrets) and not reader.standby_reads:
            reader.wait_for_log(instance)
            return FinalRead(store, instance.name, role, time.monotonic_ns(), sorted(positions[0]), inferred=True)
        if follows:
            reader.wait(instance, positions[0])
        return FinalRead(store, instance.name, role, time.monotonic_ns(), reader.ids(instance))
    except Exception as error:
        return _failed(store, instance, role, f"{type(error).__name__}: {error}")


def _failed(store: str, instance: Instance, role: str, why: str) -> FinalRead:
    return FinalRead(store, instance.name, role, time.monotonic_ns(), [], False, " ".join(why.split())[:200])


class Rows:
    """PostgreSQL, read from each server directly instead of through PgPool."""

    def __init__(self, spec: Spec, _store: str) -> None:
        self._spec = spec

    def position(self, leader: Instance) -> str:
        return str(self._ask(leader, "SELECT pg_current_wal_flush_lsn()::text")[0])

    def wait(self, follower: Instance, position: str) -> None:
        replayed = f"SELECT pg_last_wal_replay_lsn() >= '{position}'::pg_lsn"
        until(lambda: self._ask(follower, replayed)[0], self._spec.final_read_deadline_s, f"replay of {position}", 0.2)

    def ids(self, instance: Instance) -> list[str]:
        """Return the rows in physical order."""
        return self._ask(instance, "SELECT id FROM chaos_ops WHERE run = %s ORDER BY ctid", self._spec.run)

    def _ask(self, instance: Instance, query: str, *values: str) -> list[Any]:
        route = self._spec.postgresql
        assert route is not None
        with libpq.connect(**options_of(route, instance.address, instance.port)) as link:
            return [row[0] for row in link.execute(route.sql(query).encode(), values).fetchall()]


class Lists:
    """The lists of one Redis set."""

    def __init__(self, spec: Spec, store: str) -> None:
        self._spec = spec
        self._keys = [key(spec.run, path.path) for path in spec.paths if store_of(path.path) == store]

    def position(self, leader: Instance) -> int:
        return int(self._role(leader)[1])

    def wait(self, follower: Instance, position: int) -> None:
        """Wait until it has received this offset: a replica's ROLE ends with its link's state and its offset."""

        def received() -> bool:
            state, offset = self._role(follower)[3:]
            return state == "connected" and int(offset) >= position

        until(received, self._spec.final_read_deadline_s, f"offset {position}", 0.2)

    def ids(self, instance: Instance) -> list[str]:
        with self._connect(instance) as link:
            found: list[list[str]] = [link.lrange(name, 0, -1) for name in self._keys]
        return [identity for ids in found for identity in ids]

    def _role(self, instance: Instance) -> list[Any]:
        with self._connect(instance) as link:
            return list(link.execute_command("ROLE"))

    def _connect(self, instance: Instance) -> redis.Redis:
        assert self._spec.redis is not None
        return connection(instance.address, instance.port, secret(self._spec.redis.password_file) or None)


class Secrets:
    """Vault: OpenBao's standbys answer from their own copy, HashiCorp's only report how much log they have applied."""

    def __init__(self, spec: Spec, _store: str) -> None:
        self._spec, self._token = spec, ""
        self.standby_reads = spec.vault is None or spec.vault.standby_reads
        self._index = 0
        self._folder = f"/v1/{spec.vault.mount if spec.vault else 'secret'}/metadata/{folder(spec.run)}"

    def position(self, leader: Instance) -> set[str]:
        """Log in, and return the ids that a standby must have."""
        self._token = self._log_in(leader)
        held = set(self.ids(leader))
        if not self.standby_reads:
            self._index = self._applied(leader)  # after the read, so that it covers every id
        return held

    def _log_in(self, leader: Instance) -> str:
        assert self._spec.vault is not None
        login = {
            "role_id": secret(self._spec.vault.role_id_file),
            "secret_id": secret(self._spec.vault.secret_id_file),
        }
        with self._connect(leader) as link:
            answer = link.post("/v1/auth/approle/login", json=login).raise_for_status()
        return str(answer.json()["auth"]["client_token"])

    def wait_for_log(self, follower: Instance) -> None:
        """Wait until it has applied the leader's log up to `position`; Timeout if it never does."""
        within = self._spec.final_read_deadline_s
        until(lambda: self._applied(follower) >= self._index, within, f"Raft index {self._index}", 0.2)

    def wait(self, follower: Instance, position: set[str]) -> None:
        """Wait until it has these ids or time is up; its contents then count."""
        with contextlib.suppress(Timeout):
            until(lambda: position <= set(self.ids(follower)), self._spec.final_read_deadline_s, "its copy", 0.2)

    def ids(self, instance: Instance) -> list[str]:
        """Return the names in the run's folder; an empty folder is 404."""
        headers = {"X-Vault-Token": self._token, "X-Vault-No-Request-Forwarding": "true"}
        with self._connect(instance) as link:
            answer = link.request("LIST", self._folder, headers=headers)
        if answer.status_code == 404 and not answer.json().get("errors"):
            return []
        return list(answer.raise_for_status().json()["data"]["keys"])

    def _applied(self, instance: Instance) -> int:
        with self._connect(instance) as link:
            return int(link.get("/v1/sys/leader").raise_for_status().json()["raft_applied_index"])

    def _connect(self, instance: Instance) -> httpx.Client:
        route = self._spec.vault
        assert route is not None
        return https.client(route, instance.address, instance.port, host=route.host, timeout=LIST_WITHIN_S)


READERS: dict[str, Callable[[Spec, str], Reader]] = {
    "postgresql": Rows,
    "redis": Lists,
    "vault": Secrets,
    "dovecot": Mailboxes,
    "videoapp": Uploads,
}
