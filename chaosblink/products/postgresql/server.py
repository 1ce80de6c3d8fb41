"""PostgreSQL with repmgr: one primary, every other server a standby that streams and counts for synchronous commits."""

from __future__ import annotations

import re
import shutil
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar

from chaosblink.components.advice import Advice
from chaosblink.components.deployment import Deployment, LocalPlan
from chaosblink.components.server import (
    PATIENCE_S,
    Answer,
    Ask,
    Bound,
    Group,
    Known,
    Library,
    Position,
    Redundancy,
    Server,
    Sql,
)
from chaosblink.components.signs import Signs
from chaosblink.history import DETECTED, FIRST_WRITE, PROMOTING, REJOINING
from chaosblink.instances import Instance, PlatformError
from chaosblink.products.postgresql.advice import ADVICE
from chaosblink.products.postgresql.entry import PostgresqlEntry
from chaosblink.products.postgresql.signs import SIGNS

if TYPE_CHECKING:
    import psycopg

    from chaosblink.products.postgresql import libpq
else:
    psycopg, libpq = Library("psycopg"), Library("chaosblink.products.postgresql.libpq")

PASSWORDS = ("postgres-password", "pgpool-password", "zitadel-password", "chaos-password")
"""The passwords of the users who log in through PgPool, apart from the applications' users."""
DATABASES = "postgresql-ha.databases"
IDENTITY = (
    "to_char(pg_postmaster_start_time() AT TIME ZONE 'UTC', '\"the server started at\" YYYY-MM-DD HH24:MI:SS.US')"
)
"""Tells servers apart for any account and behind any pooler: no two start in the same microsecond."""
POSITION = Sql(
    b"SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END - '0/0' AS at"
)
EMPTY_COMMIT = Sql(b"SELECT set_config('synchronous_commit', 'local', true), txid_current()")
"""A transaction with an id logs its commit although it changes nothing. It needs no table and waits for no standby."""


class Postgresql(Server):
    """Queried over SQL, as `chaos` for its role and as `postgres` for the state of replication."""

    name = "postgresql"
    title = "PostgreSQL"
    port = 5432
    entry = PostgresqlEntry
    groups = (
        Group(
            "postgresql",
            40,
            "postgresql-ha.postgresql.replicaCount",
            "postgresql-ha.postgresql.env",
            (*PASSWORDS, "repmgr-password"),
            "postgres",
            databases=DATABASES,
        ),
    )
    question = Sql(
        b"SELECT pg_is_in_recovery() AS standby, (pg_stat_get_wal_receiver()).pid IS NOT NULL AS attached, "
        + f"{IDENTITY} AS identity".encode()
    )
    leading = "primary"
    working = ("primary", "standby")
    intervals: ClassVar = {"persistent": 40, "fresh": 100}  # a commit is flushed by two servers
    stages: ClassVar = {
        DETECTED: ("unable to reconnect to node",),
        PROMOTING: (": promoting$",),
        FIRST_WRITE: ("is now a candidate for quorum synchronous standby",),  # it releases the commits that wait
        REJOINING: ("{old}: (rewinding to|cloning from)",),
    }

    def __init__(self, target: Deployment) -> None:
        super().__init__(target)
        self._awaited = ""
        """The only server that was missing at the last check of redundancy."""

    @classmethod
    def signs(cls) -> Signs:
        return SIGNS

    @classmethod
    def advice(cls) -> Advice:
        return ADVICE

    @classmethod
    def variables(cls, layout: LocalPlan, _instance: Instance) -> dict[str, str]:
        """The networks from which clients may log in, and the installed version to run."""
        return {
            "ALLOWED_NETWORK": layout.network,
            "PG_BIN": pg_bin(),
        }

    @classmethod
    def read(cls, reply: list[dict[str, Any]], _instance: Instance, _known: Known) -> Answer:
        """primary or standby."""
        said, identity = reply[0], reply[0].get("identity", "")
        if said["standby"]:
            return Answer("standby", attached=said.get("attached", True), identity=identity)
        return Answer("primary", identity=identity)

    @classmethod
    def position(cls, ask: Ask, _known: Known) -> Position:
        """Return how much WAL a primary has written or a standby has replayed, in bytes."""
        return Position(int(ask(POSITION)[0]["at"]))

    @classmethod
    def advance(cls, ask: Ask) -> bool:
        """Commit an empty transaction. A standby on an abandoned timeline may be ahead, but it never moves."""
        ask(EMPTY_COMMIT)
        return True

    def healthy(self, instance: Instance) -> bool:
        """Whether the server answers and, as a standby, receives a primary's log and replays it."""
        return not self._trouble(instance)

    def _trouble(self, instance: Instance) -> str:
        """Return why a server is not healthy; empty if it is."""
        try:
            with self.administrator(instance) as asked:
                trouble = _value(asked, TROUBLE)
        except psycopg.Error:
            trouble = "does not answer"
        return f"{instance.name} {trouble}" if trouble else ""

    def redundant(self) -> Redundancy:
        """One primary; all others stream from it through a slot, replay, and are named in the synchronous quorum."""
        # Each question costs a server a process. Asked again and again, the others would recover more slowly.
        if any(each.name == self._awaited and not self.role(each) for each in self.instances()):
            return Redundancy(False, f"{self._awaited} does not answer")
        roles = self.roles()
        answering = {name: role for name, role in roles.items() if role}
        missing = roles.keys() - answering.keys()
        self._awaited = missing.pop() if len(missing) == 1 and not self.amiss(answering) else ""
        if why := self.amiss(roles):
            return Redundancy(False, why)
        primary = next(instance for instance in self.instances() if roles[instance.name] == self.leading)
        try:
            with self.administrator(primary) as asked:
                found = _streaming(asked, primary.name, set(roles) - {primary.name})
        except psycopg.Error as error:
            return Redundancy(False, f"{primary.name}: {' '.join(str(error).split())}")
        if not found.ok:
            return found
        troubles = [why for each in self.instances() if each != primary and (why := self._trouble(each))]
        return Redundancy(False, "; ".join(troubles)) if troubles else found

    def hanging(self) -> list[str]:
        """Check repmgrd and the guard beside each server; every repmgrd also queries the primary."""
        roles = self.roles()
        repmgrds = {name: len(roles) if role == self.leading else 1 for name, role in roles.items()}
        return [
            why for each in self.instances() for why in self.silent(each, {"repmgr": repmgrds[each.name], "guard": 1})
        ]

    def silent(self, instance: Instance, expected: dict[str, int]) -> list[str]:
        """Return a line for each name that has fewer recently active sessions on a server than expected."""
        try:
            with self.administrator(instance) as asked:
                heard = dict(asked.execute(HEARD, (SILENT_S,)).fetchall())
        except psycopg.Error:
            return []  # a server that does not answer is reported separately
        silent = [name for name, number in expected.items() if heard.get(name, 0) < number]
        return [f"{instance.name} has not heard from its {name} for {SILENT_S:g} s" for name in silent]

    def client(self, instance: Instance | None = None) -> psycopg.Connection[Any]:
        """A connection as user `chaos`, through the edge (and PgPool) or to one server."""
        return self._connect(instance, "chaos", "chaos", "chaos-password")

    def version_of(self, instance: Instance) -> str:
        """Return the version that the server reports."""
        try:
            with self.client(instance) as asked:
                return str(_value(asked, "SHOW server_version"))
        except psycopg.Error:
            return ""

    def bound(self) -> Bound:
        """Return the longest outage after the primary is killed.

        repmgrd detects the failure, retries, elects and promotes. If it cancelled its only election, the guard promotes
        after the election window. Then a standby reattaches, since commits wait for one, and PgPool follows. The
        settings come from the running servers: SHOW, and repmgr.conf as read by the server.

        A killed primary's port refuses immediately, so the attempts need no connection timeout. Source:
        `election_window` in platform/chart/files/postgresql/settings.sh, and repmgr, "repmgrd configuration".
        """
        settings = [_settings(self._target, instance) for instance in self._target.instances("postgresql")]
        live = {name: max(each[name] for each in settings) for name in settings[0]}
        monitor, attempts = live["monitor_interval_secs"] * 1000, live["reconnect_attempts"]
        election = monitor + attempts * live["reconnect_interval"] * 1000 + 2 * monitor
        reattached = monitor + live["wal_retrieve_retry_interval"]
        return Bound(
            election + GUARD_MS + PROMOTION_MS + reattached + PGPOOL_MS,
            "(monitor interval + attempts x reconnect interval + 2 x monitor interval) + the guard's interval "
            "+ promotion + (monitor interval + wal_retrieve_retry_interval) + PgPool restart with the new primary",
            {**live, "guard_ms": GUARD_MS, "promotion_ms": PROMOTION_MS, "pgpool_ms": PGPOOL_MS},
        )

    def administrator(self, instance: Instance) -> psycopg.Connection[Any]:
        """Return a superuser connection to one server, which is used only for reading."""
        return self._connect(instance, "postgres", "postgres", "postgres-password")

    def _connect(self, instance: Instance | None, user: str, database: str, secret: str) -> psycopg.Connection[Any]:
        address = (instance.address, instance.port) if instance else self._target.endpoint(self.name)
        given = libpq.parameters(*address, user, database, self._target.secret(secret))
        return libpq.connect(**given, options=f"-c statement_timeout={int(PATIENCE_S * 1000)}")


def _value(connection: psycopg.Connection[Any], question: str) -> Any:
    row = connection.execute(question).fetchone()
    return row[0] if row else None


SILENT_S = 10.0
"""Each helper queries its server at least once a second, or every few seconds on a busy machine."""

HEARD = """
SELECT application_name, count(*) FROM pg_stat_activity
WHERE state_change > clock_timestamp() - make_interval(secs => %s) GROUP BY 1
"""

TROUBLE = """
SELECT CASE WHEN NOT pg_is_in_recovery() THEN ''
    WHEN pg_is_wal_replay_paused() THEN 'has paused its replay'
    WHEN NOT EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming') THEN 'does not stream' END
"""

REPLICATION = """
SELECT r.application_name, r.state, r.sync_state, coalesce(bool_or(s.active), false)
FROM pg_stat_replication r LEFT JOIN pg_replication_slots s ON s.active_pid = r.pid
GROUP BY 1, 2, 3
"""


def _streaming(asked: psycopg.Connection[Any], primary: str, standbys: set[str]) -> Redundancy:
    rows = {name: (state, sync, slot) for name, state, sync, slot in asked.execute(REPLICATION).fetchall()}
    faults = []
    for standby in sorted(standbys):
        state, sync, slot = rows.get(standby, ("not connected", "", False))
        if state != "streaming":
            faults.append(f"{standby} is {state}")
        elif sync not in ("quorum", "sync"):
            faults.append(f"{standby} does not count for synchronous commits ({sync})")
        elif not slot:
            faults.append(f"{standby} streams without a slot")
    if _value(asked, "SHOW synchronous_standby_names").strip() in ("", "*"):
        faults.append("synchronous_standby_names does not name the standbys")
    if faults:
        return Redundancy(False, "; ".join(faults))
    return Redundancy(True, f"primary {primary}, {len(standbys)} standbys streaming through slots")


GUARD_MS = 1000.0
"""The guard of a standby checks once a second whether there is a primary."""

PROMOTION_MS = 1000.0
"""pg_promote until it accepts writes: end-of-recovery record and timeline switch; 0.3 s measured on a busy machine."""

PGPOOL_MS = 1500.0
"""Time until PgPool's follower has seen the new primary (it waits in a session on each running server) and PgPool
has started with it; 0.6 s on an idle machine."""


REPMGR = ("monitor_interval_secs", "reconnect_attempts", "reconnect_interval")


def _settings(target: Deployment, instance: Instance) -> dict[str, float]:
    """Return one server's live repmgr settings (s and counts) and PostgreSQL settings (ms)."""
    try:
        with Postgresql(target).administrator(instance) as asked:
            path = "regexp_replace(current_setting('data_directory'), '[^/]+/?$', 'repmgr.conf')"
            written = _value(asked, f"SELECT pg_read_file({path})")
            retry = "SELECT setting FROM pg_settings WHERE name = 'wal_retrieve_retry_interval'"
            found = {"wal_retrieve_retry_interval": float(_value(asked, retry))}
    except psycopg.Error as error:
        raise PlatformError(f"{instance.name} did not report its settings: {' '.join(str(error).split())}") from None
    for name in REPMGR:
        line = re.search(rf"^{name}\s*=\s*'?(\d+)", written, re.MULTILINE)
        if line is None:
            raise PlatformError(f"repmgr.conf of {instance.name} does not set {name}: the outage bound is unknown")
        found[name] = float(line[1])
    return found


def pg_bin() -> str:
    """Return the directory of the newest installed PostgreSQL that has repmgr; empty when there is none."""
    servers = Path("/usr/lib/postgresql")
    found = sorted((p.parent for p in servers.glob("*/bin/repmgr")), key=lambda p: float(p.parent.name))
    if found:
        return str(found[-1])
    beside_path = shutil.which("repmgr")
    return str(Path(beside_path).parent) if beside_path else ""
