"""Reads from Redis and its Sentinels what their conformance rules judge. No key is touched.

`read_state` fetches a server's `ServerState`, and `read_views` a Sentinel's `SentinelView` of each master. The account
may lack the right for a command. That matters only when a rule needs its reply: it then gets `NotChecked`, with the ACL
command that would help.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

import redis

from chaosblink.components import certificate_rule
from chaosblink.components.rules import NotChecked
from chaosblink.components.server import Server
from chaosblink.instances import Instance, PlatformError, one_line
from chaosblink.products.redis.certificates import tls_options
from chaosblink.products.redis.check import Fields, why_no_quorum
from chaosblink.products.redis.replies import sentinel_entries
from chaosblink.products.redis.server import Commands, Redis, Sentinel, connect

PROMOTION_COMMANDS = ("MULTI", "SLAVEOF NO ONE", "CONFIG REWRITE", "CLIENT KILL TYPE normal", "EXEC")
"""The transaction with which a Sentinel promotes or redirects a server (sentinelSendSlaveOf). One refusal aborts it."""
ABORT_COMMAND = "FAILOVER ABORT"
"""The Sentinels of Valkey 9.0.0 add it to that transaction. Later ones do so only during a FAILOVER."""
REPLICATION_COMMANDS = ("PSYNC ? -1", "REPLCONF ACK 0")
"""What a replica sends to its master."""
_VOTE_REQUEST = "SENTINEL IS-MASTER-DOWN-BY-ADDR host 1 0 *"
"""How a Sentinel asks a peer whether the master is down, and for its vote."""
_COMMAND_NAMES = tuple(each.split()[0] for each in (*PROMOTION_COMMANDS, ABORT_COMMAND, *REPLICATION_COMMANDS))
"""The names of the commands that a failover needs."""
_NEEDED_RIGHTS = "+info +config|get +acl|list +acl|dryrun +command +client|list"
"""All that the rules ask. CONFIG GET shows passwords."""
FAILOVER_SETTING_DEFAULTS = {
    "appendonly": "no",
    "min-replicas-to-write": "0",
    "min-replicas-max-lag": "10",
    "replica-priority": "100",
    "masteruser": "",
    "masterauth": "",
}
"""The settings that a failover needs after a restart too, with their values if the file lacks them."""


@dataclass(frozen=True, repr=False)
class ServerState:
    """One server's reply to each command, or its refusal. The settings hold secrets."""

    replies: dict[str, Any]

    def _reply(self, command: str) -> Any:
        if isinstance(reply := self.replies[command], Exception):
            raise reply
        return reply

    @property
    def info(self) -> Fields:
        return dict(self._reply("INFO"))

    @property
    def settings(self) -> dict[str, str]:
        return dict(self._reply("CONFIG GET"))

    @property
    def version(self) -> tuple[int, ...]:
        """The major and minor version of Redis that it is compatible with."""
        return tuple(map(int, str(self.info["redis_version"]).split(".")[:2]))

    @property
    def is_rewriting(self) -> bool:
        """Whether its append-only file may be unfinished. With `appendonly yes` saved, a restart would load that."""
        info = self.info
        is_busy = info.get("aof_rewrite_in_progress") or info.get("aof_rewrite_scheduled")
        return bool(is_busy or info.get("aof_last_bgrewrite_status", "ok") != "ok")

    @property
    def keys(self) -> int:
        """How many keys all of its databases hold."""
        databases = [fields for name, fields in self.info.items() if name[:2] == "db" and name[2:].isdigit()]
        return sum(fields.get("keys", 0) for fields in databases)

    @property
    def acl(self) -> dict[str, list[str]]:
        """Each enabled user's rules."""
        lines = [line.split() for line in self._reply("ACL LIST")]
        return {name: words for _, name, *words in lines if "on" in words}

    def has_disabled(self, user: str) -> bool:
        """Return whether a user exists, but is turned off."""
        return any(line.split()[1] == user for line in self._reply("ACL LIST")) and user not in self.acl

    @property
    def users(self) -> dict[str, frozenset[str]]:
        """Each enabled user's password hashes, or `nopass`."""
        return {
            name: frozenset(word for word in words if word == "nopass" or word[0] == "#")
            for name, words in self.acl.items()
        }

    @property
    def restricted(self) -> list[str]:
        """The users that may not run every command."""
        if self.version < (6,):
            return []
        return [
            name for name, words in self.acl.items() if "+@all" not in words or any(word[0] == "-" for word in words)
        ]

    @property
    def was_changed(self) -> bool:
        """Whether CONFIG SET may have run since its start. Redis 6 counts all of CONFIG together."""
        return bool({"cmdstat_config|set", "cmdstat_config"} & self._reply("calls").keys())

    @property
    def replicas(self) -> int:
        """How many replicas follow it closely."""
        links = [each for each in self.info.values() if isinstance(each, dict) and each.get("state") == "online"]
        return sum(each["lag"] <= 1 for each in links)

    @property
    def sentinel_users(self) -> set[str]:
        """The users as which Sentinels are connected."""
        clients = self._reply("CLIENT LIST")
        named = [each for each in clients if each["name"].startswith("sentinel-")]
        # Without the right for CLIENT SETNAME, a Sentinel shows only as a client with one subscription.
        unnamed = [each for each in clients if not each["name"] and each["sub"] == "1"]
        users = {each.get("user", "default") for each in named or unnamed}
        if not named and len(users) > 1:
            raise NotChecked("the Sentinels' connections have no names", "allow their user CLIENT SETNAME")
        return users

    def hidden(self, commands: Iterable[str]) -> list[str]:
        """Return the names of those commands that `rename-command` has renamed or disabled."""
        descriptions = dict(zip(_COMMAND_NAMES, self._reply("COMMAND INFO"), strict=True))
        names = [command.split()[0] for command in commands]
        return [name for name in names if not descriptions[name]]

    def is_disabled(self, hidden: str) -> bool:
        """Return whether a command is known to have no name. COMMAND LIST shows a renamed one under its old name."""
        with suppress(NotChecked):
            return hidden.lower() not in self._reply("COMMAND LIST")
        return False

    def denied(self, user: str, commands: Iterable[str]) -> list[str]:
        """Return the rights that a user lacks for these commands, as ACL SETUSER takes them."""
        if user not in self.restricted:
            return []
        refused = [each.lower().split() for each in commands if self._reply(f"{user} {each}") != "OK"]  # ACL DRYRUN
        return [f"+{words[0]}|{words[1]}" if words[0] in ("config", "client") else f"+{words[0]}" for words in refused]


def server_names(component: Server) -> str:
    """Return the names of a component's servers, so that a command says where it belongs."""
    return ", ".join(server.name for server in component.instances())


def _error_for_refusal(command: str, error: redis.ResponseError, user: str, where: str) -> Exception:
    """Return the error that a rule gets in place of a refused command's reply."""
    if isinstance(error, redis.exceptions.NoPermissionError):
        grant = f"on {where}, run `ACL SETUSER {shlex.quote(user or 'default')} {_NEEDED_RIGHTS}` and save it"
        return NotChecked(f"the account may not run {command}", f"if no application uses this account, {grant}")
    if str(error).startswith(("BUSY", "MASTERDOWN")):  # the server is in trouble, and no right would help
        return error
    return NotChecked(f"the server does not offer {command}", "try a real fault on a test installation")


def read_state(servers: Redis, server: Instance) -> ServerState:
    """Return a server's state. It speaks the older protocol, because some providers have no HELLO."""
    user = servers.service.value("username")
    state = ServerState({})

    def ask(questions: dict[str, tuple[str, ...]]) -> None:
        """Send each command, and store its reply under its key."""
        for key, words in questions.items():
            try:
                state.replies[key] = link.execute_command(*words)
            except redis.ResponseError as error:
                state.replies[key] = _error_for_refusal(words[0], error, user, server_names(servers))

    with connect(server.address, server.port, servers.service.value("password") or None, user, protocol=2) as link:
        # A refused command is stored as its error, which a rule gets only if it needs that reply.
        first = (("INFO",), ("CONFIG GET", "*"), ("ACL LIST",), ("COMMAND INFO", *_COMMAND_NAMES))
        ask({words[0]: words for words in first})
        ask({"calls": ("INFO", "commandstats")})
        with suppress(NotChecked, TypeError, ValueError):  # a provider's proxy may answer anything
            if state.hidden(_COMMAND_NAMES):
                ask({"COMMAND LIST": ("COMMAND LIST",)})
        with suppress(NotChecked, KeyError):  # only a hardened server gets the costlier questions
            if state.info.get("replica_announced") == 0 or state.restricted:
                ask({"CLIENT LIST": ("CLIENT LIST",)})
            # Any restricted user may be a replica's. Those of the Sentinels also need the commands of a promotion.
            trials = [(name, command) for name in state.restricted for command in REPLICATION_COMMANDS]
            with suppress(NotChecked):
                sentinel_users = [name for name in state.restricted if name in state.sentinel_users]
                trials += [
                    (name, command) for name in sentinel_users for command in (*PROMOTION_COMMANDS, ABORT_COMMAND)
                ]
            ask({f"{name} {command}": ("ACL DRYRUN", name, *command.split()) for name, command in trials})
    return state


def read_saved_settings(servers: Any, server: Instance, file: str) -> dict[str, str] | None:
    """Return the failover settings as a server's file has them; None if that is unreadable, or includes others."""
    pattern = "include|appendonly|min-|(replica|slave)-priority|(master|primary)(auth|user)"
    try:
        lines = _matching_lines(servers, server, file, pattern)
        saved = {key.lower().replace("slave", "replica").replace("primary", "master"): value for key, value in lines}
    except (PlatformError, ValueError):
        return None
    return None if "include" in saved else FAILOVER_SETTING_DEFAULTS | saved


def _matching_lines(servers: Any, server: Instance, file: str, beginning: str) -> list[list[str]]:
    """Return the words of each line of a file on a server that begins with a pattern."""
    script = 'grep -iE "$1" -- "$2" || [ $? = 1 ]'  # grep's status 1 only means that no line matches
    words = ["sh", "-c", script, "sh", f"^[[:space:]]*({beginning})", file]
    return [shlex.split(line) for line in servers.target.output_of(server, words, 2).splitlines()]


@dataclass(frozen=True)
class ReadRenamedCommands:
    """A reader for a Sentinel's `rename-command` lines, which only its file shows; None if that is unreadable."""

    file: str
    master: str

    def __call__(self, servers: Server, sentinel: Instance) -> dict[str, str] | None:
        with suppress(PlatformError, ValueError):
            lines = _matching_lines(servers, sentinel, self.file, "sentinel[[:space:]]+rename-command")
            return {old.upper(): new for _, _, master, old, new in lines if master == self.master}
        return None


@dataclass(frozen=True, repr=False)
class ReadRealCommand:
    """A reader for the command that a server runs under a name, which may be a secret; empty if it knows none."""

    name: str

    def __call__(self, servers: Redis, server: Instance) -> str:
        with servers.client(server) as link:
            [known] = link.execute_command("COMMAND INFO", self.name)
        return str(known[0]).upper().replace("REPLICAOF", "SLAVEOF") if known else ""


@dataclass(frozen=True)
class SentinelView:
    """What one Sentinel knows of one master; `master` is empty if it does not watch that."""

    master: Fields = field(default_factory=dict)
    replicas: list[Fields] = field(default_factory=list)
    peers: list[Fields] = field(default_factory=list)
    no_quorum: str = ""
    """Its reply to SENTINEL CKQUORUM, if it could not start a failover."""
    own: Fields = field(default_factory=dict)
    """Its own INFO."""
    deaf_to: tuple[str, ...] | NotChecked = ()
    """The users of its peers whose requests for votes it refuses, or why that is not known."""


def read_views(component: Server, server: Instance) -> dict[str, SentinelView]:
    """Return a Sentinel's view of each of the platform's masters, by name."""
    sentinels: Sentinel = component.neighbour("sentinel")
    role_queries = sentinels.asks(sentinels.known).commands  # one for each master, ending in its name
    names = [words[-1] for words in role_queries] or [sentinels.service.value("master")]
    views = dict.fromkeys(names, SentinelView())
    with sentinels.client(server) as link:
        try:
            own = link.info()
            deaf_to = _users_denied_a_vote(link, own, sentinels.service.value("username"), server_names(sentinels))
            for master in sentinel_entries(link, "SENTINEL MASTERS"):
                if master["name"] in names:
                    name = master["name"]
                    replicas = sentinel_entries(link, "SENTINEL REPLICAS", name)
                    peers = sentinel_entries(link, "SENTINEL SENTINELS", name)
                    views[name] = SentinelView(
                        master, replicas, peers, why_no_quorum(link, name, must_answer=True), own, deaf_to
                    )
        except redis.exceptions.NoPermissionError:
            rights = " ".join(f"+sentinel|{each}" for each in ("masters", "replicas", "sentinels", "ckquorum"))
            user = shlex.quote(sentinels.service.value("username") or "default")
            grant = f"on {server_names(sentinels)}, run `ACL SETUSER {user} +info {rights}` and `SENTINEL FLUSHCONFIG`"
            raise NotChecked("the account may not read a Sentinel's view", grant) from None
    return views


def _users_denied_a_vote(link: redis.Redis, info: Fields, account: str, where: str) -> tuple[str, ...] | NotChecked:
    """Return the users of a Sentinel's peers that may not ask for its vote, or why that is not known.

    PING and CKQUORUM succeed without that right. Sentinels have had users since Redis 6.2.
    """
    if tuple(map(int, info["redis_version"].split(".")[:2])) < (6, 2):
        return ()
    try:
        state = ServerState({"INFO": info, "ACL LIST": link.execute_command("ACL LIST")})
        clients = link.execute_command("CLIENT LIST") if state.restricted else []
        named = [each for each in clients if each["name"].startswith("sentinel-")]
        peers = named or [each for each in clients if each["cmd"] in ("ping", "publish")]
        users = sorted({each["user"] for each in peers} & {*state.restricted})
        return tuple(user for user in users if link.execute_command("ACL DRYRUN", user, *_VOTE_REQUEST.split()) != "OK")
    except redis.exceptions.NoPermissionError:
        grant = f"`ACL SETUSER {shlex.quote(account or 'default')} +acl|list +acl|dryrun +client|list`"
        how = f"if no application uses this account, on {where}, run {grant} and `SENTINEL FLUSHCONFIG`"
        return NotChecked("the account may not read the Sentinels' users", how)
    except redis.ResponseError:
        return NotChecked("a Sentinel does not say whether its peers may ask for votes", "that needs Redis 7")


def read_run_ids_behind(servers: Redis, entrance: Instance) -> set[str] | str:
    """Return the run ids of the servers behind a proxy, or else its error. It may rotate, so ask once per server."""
    try:
        asked = [servers.ask(entrance, Commands((("INFO", "server"),))) for _ in servers.instances()]
    except redis.ResponseError:
        raise NotChecked("the service does not pass INFO on") from None
    except (redis.RedisError, ConnectionError) as error:
        return one_line(error)
    return {text.partition("run_id:")[2].split()[0] for [text] in asked}


def read_certificate(_servers: Server, server: Instance) -> certificate_rule.ServerCertificate | None:
    """Return the certificate of a server or Sentinel; None without TLS."""
    if not (tls := tls_options()):
        return None
    return certificate_rule.fetch_certificate(server, tls["ssl_ca_certs"], own=tls.get("ssl_certfile", ""))
