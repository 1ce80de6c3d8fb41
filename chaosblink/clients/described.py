"""Queries the servers of a platform file with an application's account, and removes what the clients wrote.

Each class has `role`, `version`, `check` (try once what the clients will do) and `clean`; the stores also have
`settings` and are readers of `final_reads`. Every method may raise its library's errors.
"""

from __future__ import annotations

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from urllib.parse import urlsplit

import httpx
import psycopg
import redis

from chaosblink.clients.final_reads import LIST_WITHIN_S, Lists, Rows, Secrets
from chaosblink.clients.openid import OpenIdPath, discovery
from chaosblink.clients.postgresql import options_of
from chaosblink.clients.spec import RedisRoute, Spec, secret
from chaosblink.clients.vault import folder
from chaosblink.components import https, libpq
from chaosblink.components.redis import connection
from chaosblink.components.server import PATIENCE_S
from chaosblink.instances import Instance, PlatformError

DETACHED = "detached"
"""The role of a follower that is not connected to a leader."""
FOLLOWING = ("standby", "replica", "ready")
CONNECTIONS = 20
"""New connections that must all accept a write. A Service that also leads to a standby passes once in a million."""
COMMIT_WITHIN_S = 15.0
Settings = dict[str, str]
"""The settings that decide about loss and outage, by their names."""


class Postgresql(Rows):
    """PostgreSQL with streaming replication."""

    def role(self, instance: Instance) -> str:
        query = """SELECT CASE WHEN NOT pg_is_in_recovery() THEN 'primary'
                   WHEN EXISTS (SELECT FROM pg_stat_wal_receiver) THEN 'standby' ELSE %s END"""
        return str(self._ask(instance, query, DETACHED)[0])

    def version(self, instance: Instance) -> str:
        return str(self._ask(instance, "SHOW server_version")[0])

    def settings(self, leader: Instance) -> Settings:
        names = ("synchronous_standby_names", "synchronous_commit", "fsync")
        found = {name: str(self._ask(leader, f"SHOW {name}")[0]) for name in names}
        waits = found["synchronous_standby_names"] and found["synchronous_commit"] not in ("off", "local")
        return {"replication": "synchronous" if waits else "asynchronous"} | {k: v or "empty" for k, v in found.items()}

    def check(self, leader: Instance) -> None:
        """Create a table on the leader, write to it through the Service, and drop it."""
        route = self._spec.postgresql
        assert route is not None
        with libpq.connect(**options_of(route, leader.address, leader.port)) as link:
            link.execute("SET synchronous_commit = local")
            link.execute(route.sql("CREATE TABLE IF NOT EXISTS chaos_check (run text)").encode())
            try:
                for _ in range(CONNECTIONS):
                    self._commit("INSERT INTO chaos_check VALUES ('')")
            except (psycopg.errors.ReadOnlySqlTransaction, psycopg.errors.UndefinedTable):
                remedy = "name the Service of the primary or of its pooler"
                raise PlatformError(f"the service also leads to other servers than {leader.name}; {remedy}") from None
            finally:
                link.execute(route.sql("DROP TABLE chaos_check").encode())

    def _commit(self, statement: str) -> None:
        """Run a statement through the Service. `statement_timeout` would not end its wait for a standby."""
        route = self._spec.postgresql
        assert route is not None
        with libpq.connect(**options_of(route, route.address, route.port)) as link, ThreadPoolExecutor(1) as pool:
            try:
                pool.submit(link.execute, route.sql(statement).encode()).result(COMMIT_WITHIN_S)
            except TimeoutError:
                link.cancel()
                remedy = "check that synchronous_standby_names names a standby that runs"
                raise PlatformError(f"a commit did not end within {COMMIT_WITHIN_S:g} s; {remedy}") from None

    def clean(self, _leader: Instance) -> None:
        """Drop the tables without waiting for a standby, which may be missing."""
        impatient = "SET LOCAL lock_timeout = '5s'; SET LOCAL synchronous_commit = local"
        self._through_service(f"{impatient}; DROP TABLE IF EXISTS chaos_ops, chaos_accounts")

    def _through_service(self, statement: str) -> None:
        route = self._spec.postgresql
        assert route is not None
        with libpq.connect(**options_of(route, route.address, route.port)) as link:
            link.execute(route.sql(statement).encode())


class Redis(Lists):
    """One Redis master with its replicas, watched by Sentinels."""

    def role(self, instance: Instance) -> str:
        said = self._role(instance)
        return "master" if said[0] == "master" else "replica" if said[3] == "connected" else DETACHED

    def version(self, instance: Instance) -> str:
        with self._connect(instance) as link:
            told = link.info("server")
        return f"Valkey {told['valkey_version']}" if "valkey_version" in told else str(told["redis_version"])

    def settings(self, leader: Instance) -> Settings:
        with self._sentinel(self._spec.of("sentinel")[0]) as link:
            watched = link.sentinel_masters()[self._route.master]
        found = {name: str(watched[name]) for name in ("down-after-milliseconds", "failover-timeout", "quorum")}
        for name in ("min-replicas-to-write", "appendonly"):
            found[name] = "not readable"
            with self._connect(leader) as link, suppress(redis.ResponseError):  # charts often disable CONFIG
                found[name] = str(link.config_get(name)[name])
        return {"replication": "asynchronous"} | found

    def aliases(self) -> list[Instance]:
        """Return each server again under any other address by which a Sentinel names it, such as a Service's."""
        servers = self._spec.of("redis")
        with self._sentinel(self._spec.of("sentinel")[0]) as link:
            named = [link.sentinel_masters()[self._route.master], *link.sentinel_slaves(self._route.master)]
        found = []
        for other in (each for each in named if not any(one.is_at(each["ip"]) for one in servers)):
            with suppress(redis.RedisError):  # Sentinels remember replicas that are long gone
                there = self._run_id(replace(servers[0], address=other["ip"], port=int(other["port"])))
                found += [replace(one, address=other["ip"]) for one in servers if self._run_id(one) == there]
        return found

    def check(self, leader: Instance) -> None:
        """Ask every Sentinel for the master, and write to the address that it names."""
        name, leading = self._route.master, self._run_id(leader)
        self.clean(leader)  # first, so that nothing is written that cannot be removed
        for sentinel in self._spec.of("sentinel"):
            try:
                with self._sentinel(sentinel) as link:
                    masters = link.sentinel_masters()
            except redis.RedisError as error:
                raise PlatformError(f"{sentinel.name}: {error} (see the entry sentinel and its Secret)") from None
            if name not in masters:
                raise PlatformError(f"the Sentinels know no {name}: set sentinel.master to {' or '.join(masters)}")
            named = replace(leader, address=masters[name]["ip"], port=int(masters[name]["port"]))
            if self._run_id(named) != leading:
                where = f"the master of {sentinel.name} is {named.address}, not {leader.name}"
                raise PlatformError(f"{where}: correct the selectors or sentinel.master")
        try:
            with self._connect(leader) as link:
                link.rpush(self._keys[0], "check")
            self.ids(leader)
        finally:
            self.clean(leader)

    def clean(self, leader: Instance) -> None:
        with self._connect(leader) as link:
            link.delete(*self._keys)

    @property
    def _route(self) -> RedisRoute:
        assert self._spec.redis is not None
        return self._spec.redis

    def _run_id(self, instance: Instance) -> str:
        with self._connect(instance) as link:
            return str(link.info("server")["run_id"])

    def _connect(self, instance: Instance) -> redis.Redis:
        route = self._route
        return connection(instance.address, instance.port, secret(route.password_file) or None, route.username)

    def _sentinel(self, instance: Instance) -> redis.Redis:
        password = secret(self._route.sentinel_password_file) or None
        return connection(instance.address, instance.port, password, self._route.sentinel_username)


class Vault(Secrets):
    """Vault or OpenBao on Raft."""

    def role(self, instance: Instance) -> str:
        with self._connect(instance) as link:
            answer = link.get("/v1/sys/leader", timeout=PATIENCE_S)
        if answer.status_code == 503:
            return "sealed"
        told = answer.raise_for_status().json()
        return "leader" if told.get("is_self") else "standby" if told.get("leader_address") else DETACHED

    def version(self, instance: Instance) -> str:
        with self._connect(instance) as link:
            return str(link.get("/v1/sys/seal-status").json()["version"])

    def check(self, leader: Instance) -> None:
        """Write a secret through the Service, but only if the token may also list and delete it on the leader."""
        route = self._spec.vault
        assert route is not None
        self.position(leader)
        self._delete(leader, ["none"])
        with self._connect(replace(leader, address=route.address, port=route.port)) as link:
            link.headers["X-Vault-Token"] = self._token
            path = f"{route.mount}/{{}}/{folder(self._spec.run)}/check"
            link.post(f"/v1/{path.format('data')}", json={"data": {"chaos": "1"}}).raise_for_status()
            if not self.ids(leader):
                link.delete(f"/v1/{path.format('metadata')}")
                raise PlatformError(f"the service does not lead to {leader.name}: correct it or the selector")
        self.clean(leader)

    def settings(self, leader: Instance) -> Settings:
        with self._connect(leader) as link:
            seal = link.get("/v1/sys/seal-status").json()
            raft = link.get("/v1/sys/storage/raft/configuration", headers={"X-Vault-Token": self._token})
        voters = "not readable with this token"
        if raft.is_success:
            voters = str(sum(server["voter"] for server in raft.json()["data"]["config"]["servers"]))
        return {"storage": str(seal.get("storage_type", "unknown")), "seal": str(seal["type"]), "voters": voters}

    def clean(self, leader: Instance) -> None:
        self._delete(leader, list(self.position(leader)))
        if left := self.ids(leader):
            raise PlatformError(f"{len(left)} secrets are left")

    def _delete(self, leader: Instance, ids: list[str]) -> None:
        with self._connect(leader) as link, ThreadPoolExecutor(8) as pool:
            link.headers["X-Vault-Token"] = self._token
            list(pool.map(lambda name: link.delete(f"{self._folder}/{name}").raise_for_status(), ids))

    def _log_in(self, _leader: Instance) -> str:
        assert self._spec.vault is not None
        return secret(self._spec.vault.token_file)

    def _connect(self, instance: Instance) -> httpx.Client:
        if self._spec.vault and self._spec.vault.ca_file:
            return super()._connect(instance)
        link = https.plain(instance.address, instance.port)
        link.timeout = httpx.Timeout(LIST_WITHIN_S)
        return link


class Identity:
    """The nodes of an OpenID provider, of which none leads."""

    def __init__(self, spec: Spec, _store: str) -> None:
        assert spec.openid is not None
        self._route = spec.openid

    def role(self, instance: Instance) -> str:
        route, issuer, where = self._route, urlsplit(self._route.issuer), (instance.address, instance.port)
        with https.client(route, *where, host=issuer.hostname or "") if route.ca_file else https.plain(*where) as link:
            headers = {"host": issuer.netloc, "x-forwarded-proto": issuer.scheme}
            link.get(discovery(route.issuer), headers=headers).raise_for_status()
        return "ready"

    def version(self, _instance: Instance) -> str:
        return ""

    def check(self, _node: Instance) -> None:
        self.log_in()

    def log_in(self) -> None:
        """Log each test user in once, because a stream of wrong passwords could lock them out."""
        asyncio.run(OpenIdPath(self._route).try_each(LIST_WITHIN_S))

    def clean(self, _node: Instance) -> None:
        """Do nothing: the clients revoke their tokens, or they expire."""


Servers = Postgresql | Redis | Vault | Identity
SERVERS: dict[str, type[Servers]] = {"postgresql": Postgresql, "redis": Redis, "vault": Vault, "identity": Identity}
