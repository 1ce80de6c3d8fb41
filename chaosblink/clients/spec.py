"""The specification of a client process: paths and their rates, routes, and the address book."""

from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from chaosblink import components
from chaosblink._moved import moved_names
from chaosblink.companions.address_book import current
from chaosblink.components import tls
from chaosblink.components.server import Known
from chaosblink.history import BEHIND, DIRECT, EDGE_REDIS, PATIENT_KINDS, PLAIN, THROUGH_EDGE, kind_of, store_of
from chaosblink.instances import Instance, Service, Services, name_at
from chaosblink.products.postgresql import libpq


@dataclass(frozen=True, slots=True)
class PathSpec:
    """One path of the history: an operation is due every `interval_ms`, and each has `deadline_ms` from its start.

    `path` is one of `postgresql/persistent`, `postgresql/fresh`, `vault/persistent`, `vault/fresh`,
    `redis-<set>/persistent`, `redis-<set>/fresh`, `redis-<set>/read`, `redis-master/fresh` (through the edge), `login`,
    `eventrelay/persistent` (login and PostgreSQL routes), `dovecot/fresh`, `dovecot/read`, `dovecot/webmail`,
    `videoapp/upload` (login route).
    `connections` bounds the kept connections of a persistent path. An operation that takes longer than `limit_ms` is
    bad even if it succeeds; 0 means that only the deadline limits it.

    On a patient path (`patient_paths`), each of the `connections` writes every `interval_ms` and waits for the answer.
    Its `deadline_ms` counts only from the end of the round.
    """

    path: str
    interval_ms: float
    deadline_ms: float
    connections: int = 8
    limit_ms: float = 0

    @property
    def patient(self) -> bool:
        """Whether its writes have no deadline."""
        return kind_of(self.path) in PATIENT_KINDS


@dataclass(frozen=True, slots=True)
class PostgresqlRoute:
    """How clients reach PostgreSQL (edge or PgPool); final reads use the same user on each instance.

    In every route, `address` may be a comma-separated list; the next address is tried after a refusal.
    """

    address: str
    port: int
    password_file: str
    user: str = "chaos"
    database: str = "chaos"
    tables: str = "chaos_"
    """The prefix of the tables' names."""
    sslmode: str = ""
    """libpq's parameter; empty for the platform's own setting."""
    ca_file: str = ""

    def sql(self, statement: str) -> str:
        """Return a statement with this route's tables."""
        return statement.replace("chaos_", self.tables)

    def options(self, address: str, port: int) -> dict[str, Any]:
        """Return the connection parameters for one server; OSError when the password cannot be read."""
        given = libpq.parameters(address, port, self.user, self.database, secret(self.password_file))
        return given | libpq.secured(self.sslmode, self.ca_file)


@dataclass(frozen=True, slots=True)
class VaultRoute:
    """How clients reach Vault; `host` is used in SNI, certificate check and Host header. One AppRole value per file.

    Without `ca_file`, clients use plain HTTP.
    """

    address: str
    port: int
    ca_file: str
    role_id_file: str
    secret_id_file: str
    host: str = "vault.blinkchamber.test"
    standby_reads: bool = True
    """False for HashiCorp Vault, whose standbys send every read to the leader."""
    token_file: str = ""
    """A token to use instead of the AppRole."""
    mount: str = "secret"
    curve: str = ""
    """The curve of the key exchange; empty for a platform installed by others, which may accept only some."""


@dataclass(frozen=True, slots=True)
class RedisRoute:
    """Redis: masters are found by asking the Sentinels among `instances` for `set-<n>`; `edge_*` is `redis-master`."""

    password_file: str
    sentinel_password_file: str = ""
    edge_address: str = ""
    edge_port: int = 6379
    master: str = ""
    """The Sentinels' name of the only set, if it is not `set-1`."""
    wait: bool = False
    """Whether a write counts as acknowledged only after `WAIT` has confirmed that a replica has it."""
    username: str = ""
    sentinel_username: str = ""
    """ACL users; empty for the default one."""


@dataclass(frozen=True, slots=True)
class LoginRoute:
    """How a browser reaches the identity; users are `user-0@...` to `user-<users - 1>@...`, one password for all."""

    address: str
    port: int
    ca_file: str
    password_file: str
    login_client_token_file: str
    host: str = "identity.blinkchamber.test"
    client_id: str = "blinkchamber-login"
    redirect_uri: str = "https://app.blinkchamber.test/callback"
    user_domain: str = "blinkchamber.test"
    users: int = 100
    login_client_id: str = "chaosblink"
    api_client_id: str = "blinkchamber-api"
    api_secret_file: str = ""
    """Empty if the API's secret is the login client's token."""
    forms: bool = False
    """Whether the login prober goes through the forms of ZITADEL's login v1 instead of the session API."""

    def trust(self) -> tls.Trust:
        """Return a browser's TLS context; OSError or SSLError if the CA's file cannot be used."""
        return tls.trust(self.ca_file, curve=tls.CHEAP_CURVE)


@dataclass(frozen=True, slots=True)
class OpenIdRoute:
    """How one test user reaches any OpenID provider; plain HTTP without `ca_file`. `account_file` is JSON."""

    address: str
    port: int
    ca_file: str
    issuer: str
    account_file: str


@dataclass(frozen=True, slots=True)
class MailRoute:
    """How mail programs reach the fronts; users and passwords are those of the identity."""

    address: str
    ca_file: str
    password_file: str
    submission: int = 465
    imap: int = 993
    web: int = 443
    user_domain: str = "blinkchamber.test"


@dataclass(frozen=True, slots=True)
class EventsRoute:
    """ZITADEL's event store, for the final read of all events since `since` (s, the database's wall clock)."""

    address: str
    port: int
    password_file: str
    since: float
    user: str = "zitadel"
    database: str = "zitadel"


@dataclass(frozen=True, slots=True)
class Spec:
    """The specification of one client process. `run` must be unique per round, because ids are stored under it.

    `folder` (the round's) receives `history.jsonl` and `timeline.jsonl`. A route may be None if no path needs it.
    `instances` names every server of the platform: it maps addresses to names and is what final reads go to.
    """

    run: str
    folder: str
    paths: list[PathSpec]
    instances: list[Instance]
    postgresql: PostgresqlRoute | None = None
    vault: VaultRoute | None = None
    redis: RedisRoute | None = None
    login: LoginRoute | None = None
    mail: MailRoute | None = None
    final_read_deadline_s: float = 60.0
    book: str = ""
    """File with the current instances (see `follow`); empty if they never move."""
    secrets: str = ""
    """Folder with the platform's secrets, one file each."""
    openid: OpenIdRoute | None = None
    """If given, the path `login` uses it instead of `login`."""
    services: Services = field(default_factory=dict)
    """The platform's description, from which the routes were made."""
    tidy: bool = False
    """Whether the clients are an application's guests: they use only its rights, and their data is removed."""

    def of(self, component: str) -> list[Instance]:
        """The instances of one component, in the order given."""
        return current(self.instances, component)

    def name_of(self, component: str, address: str) -> str:
        """The instance of a component that is at this address or host name; the address itself when none is."""
        return name_at((i for i in self.instances if i.component == component), address)

    @property
    def known(self) -> Known:
        """Return what the components' queries need."""
        return Known(lambda: self.vault.ca_file if self.vault else "", self.secret, self.of, self.services)

    def secret(self, name: str) -> str:
        """Return a secret by its file's name (`redis-password`); OSError if there is none."""
        told = {
            "chaos-password": self.postgresql and self.postgresql.password_file,
            "redis-password": self.redis and self.redis.password_file,
        }
        return secret(told.get(name) or str(Path(self.secrets, name)))

    def write(self, path: Path) -> Path:
        """Write as JSON (it holds no secrets, only names of their files)."""
        path.write_text(json.dumps(asdict(self), indent=1), encoding="utf-8")
        return path


_ROUTES: dict[str, type] = {
    "postgresql": PostgresqlRoute,
    "vault": VaultRoute,
    "redis": RedisRoute,
    "login": LoginRoute,
    "mail": MailRoute,
    "openid": OpenIdRoute,
}


def read_spec(path: Path) -> Spec:
    """A spec from its JSON file; TypeError or KeyError names a field that is unknown or missing."""
    given: dict[str, Any] = json.loads(path.read_text(encoding="utf-8"))
    for name, route in _ROUTES.items():
        if given.get(name) is not None:
            given[name] = route(**given[name])
    given["paths"] = [PathSpec(**item) for item in given["paths"]]
    given["instances"] = [Instance(**item) for item in given["instances"]]
    given["services"] = read_services(given)
    return Spec(**given)


def read_services(given: dict[str, Any]) -> Services:
    """Return the services in the JSON of a spec; earlier releases wrote none."""
    return {name: Service(**service) for name, service in given.get("services", {}).items()}


def secret(path: str) -> str:
    """The value in a secret file, without its trailing newline; OSError when it cannot be read."""
    return Path(path).read_text(encoding="utf-8").strip("\n")


LOGIN, BYSTANDER = 200, 200
DEADLINE, LOGIN_DEADLINE = 2000, 5000
EVENT, EVENT_DEADLINE = 200, 20000


EDGE_PATHS = dict.fromkeys(("vault/persistent", "vault/fresh", "postgresql/persistent", "postgresql/fresh"), 100)
"""All paths through the edge besides logins, including its Redis entrance, at most as often as in that store's own
experiments."""


NODE_PATHS = {
    **dict.fromkeys(("postgresql/persistent", "postgresql/fresh", "vault/persistent", "vault/fresh"), 100),
    **{f"redis-{number}/{kind}": 100 for number in (1, 2, 3) for kind in ("persistent", "read")},
}
"""For node faults every store is under fault, each at a rate that the machine can sustain for all of them."""


def focus_paths(component: str, redis_set: int, whole_node: bool = False) -> list[PathSpec]:
    """Return the paths of the component under fault, or of the store behind it, at full rate; none for identity, whose
    path is the login.

    The event relay's path causes an event and waits for its delivery: its deadline is how long an event is watched.
    """
    if whole_node:
        return [PathSpec(path, interval, DEADLINE) for path, interval in NODE_PATHS.items()]
    if component == "eventrelay":
        return [PathSpec("eventrelay/persistent", EVENT, EVENT_DEADLINE)]
    if component == "edge":
        through = {**EDGE_PATHS, f"{EDGE_REDIS}/fresh": 50}
        return [PathSpec(path, interval, DEADLINE) for path, interval in through.items()]
    kind = components.KNOWN.get(BEHIND.get(component, component))
    if kind is None:
        return []
    store = f"{kind.name}-{redis_set}" if kind.has_sets else kind.name
    return [PathSpec(f"{store}/{client}", interval, kind.deadline_ms) for client, interval in kind.intervals.items()]


OUR_STORES = ("postgresql", "vault", "redis-1", "redis-2", "redis-3")


def bystander_paths(
    focus: list[PathSpec], also_used: Iterable[str] = (), stores: Iterable[str] = OUR_STORES
) -> list[PathSpec]:
    """Return a slow writer for every store that is not under fault, and a slow client of each path in `also_used`."""
    bystanders = [store for store in stores if store not in {path.path.split("/")[0] for path in focus}]
    writers = [PathSpec(f"{store}/persistent", BYSTANDER, DEADLINE, connections=4) for store in bystanders]
    known = {path.path for path in (*focus, *writers)}
    return writers + [PathSpec(path, BYSTANDER, usable_paths()[path]) for path in also_used if path not in known]


PATIENT_PACE = {THROUGH_EDGE: (500, 2), DIRECT: (300, 3), PLAIN: (30, 3)}
"""The interval of each connection in ms, and the connections. Plain writes are as frequent as `redis-1/persistent`."""
LAST_ANSWER = 1000
"""Milliseconds that the end of a round waits for a patient write."""


def patient_paths(focus: list[PathSpec], redis_wait: bool = False) -> list[PathSpec]:
    """Return the patient writers of the stores in focus: through the edge, and directly at the servers.

    The edge leads only to Redis set 1. With `redis_wait`, a third path writes to Redis without `WAIT`. If several
    stores are in focus, they share the pace.
    """
    written = dict.fromkeys(store_of(path.path) for path in focus)
    stores = [store for store in written if store.partition("-")[0] in ("postgresql", "vault", "redis")]
    names = []
    for store in stores:
        is_redis = store.startswith("redis-")
        if not is_redis or store == store_of(EDGE_REDIS):
            names.append(f"{EDGE_REDIS if is_redis else store}/{THROUGH_EDGE}")
        names.append(f"{store}/{DIRECT}")
        if is_redis and redis_wait:
            names.append(f"{store}/{PLAIN}")
    paces = {name: PATIENT_PACE[kind_of(name)] for name in names}
    return [PathSpec(name, ms * len(stores), LAST_ANSWER, connections) for name, (ms, connections) in paces.items()]


def usable_paths() -> dict[str, int]:
    """Return the paths that an experiment may add (`dovecot/fresh`) and their deadlines. Redis always has writers."""
    kinds = [kind for kind in components.KNOWN.values() if not kind.has_sets]
    return {f"{kind.name}/{client}": kind.deadline_ms for kind in kinds for client in kind.intervals}


def login_path() -> PathSpec:
    """Return the open-loop login at its usual rate, five a second."""
    return PathSpec("login", LOGIN, LOGIN_DEADLINE)


__getattr__ = moved_names(
    __name__,
    **dict.fromkeys(("read_book", "update_instances", "follow", "LOOK_EVERY_S"), "companions.address_book"),
    CLUSTER_PACE="_retired",
    pace="_retired",
    paced="_retired",
)
