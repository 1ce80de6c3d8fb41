"""The base of all components, and the questions that query a server's state. Nothing here opens a connection."""

from __future__ import annotations

import importlib
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, ClassVar, NamedTuple

from chaosblink import plugins
from chaosblink.components.advice import Advice
from chaosblink.components.deployment import Deployment, LocalPlan
from chaosblink.components.entry import CA as CA
from chaosblink.components.entry import Entry
from chaosblink.instances import Instance, PlatformError, Service, name_at

if TYPE_CHECKING:
    from chaosblink.components.signs import Signs
    from chaosblink.judgement.checkers.durability import Tally
    from chaosblink.judgement.checkers.rounds import Round


@dataclass(frozen=True, slots=True)
class Answer:
    """An instance's role, and the leader it sees for each cluster (`vault`, `postgresql`, `set-1`)."""

    role: str
    views: dict[str, str] = field(default_factory=dict)
    version: str = ""
    """Set if the answer includes it."""
    attached: bool = True
    """False for a follower that is not connected to a leader."""
    identity: str = ""
    """What the server calls itself when it acknowledges a write, if not its name."""


class Position(NamedTuple):
    """How far a server has written or applied the replicated log; `log` is that log's name, if logs have names."""

    offset: int
    log: str = ""


class Page(NamedTuple):
    """The reply to `Http`."""

    status: int
    body: bytes


@dataclass(frozen=True, slots=True)
class Http:
    """GET a path, or POST a `body`; the reply is a `Page` with any status.

    With `host`, it uses TLS and demands a certificate for that name.
    """

    path: str
    host: str = ""
    body: bytes | None = None
    headers: tuple[tuple[str, str], ...] = ()

    @property
    def needs(self) -> tuple[str, ...]:
        """Files that the query needs."""
        return (CA,) if self.host else ()


@dataclass(frozen=True, slots=True)
class Sql:
    """A query with the account of the component's service, by default as `chaos`; the reply is a list of dicts."""

    query: bytes
    needs: tuple[str, ...] = ("chaos-password",)


@dataclass(frozen=True, slots=True)
class Commands:
    """Commands to a Redis or Sentinel server; the reply is a list with the reply to each."""

    commands: tuple[tuple[str, ...], ...]
    needs: tuple[str, ...] = ("redis-password",)
    """The password; empty for a server without one."""


@dataclass(frozen=True, slots=True)
class Line:
    """Send a line over TCP and read a line. Without text, only read the server's greeting."""

    text: bytes = b""
    end: bytes = b"\n"
    """The end of the reply."""
    needs: tuple[str, ...] = ()


Question = Http | Sql | Commands | Line
Ask = Callable[[Question], Any]
"""Puts a question to one server and returns the reply, or raises the client library's error."""


@dataclass(frozen=True, slots=True)
class Known:
    """What queries may need to know about the platform; each value is read on demand."""

    ca_file: Callable[[], str]
    secret: Callable[[str], str]
    instances: Callable[[str], Iterable[Instance]]
    services: Mapping[str, Service] = field(default_factory=dict)
    """A component without one is queried with the chart's accounts."""

    def name_of(self, component: str, host: str) -> str:
        """Return the component's instance at this address or host name, or the host itself if there is none."""
        return name_at(self.instances(component), host)


PATIENCE_S = 3.0
"""Seconds after which a server counts as not answering. A connection through PgPool takes up to 1.2 s on a machine
with a load of twenty per core."""


class Redundancy(NamedTuple):
    """Whether the component can lose an instance now; `why` says what is missing, or what was found."""

    ok: bool
    why: str


@dataclass(frozen=True, slots=True)
class Bound:
    """The longest outage the live configuration allows when the leader dies: docs/measuring.md rule 7."""

    ms: float
    formula: str
    inputs: dict[str, Any]


class Library:
    """Import a client library on demand, because a report must also work where none is installed."""

    def __init__(self, name: str) -> None:
        self._name = name

    def __getattr__(self, attribute: str) -> Any:
        return getattr(importlib.import_module(self._name), attribute)


@dataclass(frozen=True, slots=True)
class Group:
    """A group of like instances, named `stem` plus an ordinal. Locally, their last octets start at `first`."""

    stem: str
    first: int = 0
    """0: the layout chooses."""
    replicas: str = ""
    """Dotted key of the number of instances in the values; empty: the component's entry in `servers` has it."""
    env: str = ""
    """Dotted key of the environment in the values; empty: likewise."""
    secrets: tuple[str, ...] = ()
    """Files that the start script finds in $SECRETS."""
    user: str = ""
    """System user the start script drops to when it starts as root; empty: the calling user."""
    room: int = 10
    """The number of consecutive addresses from `first` on; further ones are 100 above."""
    databases: str = ""
    """Dotted key of a list of databases in the values: it also gets their passwords (`NAME-password`)."""


class Server:
    """A component of a running platform. By default, all its instances are equal and one is enough.

    The report reads these facts on machines without client libraries, so modules import those with `Library`.
    """

    name: str
    port: int
    title: str = ""
    """Its name in a sentence; by default its `name`."""
    entry: type[Entry] = Entry
    """What a platform file may say about it."""
    noun: str = ""
    """One of its instances in a sentence, if its `title` alone does not say that."""
    groups: tuple[Group, ...] = ()
    """By default one group, defined by the component's entry in `servers` of the chart's values."""
    question: Question = Line()
    """The query for an instance's state, sent up to 20 times a second by the observer."""
    leading: str = ""
    """The role that only one instance may have; empty if there is no leader."""
    has_sets: bool = False
    """Whether instances with the same ordinal form a set with its own leader."""
    working: tuple[str, ...] = ("active",)
    """Roles of an instance that does its work."""
    intervals: ClassVar[dict[str, float]] = {}
    """Its clients while it is under fault: `persistent`, `fresh`, `read`, and the ms between two operations of each.

    Rule 2 in docs/measuring.md lists them. On two cores, they must leave enough CPU for the servers.
    """
    stages: ClassVar[dict[str, tuple[str, ...]]] = {}
    """For each stage of a failover, the patterns of the lines that one server logs on its way there, in order.

    `{old}` is the old leader's name and `{set}` its set.
    """
    elected_by: str = ""
    """The component that decides about its failovers; empty if its own servers do."""
    takes_clock_jumps: bool = False
    """Whether a storm may set its clock ahead. Events are ordered by PostgreSQL's clock, and leases end by Redis's."""
    deadline_ms: int = 2000
    """Time for one operation of these clients."""
    certificate: tuple[str, ...] = ()
    """Additional names in an instance's certificate; empty if it does not use TLS."""
    uses_edge: bool = False
    """Whether its start script gets the addresses of PostgreSQL, Redis and Vault behind the edge."""

    def __init_subclass__(cls) -> None:
        cls.groups = cls.groups or (Group(cls.name, user="nobody"),)
        cls.title = cls.title or cls.name

    def __init__(self, target: Deployment) -> None:
        self._target = target

    @classmethod
    def variables(cls, layout: LocalPlan, instance: Instance) -> dict[str, str]:  # noqa: ARG003
        """Return the start script's additional variables on a local platform."""
        return {}

    @classmethod
    def signs(cls) -> Signs:
        """Return what `describe` knows about it: by default its port, and images of its name."""
        from chaosblink.components.signs import Signs

        return Signs(ports=(cls.port,), images=cls.name)

    @classmethod
    def advice(cls) -> Advice:
        """Return what its errors and settings mean for the user."""
        return Advice()

    @classmethod
    def asks(cls, known: Known) -> Question:  # noqa: ARG003
        """Return the question, which may depend on the platform."""
        return cls.question

    @classmethod
    def read(cls, reply: Any, instance: Instance, known: Known) -> Answer:  # noqa: ARG003
        """Interpret the reply; LookupError, TypeError or ValueError if it is invalid."""
        return Answer("active")

    @classmethod
    def understood(cls, reply: Any | None, instance: Instance, known: Known) -> Answer:
        """The same, but the role is "" for a missing or invalid reply."""
        try:
            return Answer("") if reply is None else cls.read(reply, instance, known)
        except (LookupError, TypeError, ValueError):
            return Answer("")

    @classmethod
    def position(cls, ask: Ask, known: Known) -> Position | None:  # noqa: ARG003
        """Return a server's position, with an application's account; None if servers of this kind tell none."""
        return None

    @classmethod
    def advance(cls, ask: Ask) -> bool:  # noqa: ARG003
        """Move the leader's position on without storing anything, and return whether this kind can do that."""
        return False

    @classmethod
    def detects_in_s(cls, settings: Mapping[str, str]) -> float:  # noqa: ARG003
        """Return the timeout of its failure detector from the settings that a run has recorded; 0 if they have none."""
        return 0.0

    @classmethod
    def kinds_of_writes(cls, recorded: Round) -> tuple[dict[str, Tally], bool]:  # noqa: ARG003
        """Return a round's `plain` and `confirmed` writes if they differ, and whether only the latter are promised."""
        return {}, False

    def neighbour(self, name: str) -> Any:
        """Another component of the same platform, for two modules that cannot import each other."""
        return plugins.load("components", name)(self._target)

    def instances(self) -> list[Instance]:
        """Its servers, in order of name."""
        return self._target.instances(self.name)

    def answer(self, instance: Instance) -> Answer:
        """Query the server's current role and views; the role is "" if it does not answer."""
        return self.understood(self.reply(instance), instance, self._known)

    def role(self, instance: Instance) -> str:
        """Query the server's current role; "" if it does not answer."""
        return self.answer(instance).role

    def healthy(self, instance: Instance) -> bool:
        """Whether the server reports that it works."""
        return self.role(instance) in self.working

    def redundant(self) -> Redundancy:
        """Whether every instance works, and one leads if the component needs a leader."""
        roles = self.roles()
        return Redundancy(not (why := self.amiss(roles)), why or f"{len(roles)} of {len(roles)} {self.working[0]}")

    def hanging(self) -> list[str]:
        """Return what is wrong with the processes that supervise the servers and act when one fails."""
        return []

    def whole(self) -> Redundancy:
        """Whether it is redundant and its supervising processes work; true for a component that is not deployed."""
        if not self.instances():
            return Redundancy(True, "not deployed")
        found = self.redundant()
        hanging = self.hanging() if found.ok else []
        return Redundancy(False, "; ".join(hanging)) if hanging else found

    def roles(self) -> dict[str, str]:
        """Role by name of the instance."""
        return {instance.name: self.role(instance) for instance in self.instances()}

    def amiss(self, roles: dict[str, str]) -> str:
        """Return why the component is not redundant with these roles; empty if it is."""
        faults = [f"{name} {role or 'does not answer'}" for name, role in roles.items() if role not in self.working]
        leaders = [name for name, role in roles.items() if role == self.leading]
        if self.leading and len(leaders) != 1:
            faults.append(f"{self.leading}: {', '.join(leaders) or 'none'}")
        return "; ".join(faults)

    def client(self, instance: Instance | None = None) -> Any:
        """Return a client of the component as its users have one, or of one instance.

        By default an HTTP client of one instance, the first if none is given, without TLS.
        """
        if not isinstance(self.question, Http) or self.question.host:
            raise NotImplementedError(f"{self.name} has no client, only a status query")
        place = instance or self.instances()[0]
        return Library("chaosblink.components.https").plain(place.address, place.port)

    def version(self) -> str:
        """Return the software's version from the first instance that answers; PlatformError if none does."""
        if not self.instances():
            return "not deployed"
        for instance in self.instances():
            if version := self.version_of(instance):
                return version
        raise PlatformError(f"no instance of {self.name} answers")

    def version_of(self, instance: Instance) -> str:
        """Return an instance's version; empty if it does not answer."""
        answer = self.answer(instance)
        return answer.version or (answer.role and "not told")

    def bound(self) -> Bound:
        """Return the longest outage that the live configuration allows; PlatformError if there is no such bound."""
        raise PlatformError(f"{self.name} has no formula for its longest outage")

    def reply(self, instance: Instance) -> Any | None:
        """Return the complete reply; None if there is none."""
        from chaosblink.components import asking

        known = self._known
        return asking.reply_once(self.asks(known), instance, known, PATIENCE_S)

    @property
    def _known(self) -> Known:
        target = self._target
        return Known(lambda: str(target.ca_file), target.secret, target.instances)


Component = Server
"""The name in earlier releases."""
