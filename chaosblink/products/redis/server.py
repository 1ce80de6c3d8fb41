"""Redis: sets of one master and its replicas, watched by the Sentinels."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Any, ClassVar

from chaosblink.components.advice import Advice
from chaosblink.components.server import (
    PATIENCE_S,
    Answer,
    Ask,
    Bound,
    Findings,
    Known,
    Library,
    Position,
    Server,
)
from chaosblink.components.signs import Signs
from chaosblink.history import DETECTED, FIRST_WRITE, PROMOTING, REJOINING
from chaosblink.instances import Instance, PlatformError
from chaosblink.products.redis.advice import ADVICE
from chaosblink.products.redis.entry import RedisEntry
from chaosblink.products.redis.question import Commands
from chaosblink.products.redis.signs import REDIS
from chaosblink.products.redis.tls import for_redis

if TYPE_CHECKING:
    import redis

    from chaosblink.judgement.checkers.durability import Tally
    from chaosblink.judgement.checkers.rounds import Round

else:
    redis = Library("redis")

ROLES = {"master": "master", "slave": "replica"}


class Redis(Server):
    """Queried with ROLE; if the account is an administrator's, the Sentinels must also agree."""

    name = "redis"
    title = "Redis"
    port = 6379
    entry = RedisEntry
    question = Commands((("ROLE",),))
    leading = "master"
    working = ("master", "replica")
    has_sets = True
    intervals: ClassVar = {"persistent": 10, "fresh": 25, "read": 50}
    stages: ClassVar = {
        DETECTED: (r"\+odown master set-{set} ",),
        PROMOTING: ("MASTER MODE enabled",),
        FIRST_WRITE: ("Synchronization with replica .* succeeded|Partial resynchronization request .* accepted",),
        REJOINING: ("Connecting to MASTER",),
    }
    elected_by = "sentinel"
    rejoin_ms: float | None = None
    """How long a killed master needs to return as a replica; None if that is not known."""

    @classmethod
    def signs(cls) -> Signs:
        return REDIS

    @classmethod
    def advice(cls) -> Advice:
        return ADVICE

    @classmethod
    def detects_in_s(cls, settings: Mapping[str, str]) -> float:
        return float(settings["down-after-milliseconds"]) / 1000

    @classmethod
    def kinds_of_writes(cls, recorded: Round) -> tuple[dict[str, Tally], bool]:
        from chaosblink.products.redis import redis_writes  # imports the checkers, which only a report needs

        return redis_writes.redis_writes(recorded), redis_writes.only_confirmed_count(recorded)

    @classmethod
    def read(cls, reply: list[Any], instance: Instance, known: Known) -> Answer:
        """master or replica, and the master that a replica follows."""
        said = reply[0]
        leader = instance.name if said[0] == "master" else known.name_of(cls.name, str(said[1]), int(said[2]))
        attached = said[0] == "master" or "connected" in said[3:]
        return Answer(ROLES[said[0]], {f"set-{instance.ordinal + 1}": leader}, attached=attached)

    @classmethod
    def position(cls, ask: Ask, _known: Known) -> Position:
        """Return the replication stream's id and offset. The Sentinels' greetings move it on every two seconds."""
        [text] = ask(Commands((("INFO", "replication"),)))
        told = _fields(text)
        return Position(int(told["master_repl_offset"]), told["master_replid"])

    def identified(self, instance: Instance) -> Answer:
        """Every start of a server has a run id of its own."""
        role, text = self.ask(instance, Commands((("ROLE",), ("INFO", "server"))))
        return replace(self.read([role], instance, self.known), identity=_fields(text).get("run_id", ""))

    @property
    def has_administrator(self) -> bool:
        """Whether the accounts of Redis and its Sentinels may run any command."""
        return self.service.states("administrator")

    def replication(self, led: dict[Instance, list[Instance]]) -> Findings:
        """With an administrator: each master has all its replicas online, and the Sentinels agree on it."""
        if not self.has_administrator:
            return super().replication(led)
        if troubles := [why for master, replicas in led.items() if (why := self._incomplete(master, replicas))]:
            return Findings(troubles)
        agreed = self.neighbour("sentinel").agreement({master.ordinal + 1: [master] for master in led})
        return Findings(agreed.troubles, f"{len(led)} sets complete; {agreed.summary}")

    def client(self, instance: Instance | None = None) -> redis.Redis:
        """Return a client without retries, for one server or for the master of set 1."""
        server = instance or next(iter(self.masters()[1]), None)
        if server is None:
            raise PlatformError("no server of set 1 answers as its master")
        return self.client_at(server.address, server.port)

    def client_at(self, address: str, port: int) -> redis.Redis:
        """Return a client with the service's account."""
        return connection(address, port, self.service.value("password") or None, self.service.value("username"))

    def version_of(self, instance: Instance) -> str:
        """Return the version that the server reports."""
        try:
            return version(self.client(instance))
        except redis.RedisError:  # a client connects when it is made
            return ""

    def bound(self) -> Bound:
        """Sentinels notice and fail over; with min-replicas-to-write, writes wait until the old master is a replica.

        down-after and failover-timeout are the Sentinels' live settings. A master is down once a quorum says so. The
        formula assumes one election. A split vote would add twice the failover timeout (listed in the inputs), but
        the Sentinels beyond the quorum wait longer and break the tie.
        """
        if not self.has_administrator:
            return super().bound()
        sentinel = self.neighbour("sentinel")
        masters = {instance.name: sentinel.masters(instance) for instance in sentinel.instances()}
        silent = [name for name, answer in masters.items() if not answer]
        if silent or not masters:
            who = ", ".join(silent) or "a Sentinel"
            raise PlatformError(f"{who} did not report the sets it watches: the outage bound is unknown")
        every = [master for answer in masters.values() for master in answer.values()]
        down_after = max(_down_after([one for one in every if one["name"] == master["name"]]) for master in every)
        lost = 2 * max(float(master["failover-timeout"]) for master in every)
        replicas = max(map(self._min_replicas, self.instances()))
        remaining_replicas = min(len(self.members(number)) for number in self.sets()) - 2
        rejoin = self.rejoin_ms if replicas > max(remaining_replicas, 0) else 0.0
        if rejoin is None:
            raise PlatformError("min-replicas-to-write waits for the old master's return: the outage bound is unknown")
        return Bound(
            down_after + TICKS * TICK_MS + INFO_MS + rejoin,
            "down-after + 5 timer ticks + INFO period + (with min-replicas-to-write) rejoin of the old master",
            {
                "down_after_ms": down_after,
                "tick_ms": TICK_MS,
                "info_ms": INFO_MS,
                "min_replicas_to_write": replicas,
                "rejoin_ms": rejoin,
                "a_lost_election_adds_ms": lost,
            },
        )

    def sets(self) -> list[int]:
        """Numbers of the sets, counted from 1."""
        return sorted({instance.ordinal + 1 for instance in self.instances()})

    def members(self, number: int) -> list[Instance]:
        """The servers of a set."""
        return [instance for instance in self.instances() if instance.ordinal == number - 1]

    def masters(self) -> dict[int, list[Instance]]:
        """Return the servers that report being master, by set; a healthy set has one."""
        return {n: [i for i in self.members(n) if self.role(i) == "master"] for n in self.sets()}

    def _incomplete(self, master: Instance, replicas: list[Instance]) -> str:
        """Return what a set lacks; empty when it is complete."""
        if not replicas:
            return f"set {master.ordinal + 1}: {master.name} has no replica, so it cannot fail over"
        [said] = self.reply(master) or [[""]]
        if (online := len(said[2]) if said[0] == "master" else 0) != len(replicas):
            return f"set {master.ordinal + 1}: {online} of {len(replicas)} replicas are online at {master.name}"
        return ""

    def _min_replicas(self, instance: Instance) -> int:
        try:
            with self.client(instance) as asked:
                answer: Any = asked.config_get("min-replicas-to-write")
                return int(answer["min-replicas-to-write"])
        except (redis.RedisError, KeyError) as error:
            raise PlatformError(f"{instance.name} did not report its settings: {type(error).__name__}") from None


def version(opened: redis.Redis) -> str:
    """Return the server's version; empty when it does not answer. Closes the client."""
    try:
        with opened as asked:
            answer: Any = asked.info("server")
            return str(answer["redis_version"])
    except (redis.RedisError, KeyError):
        return ""


def connection(address: str, port: int, password: str | None, username: str = "") -> redis.Redis:
    """Return a client with short deadlines and no retries, which would blur an outage and could write twice."""
    return redis.Redis(
        host=address,
        port=port,
        username=username or None,
        password=password,
        socket_timeout=PATIENCE_S,
        socket_connect_timeout=PATIENCE_S,
        decode_responses=True,
        retry=redis.retry.Retry(redis.backoff.NoBackoff(), 0),
        single_connection_client=True,
        **for_redis(),
    )


def _fields(info: str) -> dict[str, str]:
    return dict(line.split(":", 1) for line in info.splitlines() if ":" in line)


TICK_MS = 100.0
"""Sentinel's timer at its slowest (server.hz 10)."""
TICKS = 5
"""The ticks that a failover needs: reconnect (which sends the ping that will not be answered), subjectively down,
objectively down and votes requested, votes counted, replica chosen and promoted."""
INFO_MS = 1000.0
"""sentinel.c, SENTINEL_INFO_PERIOD during a failover: the promotion is seen in the next INFO and published at once."""


def _down_after(views: list[dict[str, Any]]) -> float:
    """Return the milliseconds until a quorum of Sentinels misses a master, given each one's view of it."""
    quorum = max(int(view["quorum"]) for view in views)
    return sorted(float(view["down-after-milliseconds"]) for view in views)[:quorum][-1]
