"""The base class that a product implements so that its data can be tested, like Jepsen's `client` and `db`.

A store's writers each add unique ids. After the fault, the ids are read back from every server and compared with the
history. A stock client is a usual client library with its default settings, which writes beside our own writers.
"""

from __future__ import annotations

import asyncio
import secrets
import time
from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager, nullcontext, suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, ClassVar, NamedTuple

from chaosblink.clients.connections import Attempt, Path, Refused
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.clients.stores.patient import LEADER_WITHIN_S, NEVER_S, DirectWriters, PatientWriter
from chaosblink.components import asking
from chaosblink.components.server import Server
from chaosblink.history import DIRECT, STOCK_ID, THROUGH_EDGE, kind_of
from chaosblink.instances import Instance, PlatformError, Service

METHODS = ("writer", "ids", "clean")
PATHS = ("persistent", "fresh")
"""What every store must have, because the promises about outage and loss depend on it."""
CHECK = "check"
"""The id that `Store.check` writes."""
WRITE_WITHIN_S = 15.0
"""Seconds for that write."""
Settings = dict[str, str]
"""The settings that decide about loss and outage, by their names."""
Write = Callable[[], object]
"""One write of a stock client; any exception means that it failed."""


class Acknowledged(NamedTuple):
    """The result of a `Write` whose client can tell which server acknowledged it, or that stored an id."""

    server: str
    id: str = ""
    """From `stock_id`. The write is then looked for after the round."""


def stock_id() -> str:
    """Return a new id for a stock client to store."""
    return f"{STOCK_ID}{secrets.token_hex(8)}"


@dataclass(frozen=True, slots=True)
class Demand:
    """How long the run may last, and the longest outage that the user accepts; in seconds."""

    run_s: float
    back_within_s: float


@dataclass(frozen=True, slots=True)
class Concern:
    """A sentence with what the server has reported and the next step. The run prints it as a warning, and goes on."""

    text: str


class Obstacle(Concern):
    """A concern that ends the run before it writes to the store."""


class LockedOut(Exception):
    """The service answers, but no longer takes our writes. The message says why, and what the user can do."""


class Reader:
    """Reads back what was written. Every method may raise its client library's errors."""

    def ids(self, instance: Instance) -> list[str]:
        """Return every id of this run that this server itself holds, including duplicates."""
        raise NotImplementedError

    def position(self, leader: Instance) -> Any:  # noqa: ARG002
        """Return how far the leader has written."""
        return None

    def wait(self, follower: Instance, position: Any) -> None:
        """Wait until the follower has reached this position; Timeout if it never does."""


class Store(Reader):
    """One store in one round. Every method may raise its client library's errors.

    A subclass needs `server`, `writer`, `ids` and `clean`.
    """

    server: ClassVar[type[Server]]
    scratch: ClassVar[str] = "the data of {run}"
    """What the writers create, for the message that it could not be removed."""
    names_servers: ClassVar[bool] = False
    """Whether a writer always learns which leader acknowledged a write, so that two leaders would show."""
    may_lose: ClassVar[bool] = False
    """Whether it acknowledges writes that only one server has. Only `may_lose` in its entry accepts their loss."""
    options: ClassVar[dict[str, str]] = {}
    """Its own keys in a platform file's entry, with their defaults."""
    place_keys: ClassVar[tuple[str, ...]] = ()
    """The keys of its entry that decide where on the servers the data is, such as the name of a database."""
    libraries: ClassVar[tuple[str, ...]] = ()
    """The packages of its client libraries. A run records their versions, because it measures their retries too."""
    stock_clients: ClassVar[tuple[str, ...]] = ()
    """The names of the client libraries that write beside the probers, with their usual settings."""
    finds_stock_writes: ClassVar[bool] = False
    """Whether each of them stores a `stock_id` under `run`, where `ids` finds it."""
    standby_reads = True
    """False if a follower cannot be read, so that `wait` must prove that it has its leader's data."""

    lockout_reasons: ClassVar[tuple[str, ...]] = ()
    """The reasons that its writers record while they are locked out."""

    def __init__(self, spec: Spec, store: str) -> None:
        """`store` is its name in the history: the server's name, followed by the set's number if it has sets."""
        self.spec, self.name = spec, store

    @classmethod
    def lacks(cls) -> str:
        """Return what the class still needs to be a store; empty if it is complete."""
        if methods := [f"the method `{each}`" for each in METHODS if getattr(cls, each) is getattr(Store, each)]:
            return f"add {' and '.join(methods)}"
        if paths := [f"the path `{each}`" for each in PATHS if each not in cls.server.intervals]:
            return f"add {' and '.join(paths)} to its server's `intervals`"
        if bool(cls.server.leading) == cls.server.all_write:
            return "name the role that accepts writes in its server's `leading`, or else set `all_write`"
        return ""

    @property
    def servers(self) -> list[Instance]:
        """Its servers, where they are now."""
        every = self.spec.of(self.server.name)
        return [one for one in every if self.name in (one.component, f"{one.component}-{one.ordinal + 1}")]

    def option(self, key: str) -> str:
        """Return the value of one of its `options` in the platform file."""
        return self.service.value(key, self.options[key])

    @property
    def service(self) -> Service:
        """How clients reach it, and with which account."""
        return self.spec.services[self.server.name]

    @property
    def run(self) -> str:
        """The name under which this round's ids are stored."""
        return self.spec.run

    def writer(self, path: PathSpec) -> Path:
        """Return the client of a path, which stores each attempt's id under `run` and never retries."""
        raise NotImplementedError

    def patient_paths(self) -> list[str]:
        """Return the names of its paths without a deadline: through the service, and directly at the leader."""
        return [f"{self.name}/{THROUGH_EDGE}", f"{self.name}/{DIRECT}"]

    def patient_writer(self, path: PathSpec) -> Path:
        """Return the client of such a path. By default, it is made of ordinary writers."""
        if kind_of(path.path) == DIRECT:
            connect = partial(_writer_at_leader, self, replace(path, connections=1))
            return DirectWriters(connect, path.connections, judge=_without_deadline(self, path))
        return _without_deadline(self, path)

    def stock_client(self, name: str) -> Write:
        """Return a write through one of the `stock_clients`. `clean` must remove its data."""
        raise NotImplementedError

    def guarding(self) -> AbstractContextManager[None]:
        """Protect the servers from a client process meanwhile. It is entered before any thread or event loop starts."""
        return nullcontext()

    def clean(self, leader: Instance) -> None:
        """Remove everything under `run`."""
        raise NotImplementedError

    def concerns(self, leader: Instance, demand: Demand) -> Iterable[Concern]:  # noqa: ARG002
        """Ask the servers what the run's writes would do there, without writing. `check` follows if none objects."""
        self.ids(leader)
        self.clean(leader)  # nothing is written that cannot be read and removed
        return ()

    def renew_credentials(self) -> bool:
        """Extend credentials that would expire, and return whether to call this again in a few seconds."""
        return False

    def watch_policy(self) -> None:
        """Record what `removed_by_policy` needs as evidence; called every few seconds during a round."""

    def removed_by_policy(self, held: list[str]) -> tuple[list[str], str]:  # noqa: ARG002
        """Return the acknowledged ids that `held` lacks because of the store's own policy, and the evidence."""
        return [], ""

    def check(self, leader: Instance) -> None:
        """Write one id through the service before the first fault, find it on the leader, and remove it."""
        self.ids(leader)
        self.clean(leader)  # first, so that nothing is written that cannot be removed
        try:
            asyncio.run(asyncio.wait_for(self._write_one(), WRITE_WITHIN_S))
            if CHECK not in self.ids(leader):
                with suppress(Exception):  # the id is wherever the Service leads
                    self.clean(replace(leader, name="service", address=self.service.address, port=self.service.port))
                raise PlatformError(f"the service does not lead to {leader.name}: correct it or the selector")
        except TimeoutError:
            raise PlatformError(f"a write did not end within {WRITE_WITHIN_S:g} s; check the service") from None
        finally:
            self.clean(leader)

    async def _write_one(self) -> None:
        writer, now = self.writer(PathSpec(f"{self.name}/persistent", 0, 1000 * WRITE_WITHIN_S)), time.monotonic_ns()
        await writer.open()
        try:
            await writer.operate(Attempt(CHECK, now, now, WRITE_WITHIN_S))
        finally:
            await writer.close()

    def version(self, instance: Instance) -> str:  # noqa: ARG002
        """Return a server's version."""
        return "not told"

    def settings(self, leader: Instance) -> Settings:  # noqa: ARG002
        """Return the settings that the report shows."""
        return {}

    def serves(self, path: PathSpec) -> bool:  # noqa: ARG002
        """Return whether the platform and the account allow this path."""
        return True

    def aliases(self) -> list[Instance]:
        """Return each server again under any other address at which the writers may reach it."""
        return []

    def unlisted_leader(self) -> Instance | None:
        """Return the leader that clients now reach if it is none of `servers`, at the address that leads to it."""
        return None


def _without_deadline(store: Store, path: PathSpec) -> Path:
    return PatientWriter(store.writer(replace(path, path=f"{store.name}/persistent", deadline_ms=1000 * NEVER_S)))


async def _writer_at_leader(store: Store, path: PathSpec) -> Path:
    """Return a patient writer that knows only the current leader; Refused if no server leads."""
    known = store.spec.known
    for server in store.servers:
        answer = await asyncio.to_thread(asking.answer, store.server, server, known, LEADER_WITHIN_S)
        if answer.role == (store.server.leading or "active"):
            return _without_deadline(_with_only(store, server), path)
    raise Refused("no-leader")


def _with_only(store: Store, leader: Instance) -> Store:
    """Return the store as if the leader were its service and its only server."""
    others = [each for each in store.spec.instances if each.component != leader.component]
    services = store.spec.services | {
        store.server.name: replace(store.service, address=leader.address, port=leader.port)
    }
    return type(store)(replace(store.spec, instances=[leader, *others], services=services), store.name)
