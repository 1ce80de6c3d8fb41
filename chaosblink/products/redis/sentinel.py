"""Redis Sentinel: each names the master of every set."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from chaosblink.components.advice import Advice
from chaosblink.components.server import Answer, Findings, Known, Library, Server
from chaosblink.components.signs import Signs
from chaosblink.instances import Instance, Service
from chaosblink.products.redis.advice import ADVICE
from chaosblink.products.redis.entry import SentinelEntry
from chaosblink.products.redis.question import Commands
from chaosblink.products.redis.server import Redis, connection, version
from chaosblink.products.redis.signs import SENTINEL

if TYPE_CHECKING:
    import redis

else:
    redis = Library("redis")


class Sentinel(Server):
    """Queried for the master of each set."""

    name = "sentinel"
    title = "Sentinel"
    port = 26379
    entry = SentinelEntry
    question = Commands((), needs=())

    @classmethod
    def signs(cls) -> Signs:
        return SENTINEL

    @classmethod
    def advice(cls) -> Advice:
        return ADVICE

    @classmethod
    def asks(cls, known: Known) -> Commands:
        """A question for each set."""
        sets = sorted({instance.ordinal + 1 for instance in known.instances("redis")})
        named = known.services.get(cls.name, Service()).value("master")
        return Commands(tuple(("SENTINEL", "GET-MASTER-ADDR-BY-NAME", named or f"set-{n}") for n in sets), needs=())

    @classmethod
    def read(cls, reply: list[Any], _instance: Instance, known: Known) -> Answer:
        """Report no leader for a set that the Sentinel does not know."""
        sets = [words[-1] for words in cls.asks(known).commands]
        seen = [known.name_of("redis", str(master[0]), int(master[1])) if master else "" for master in reply]
        return Answer("active", dict(zip(sets, seen, strict=True)))

    def healthy(self, instance: Instance) -> bool:
        """With an administrator, it must also consider no master down."""
        if not self._redis.has_administrator:
            return super().healthy(instance)
        masters = self.masters(instance)
        return bool(masters) and all(master["flags"] == "master" for master in masters.values())

    def examine(self) -> Findings:
        """With an administrator, they must also agree."""
        found = super().examine()
        return self.agreement(self._redis.masters()) if self._redis.has_administrator and not found.troubles else found

    def agreement(self, real: dict[int, list[Instance]]) -> Findings:
        """Check that each Sentinel knows all its peers, and sees the real master of every set as up."""
        everyone, troubles = self.instances(), []
        for instance in everyone:
            seen = self.masters(instance)
            for number, masters in real.items():
                name = self.service.value("master") or f"set-{number}"
                if why := _disagrees(seen.get(name), masters, len(everyone) - 1):
                    troubles.append(f"{instance.name}, {name}: {why}")
        return Findings(troubles, f"{len(everyone)} Sentinels agree")

    @property
    def _redis(self) -> Redis:
        servers: Redis = self.neighbour("redis")
        return servers

    def client(self, instance: Instance | None = None) -> redis.Redis:
        """A client of one Sentinel, the first by default."""
        chosen = instance or self.instances()[0]
        return connection(
            chosen.address, chosen.port, self.service.value("password") or None, self.service.value("username")
        )

    def version_of(self, instance: Instance) -> str:
        """Return the version that the Sentinel reports."""
        try:
            return version(self.client(instance))
        except redis.RedisError:  # a client connects when it is made
            return ""

    def masters(self, instance: Instance) -> dict[str, dict[str, str]]:
        """Return the unparsed fields of SENTINEL MASTERS by set; empty when the Sentinel does not answer.

        `without-data` lists the addresses of replicas that cannot be promoted until they have copied their master.
        """
        try:
            with self.client(instance) as asked:
                watched, named = _asked(asked, "SENTINEL MASTERS"), self.service.value("master")
                masters = {master["name"]: master for master in watched if named in ("", master["name"])}
                for name, master in masters.items():
                    replicas = _asked(asked, "SENTINEL REPLICAS", name)
                    master["without-data"] = " ".join(r["ip"] for r in replicas if r.get("slave-priority") == "0")
                return masters
        except redis.RedisError:
            return {}


def _asked(sentinel: redis.Redis, *command: str) -> list[dict[str, str]]:
    # without redis-py's parser, which drops or renames fields from version to version
    sentinel.response_callbacks.pop(command[0], None)
    return [_fields(answer) for answer in sentinel.execute_command(*command)]


def _fields(answer: Any) -> dict[str, str]:
    if isinstance(answer, dict):
        return answer
    return dict(zip(answer[::2], answer[1::2], strict=True))


def _disagrees(seen: dict[str, str] | None, masters: list[Instance], others: int) -> str:
    """Return what is wrong with one Sentinel's view of one set; empty when nothing is."""
    if seen is None:
        return "not watched, or no answer"
    if len(masters) != 1 or not masters[0].is_at(seen["ip"]):
        return f"sees {seen['ip']} as master instead of {[master.address for master in masters]}"
    if seen["flags"] != "master":
        return f"flags the master as {seen['flags']}"
    if int(seen["num-other-sentinels"]) != others:
        return f"knows {seen['num-other-sentinels']} other Sentinels of {others}"
    if seen.get("without-data"):
        return f"{seen['without-data']} has yet to copy its master's data and cannot take over"
    return ""
