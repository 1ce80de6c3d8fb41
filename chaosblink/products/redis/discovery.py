"""Finds the masters, replicas and other Sentinels that one Sentinel knows, for `--from URL`.

The result is the entries of a platform file. They name a password by its variable, so `secrets` has the candidates by
variable, and `source` is the one to try. `clusters`, `members` and `cluster_id` are called by the engine
(`ProductDiscovery` in discovery/members.py).
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from chaosblink.components.entry import CA, TLS, Url, Values
from chaosblink.components.server import PATIENCE_S, Server
from chaosblink.discovery.members import Cluster, Member, first_answer, first_set_variable, located, machines, runs_here
from chaosblink.instances import Instance, PlatformError
from chaosblink.products.redis import certificates
from chaosblink.products.redis.description import URL_FILES, RedisEntry
from chaosblink.products.redis.replies import sentinel_entries
from chaosblink.system.environment import CALLERS

SCHEMES = dict.fromkeys((*RedisEntry.schemes, "sentinel"), 26379)
_PASSWORDS = ("REDISCLI_AUTH", "VALKEYCLI_AUTH", "REDIS_PASSWORD")
_OF_SENTINELS = "REDIS_SENTINEL_PASSWORD"
_PROGRAM = "(redis|valkey)-(server|sentinel)"


def clusters(url: Url) -> list[Cluster]:
    """Return a cluster for each master that the Sentinel watches, or for the one in the URL's path."""
    try:
        from_url = RedisEntry.from_url(url)
    except ValueError as error:
        raise PlatformError(str(error)) from None
    return first_answer(url, "Sentinel", partial(_ask_sentinel, url, from_url))


def cluster_id(servers: Server, instance: Instance) -> str:  # noqa: ARG001
    """Return nothing: the id of a replication changes with each failover."""
    return ""


def members(servers: Server, answering: list[Instance]) -> list[Member]:
    """Return the servers or the Sentinels that the first answering Sentinel knows.

    It remembers members that are long gone, so the disconnected ones are left out; a frozen one stays connected. So is
    an unlisted replica with priority 0, which can never lead.
    """
    sentinels = servers.neighbour("sentinel")
    for sentinel in answering if servers.name == sentinels.name else sentinels.instances():
        with suppress(redis.RedisError), sentinels.client(sentinel) as link:
            masters = {each["name"]: each for each in sentinel_entries(link, "SENTINEL MASTERS")}
            known = _entries_of(link, masters[sentinels.service.value("master")])[servers.name]
            by_id = {each["runid"]: each for each in known if "disconnected" not in each["flags"]}
            priorities = {
                Member("", each["ip"], int(each["port"])): each.get("slave-priority") for each in by_id.values()
            }
            own = [Member(sentinel.name)] if servers.name == sentinels.name else []
            return own + [
                member for member in priorities if priorities[member] != "0" or any(map(member.is_listed_as, answering))
            ]
    return []


def _entries_of(link: redis.Redis, master: dict[str, str]) -> dict[str, list[dict[str, str]]]:
    """Return a Sentinel's entries for one master's servers and for its peers, by kind."""
    replicas, others = (
        sentinel_entries(link, f"SENTINEL {what}", master["name"]) for what in ("REPLICAS", "SENTINELS")
    )
    return {"redis": [master, *replicas], "sentinel": [each for each in others if int(each["port"])]}


def _ask_sentinel(url: Url, from_url: Values, host: str, port: int) -> list[Cluster]:
    """Ask one Sentinel, and return a cluster for each master that it watches."""
    usual, asked = first_set_variable(*_PASSWORDS) or _PASSWORDS[0], Member("", host, port)
    if url.username and not url.password:  # a name alone is a user here, because a password is no argument
        from_url = from_url | {"username": url.username, "password": ""}
    secrets = {usual: url.password or CALLERS.get(usual, ""), _OF_SENTINELS: CALLERS.get(_OF_SENTINELS, "")}
    link, login = _logged_in(from_url, [asked], secrets, first_set_variable(_OF_SENTINELS) or usual)
    with link:
        watched = {master["name"]: _entries_of(link, master) for master in _masters(link, url.path.strip("/"))}
    found, is_here = [], runs_here(_PROGRAM, asked)
    for name, known in watched.items():
        try:
            servers, others = (
                located([Member("", each["ip"], int(each["port"])) for each in kind], asked, is_here)
                for kind in known.values()
            )
            entry = _redis_entry(from_url, servers, [asked, *others], secrets, usual)
        except PlatformError as error:
            found.append(Cluster(name, {}, error=str(error)))
            continue
        content = {"redis": entry, "sentinel": {**machines([asked, *others]), "master": name, **login}}
        found.append(Cluster(name, content, {source: value for source, value in secrets.items() if value}))
    return found


def _masters(link: redis.Redis, wanted: str) -> list[dict[str, str]]:
    """Return the wanted master, or all. A number is an application's database, unless a master has that name."""
    try:
        masters = {each["name"]: each for each in sentinel_entries(link, "SENTINEL MASTERS")}
    except redis.exceptions.NoPermissionError:
        raise PlatformError("allow the user +sentinel|masters, +sentinel|replicas and +sentinel|sentinels") from None
    except redis.ResponseError:
        raise PlatformError("it is no Sentinel; name one, usually at port 26379") from None
    if wanted in masters:
        return [masters[wanted]]
    if not masters or (wanted and not wanted.isdigit()):
        raise PlatformError(f"the Sentinel watches {', '.join(sorted(masters)) or 'no master'}; correct the address")
    return [masters[name] for name in sorted(masters)]


def _redis_entry(
    from_url: Values, servers: list[Member], sentinels: list[Member], secrets: Values, source: str
) -> dict[str, Any]:
    """Return the entry of Redis, with the account that the first answering server takes. The rules name silent ones.

    The servers are asked in turn, because the rules would send a wrong password to all of them at once.
    """
    login = _account_keys(from_url, source) if secrets[source] else {}
    for server in servers:
        with suppress(redis.RedisError):
            link, login = _logged_in(from_url, [server, *servers, *sentinels], secrets, source)
            link.close()
            break
    if files := {name: f"file:{Path(from_url[name]).absolute()}" for name in URL_FILES.values() if name in from_url}:
        login["account"] = login.get("account", {"password": "file:/dev/null"}) | files
    return machines(servers) | ({TLS: from_url[TLS]} if TLS in from_url else {}) | login


def _account_keys(from_url: Values, source: str) -> dict[str, Any]:
    """Return the keys of an entry for an account whose password is in the variable `source`."""
    user = {"username": from_url["username"]} if from_url.get("username", "default") != "default" else {}
    return {**user, "account": {"password": f"env:{source}"}}


def _logged_in(
    from_url: Values, known: list[Member], secrets: Values, source: str
) -> tuple[redis.Redis, dict[str, Any]]:
    """Return a client of the first server, and the entry's keys for its account.

    Its certificate may name any known server. Often only Redis has a password. The URL's user is that of Redis,
    so only the Sentinels' own password is also tried without it.
    """
    _, host, port = known[0]
    options: dict[str, Any] = dict.fromkeys(("socket_timeout", "socket_connect_timeout"), PATIENCE_S)
    options |= {"decode_responses": True, "protocol": 2, "retry": Retry(NoBackoff(), 0)}
    if TLS in from_url:
        options |= {option: from_url[name] for option, name in URL_FILES.items() if name in from_url}
        options |= {"ssl": True, "ssl_check_hostname": False}
        options |= {"ssl_cert_reqs": "none" if from_url[TLS] == "unverified" else "required"}
        if from_url[TLS] != "unverified":
            names = list(dict.fromkeys(member.host for member in known)) if from_url[TLS] == "yes" else []
            options["redis_connect_func"] = partial(certificates.log_in, from_url.get(CA, ""), names)
    logins = [_account_keys(from_url, source)] if secrets[source] else []
    if source == _OF_SENTINELS and any("username" in each for each in logins):
        logins.append(_account_keys({}, source))
    for login in [*logins, {}] if "username" in from_url else [{}, *logins[:1]]:
        password = secrets[source] if login else None
        link = redis.Redis(host, port, username=login.get("username"), password=password, **options)
        with suppress(redis.AuthenticationError):
            with suppress(redis.ResponseError):  # the account need not have this right
                link.ping()
            return link, login
        link.close()
    step = f"export the right one as {source}"
    if source != _OF_SENTINELS:
        other = "that of Sentinels without this user" if "username" in from_url else "a different one of the Sentinels"
        step += f", and {other} as {_OF_SENTINELS}"
    raise PlatformError(f"{Member('', host, port)} {'refuses the' if logins else 'needs a'} password; {step}")
