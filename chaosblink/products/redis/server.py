"""Redis: sets of one master and one replica each, watched by the Sentinels as `set-1`, `set-2`, ..."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, ClassVar

from chaosblink.components.advice import Advice
from chaosblink.components.deployment import Deployment, LocalPlan
from chaosblink.components.server import (
    PATIENCE_S,
    Answer,
    Ask,
    Bound,
    Commands,
    Group,
    Known,
    Library,
    Position,
    Redundancy,
    Server,
)
from chaosblink.components.signs import Signs
from chaosblink.components.tls import for_redis
from chaosblink.history import DETECTED, FIRST_WRITE, PROMOTING, REJOINING
from chaosblink.instances import Instance, PlatformError
from chaosblink.products.redis.advice import ADVICE
from chaosblink.products.redis.entry import RedisEntry
from chaosblink.products.redis.signs import REDIS

if TYPE_CHECKING:
    import redis

    from chaosblink.judgement.checkers.durability import Tally
    from chaosblink.judgement.checkers.rounds import Round

else:
    redis = Library("redis")

ROLES = {"master": "master", "slave": "replica"}


class Redis(Server):
    """Queried with ROLE; a set's members and the Sentinels show whether the set is complete."""

    name = "redis"
    title = "Redis"
    port = 6379
    entry = RedisEntry
    groups = (
        Group("redis-master", 60, "redis.master.replicaCount", "redis.env", ("redis-password",), "redis"),
        Group("redis-replica", 70, "redis.replica.replicaCount", "redis.env", ("redis-password",), "redis"),
    )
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
    def variables(cls, layout: LocalPlan, instance: Instance) -> dict[str, str]:
        """Its set and the Sentinels."""
        return {
            "SET": str(instance.ordinal + 1),
            "PEERS": " ".join(f"{i.name}={i.address}" for i in layout.redis_set(instance.ordinal + 1)),
            "SENTINELS": layout.listed("sentinel"),
            "INITIAL_ROLE": "master" if instance.name.startswith("redis-master") else "replica",
        }

    @classmethod
    def read(cls, reply: list[Any], instance: Instance, known: Known) -> Answer:
        """master or replica, and the master that a replica follows."""
        said = reply[0]
        leader = instance.name if said[0] == "master" else known.name_of(cls.name, str(said[1]))
        attached = said[0] == "master" or "connected" in said[3:]
        return Answer(ROLES[said[0]], {f"set-{instance.ordinal + 1}": leader}, attached=attached)

    @classmethod
    def position(cls, ask: Ask, _known: Known) -> Position:
        """Return the replication stream's id and offset. The Sentinels' greetings move it on every two seconds."""
        [text] = ask(Commands((("INFO", "replication"),)))
        told = dict(line.split(":", 1) for line in text.splitlines() if ":" in line)
        return Position(int(told["master_repl_offset"]), told["master_replid"])

    def healthy(self, instance: Instance) -> bool:
        """Whether the server answers and, as a replica, is connected to its master."""
        said = self._said(instance)
        return bool(said) and (said[0] == "master" or said[3] == "connected")

    def redundant(self) -> Redundancy:
        """Each set has one master and one online replica, and the Sentinels agree on it (see `sentinel`)."""
        faults = [fault for number in self.sets() if (fault := self._incomplete(number))]
        if faults:
            return Redundancy(False, "; ".join(faults))
        agreed: Redundancy = self.neighbour("sentinel").redundant()
        return agreed if not agreed.ok else Redundancy(True, f"{len(self.sets())} sets complete; {agreed.why}")

    def client(self, instance: Instance | None = None) -> redis.Redis:
        """Return a client without retries, for one server or, through the edge, for the master of set 1."""
        address = (instance.address, instance.port) if instance else self._target.endpoint("redis-master")
        return connection(*address, password=self._target.secret("redis-password"))

    def version_of(self, instance: Instance) -> str:
        """Return the version that the server reports."""
        return version(self.client(instance))

    def bound(self) -> Bound:
        """Sentinels notice and fail over; with min-replicas-to-write, writes wait until the old master is a replica.

        down-after and failover-timeout are the Sentinels' live settings. A master is down once a quorum says so. The
        formula assumes one election. A split vote would add twice the failover timeout (listed in the inputs), but
        the Sentinels beyond the quorum wait longer and break the tie.
        """
        sentinel = self.neighbour("sentinel")
        masters = {instance.name: sentinel.masters(instance) for instance in sentinel.instances()}
        silent = [name for name, answer in masters.items() if not answer]
        if silent:
            raise PlatformError(f"{', '.join(silent)} did not report the sets it watches: the outage bound is unknown")
        every = [master for answer in masters.values() for master in answer.values()]
        down_after = max(_down_after([one for one in every if one["name"] == master["name"]]) for master in every)
        lost = 2 * max(float(master["failover-timeout"]) for master in every)
        replicas = max(_min_replicas(self._target, instance) for instance in self._target.instances("redis"))
        rejoin = REJOIN_MS if replicas else 0.0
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
        """The two servers of a set."""
        return [instance for instance in self.instances() if instance.ordinal == number - 1]

    def masters(self) -> dict[int, list[Instance]]:
        """Return the servers that report being master, by set; a healthy set has one."""
        return {n: [i for i in self.members(n) if self.role(i) == "master"] for n in self.sets()}

    def _said(self, instance: Instance) -> list[Any]:
        """Return its reply to ROLE; empty when it does not answer."""
        reply = self.reply(instance)
        return reply[0] if reply else []

    def _incomplete(self, number: int) -> str:
        """Return what a set lacks; empty when it is complete."""
        said = {instance.name: self._said(instance) for instance in self.members(number)}
        masters = [name for name, answer in said.items() if answer and answer[0] == "master"]
        replicas = [name for name, answer in said.items() if answer and answer[0] == "slave"]
        if len(masters) != 1 or len(replicas) != len(said) - 1:
            return f"set {number}: masters {masters}, replicas {replicas} of {len(said)} servers"
        if not replicas:
            return f"set {number}: {masters[0]} has no replica, so it takes no writes and cannot fail over"
        broken = [name for name in replicas if said[name][3] != "connected"]
        online = len(said[masters[0]][2])
        if broken or online != len(replicas):
            return f"set {number}: {online} replicas online at {masters[0]}, link down at {broken}"
        return ""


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


TICK_MS = 100.0
"""Sentinel's timer at its slowest (server.hz 10)."""
TICKS = 5
"""The ticks that a failover needs: reconnect (which sends the ping that will not be answered), subjectively down,
objectively down and votes requested, votes counted, replica chosen and promoted."""
INFO_MS = 1000.0
"""sentinel.c, SENTINEL_INFO_PERIOD during a failover: the promotion is seen in the next INFO and published at once."""
REJOIN_MS = 2000.0
"""The old master's start script asks the Sentinels (every 0.2 s), loads its AOF and is synchronised: replication cron
1 s, transfer of a small data set 0.5 s. The restart itself happens while the Sentinels are still waiting."""


def _down_after(views: list[dict[str, Any]]) -> float:
    """Return the milliseconds until a quorum of Sentinels misses a master, given each one's view of it."""
    quorum = max(int(view["quorum"]) for view in views)
    return sorted(float(view["down-after-milliseconds"]) for view in views)[:quorum][-1]


def _min_replicas(target: Deployment, instance: Instance) -> int:
    try:
        with Redis(target).client(instance) as asked:
            answer: Any = asked.config_get("min-replicas-to-write")
            return int(answer["min-replicas-to-write"])
    except (redis.RedisError, KeyError) as error:
        raise PlatformError(f"{instance.name} did not report its settings: {type(error).__name__}") from None
