"""Reads how long Patroni, repmgr and PgPool wait in a failover, as far as the account and the place allow."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any

import psycopg

from chaosblink import scalars
from chaosblink.components._deployment import Abilities
from chaosblink.components.rules import NotChecked
from chaosblink.components.waits import LEADER, PROXY, WORK_MS, Wait
from chaosblink.instances import Instance, Service
from chaosblink.products.postgresql._failover.apis import Address, PatroniPages, addresses, inside
from chaosblink.products.postgresql._failover.repmgr_conf import Files, parsed

if TYPE_CHECKING:
    from chaosblink.components.server import Deployment

Connection = psycopg.Connection[Any]
STANDBY = """
SELECT pg_is_in_recovery(), has_function_privilege('pg_read_file(text, bigint, bigint, boolean)', 'execute'),
    ARRAY(SELECT application_name FROM pg_stat_activity)
"""
"""Patroni and repmgrd keep a session on their server, and every account sees the names of sessions."""
READ = "SELECT pg_read_file(%s, 0, 1000000, true)"
_NAMES_IN = "SELECT ARRAY(SELECT pg_ls_dir(%s, false, false))"

PATRONI = {"ttl": 30, "loop_wait": 10, "retry_timeout": 10, "primary_start_timeout": 300}
"""Patroni's defaults, in seconds."""
_LEAST_TTL = 20
"""Seconds to which Patroni raises a lower `ttl`, although it still shows the stored one. Version 3.0 does not."""
_EDIT = "Change it with patronictl's edit-config, which needs no restart"
_OWN_PID_FILE = re.compile(r"/postmaster\.pid$|/run/postgresql/")
PATRONI_PORT = 8008
PEERS_MS = 2000.0
"""Before a Patroni takes the key, it asks each peer, and waits this long for one that is silent."""

REPMGR = {"monitor_interval_secs": 2, "reconnect_attempts": 6, "reconnect_interval": 10}
"""repmgr's defaults."""
REPMGR_FILES = (
    "../repmgr.conf",
    "/opt/bitnami/repmgr/conf/repmgr.conf",
    "/etc/repmgr.conf",
    "/etc/repmgr/{}/repmgr.conf",
)
"""Beside the data directory, and where Bitnami's image and the packages have it; `{}` is PostgreSQL's version."""


def of_standby(target: Deployment, connect: Callable[[Instance], Connection]) -> list[Wait]:
    """Return the wait of Patroni or repmgr as the first standby has it, because the standbys decide."""
    for server in target.instances("postgresql"):
        with suppress(psycopg.Error), connect(server) as link:
            [(is_standby, reads_files, sessions)] = link.execute(STANDBY).fetchall()
            if not is_standby:
                continue
            if any(name.startswith("Patroni") for name in filter(None, sessions)):
                text = (reads_files and _file(link, "patroni.dynamic.json")) or _from_patroni(target, server)
                return list(of_patroni(text, _spares_patroni(target)))
            if "repmgr" in sessions:
                return list(_of_repmgr(_repmgr_conf(target, server, link, reads_files)[1]))
            break
    return []


def _file(link: Connection, path: str) -> str:
    with suppress(psycopg.Error):
        return str(link.execute(READ, [path]).fetchall()[0][0] or "")
    return ""


def _from_patroni(target: Deployment, server: Instance) -> str:
    """Return Patroni's configuration; empty if its API does not answer."""
    service = Abilities(target).services().get(server.component, Service())
    for at in (named := addresses(service, "patroni_api")) or [Address(PATRONI_PORT)]:
        with suppress(NotChecked, KeyError):
            return json.dumps(PatroniPages(at, not named).read(target, service, server, "/config")["/config"])
    return ""


def _repmgr_conf(
    target: Deployment, server: Instance, link: Connection, reads_files: bool, *first: str
) -> tuple[str, dict[str, str]]:
    """Return the path of a server's repmgr.conf, and its settings; both are empty if it is not found."""

    def output(program: str, path: str) -> str | None:
        script = f'{program} "$0" && echo .'  # the dot tells an empty file from a failure
        said = inside(target, server, "sh", "-c", script, path).rstrip() if path.startswith("/") else ""
        return said[:-1] if said else None

    files = Files(partial(output, "cat"), lambda path: None if (x := output("ls", path)) is None else x.splitlines())
    if reads_files:
        files = Files(partial(_value, link, READ), partial(_value, link, _NAMES_IN))
    for path in (*filter(None, first), *(each.format(link.info.server_version // 10_000) for each in REPMGR_FILES)):
        if "node_id" in (found := replace(files).settings(path) or {}):
            return path, found
    return "", {}


def _value(link: Connection, query: str, path: str) -> Any:
    """Return None after an error, which does not spoil the caller's transaction."""
    with suppress(psycopg.Error), link.transaction():
        return link.execute(query, [path]).fetchall()[0][0]
    return None


def _spares_patroni(target: Any) -> bool:
    """Return whether the entry names only PostgreSQL's own process. A container, pod or unit includes Patroni."""
    files = parts["postgresql"].written.get("pid_file") if (parts := Abilities(target).parts) else None
    return files is not None and all(map(_OWN_PID_FILE.search, [files] if isinstance(files, str) else files))


def of_patroni(configuration: str, spared: bool = False) -> Iterator[Wait]:
    """Yield the waits until the leader's key is free. A Patroni that is `spared` by a kill keeps it for a while."""
    with suppress(ValueError, TypeError, AttributeError):
        stored = json.loads(configuration)
        live = PATRONI | {name.replace("master_", "primary_"): value for name, value in stored.items()} | stored
        ttl, loop, retry, start = (float(live[name]) for name in PATRONI)
        values = {name: str(live[name]) for name in PATRONI}
        values |= {name: str(live.get(name, False)).lower() for name in ("synchronous_mode", "synchronous_mode_strict")}
        for wait in _of_ttl(ttl, loop, retry):
            yield replace(wait, values=values, faults="pause|isolate" if spared else "")
        if spared:
            says = f"Patroni outlived PostgreSQL, and tries for up to {start:g} s to start it again"
            names = ("primary_start_timeout",) if start else ()
            yield Wait(
                LEADER,
                1000 * start,
                1000 * (start + 2 * loop),
                says,
                names,
                faults="kill",
                limit=_EDIT if names else "",
            )


def _of_ttl(ttl: float, loop: float, retry: float) -> Iterator[Wait]:
    """Yield the wait for the key to expire, and name `ttl` only if it can be lowered."""

    def expiry(seconds: float, limit: str, *names: str) -> Wait:
        says = f"Patroni waits up to {seconds:g} s for its leader"
        least = 1000 * (seconds - 2 * loop - 1)  # with etcd 3, it may have been renewed two loops ago
        return Wait(LEADER, least, 1000 * seconds, says, names, WORK_MS + PEERS_MS, only_if_sudden=True, limit=limit)

    if ttl > _LEAST_TTL:
        rule = f"at least `loop_wait` + 2 x `retry_timeout`, now {loop + 2 * retry:g} s"
        yield expiry(ttl, f"That must be at least {_LEAST_TTL} s, and {rule}. {_EDIT}", "ttl")
    elif ttl == _LEAST_TTL:
        yield expiry(ttl, "That is the least that it supports")
    else:
        yield expiry(_LEAST_TTL, f"Its ttl is {ttl:g} s, but current versions raise that to {_LEAST_TTL} s")
        yield expiry(ttl, f"Current versions raise that to {_LEAST_TTL} s")


def of_repmgr(configuration: str) -> Iterator[Wait]:
    """Yield the wait for a primary that refuses connections. repmgrd pauses between its attempts."""
    return _of_repmgr(dict(parsed(configuration)))


def _of_repmgr(settings: Mapping[str, str]) -> Iterator[Wait]:
    if settings.get("failover") != "automatic":
        return
    live = REPMGR | {name: int(value) for name, value in settings.items() if value.isdecimal()}
    attempts, apart = live["reconnect_attempts"], live["reconnect_interval"]
    least = 1000 * apart * max(attempts - 1, 0)
    says = f"repmgr tries to reach the primary {attempts} times, {apart} s apart"
    most = least + 1000 * live["monitor_interval_secs"]
    how = "Give every repmgr.conf the same values, and send each repmgrd a SIGHUP"
    yield Wait(LEADER, least, most, says, ("reconnect_attempts", "reconnect_interval"), limit=how)


def of_service(connect: Callable[[], Connection]) -> list[Wait]:
    """Return PgPool's wait if it is the service; any account may ask it, and any other server refuses the command."""
    with suppress(psycopg.Error, LookupError, ValueError), connect() as link:
        return list(of_pgpool({name: value for name, value, *_ in link.execute("PGPOOL SHOW ALL").fetchall()}))
    return []


def of_pgpool(shown: Mapping[str, str]) -> Iterator[Wait]:
    """Yield the wait until a health check gives up on the old primary, unless an error of a client ends it sooner."""
    period, retries, apart = (
        scalars.whole_duration(shown[f"health_check_{name}"]) for name in ("period", "max_retries", "retry_delay")
    )
    of_one_server = (re.fullmatch(r"(health_check_(?:period|max_retries|retry_delay))\d+", name) for name in shown)
    if any(shown[found[0]] != shown[found[1]] for found in of_one_server if found):
        return
    if not period or shown.get("failover_on_backend_error") in ("on", "1"):
        return
    says, names = f"PgPool checks every {period} s", ["health_check_period"]
    if retries and apart:
        says += f" and retries {retries} times, {apart} s apart"
        names += ["health_check_max_retries", "health_check_retry_delay"]
    # A check rarely falls into the first twentieth of its period, so another cause is likelier there.
    least, most = 1000 * (retries * apart + period / 20), 1000 * (retries * apart + period)
    how = "Keep the period above 0, which turns the checks off, and reload PgPool"
    # It then searches for the new primary and restarts its processes.
    yield Wait(PROXY, least, most, says, tuple(names), 2 * WORK_MS, from_fault=True, proxy="PgPool", limit=how)
