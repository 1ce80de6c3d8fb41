"""The cases of Sentinel and Vault. Their arguments are those of the classes in `declared_servers`."""

from contextlib import contextmanager
from functools import partial
from types import SimpleNamespace

from tests.support.servers.declared_servers import SentinelSet, VaultCluster
from tests.support.servers.outcome import Outcome, within

TAKES_OVER_S, FOLLOWS_S = 45, 40


class _Case:
    def __init__(self, name, sound=False, settles_s=0, **declared):
        """`settles_s` is the age of the last step when `conformance` runs."""
        self.name, self.sound, self.settles_s, self.declared = name, sound, settles_s, declared

    @contextmanager
    def running(self, folder, chance):
        servers = self.build(folder, **self.declared)
        servers.harmless = self.harmless(chance)
        with servers.running():
            within(self.settles_s, lambda: False)
            yield SimpleNamespace(content=servers.content(), kill_leader=partial(self._kill_leader, servers))

    def _kill_leader(self, servers):
        old = within(10, partial(servers.write, "before"))
        assert old, "no server takes writes even before the kill"
        listed = next(iter(servers.content().values()))["processes"]
        followers = [name for name in listed if within(2, partial(self.has, servers, name, old, "before"))]
        servers.kill(old)
        if not (new := within(TAKES_OVER_S, partial(servers.write, "after"))):
            return Outcome()
        servers.start(old)
        behind = [x for x in followers if not within(FOLLOWS_S, partial(self.has, servers, x, new, "after"))]
        is_lost = not within(5, partial(self.has, servers, new, new, "before"))
        return Outcome(new, ", ".join(f"{name} does not follow" for name in behind), is_lost)


class Sentinel(_Case):
    product, build = "Sentinel", SentinelSet

    def harmless(self, chance):
        choices = {
            "appendfsync": ("everysec", "no", "always"),
            "repl-diskless-load": ("disabled", "on-empty-db", "swapdb"),
            "repl-backlog-size": ("1mb", "8mb"),
            "min-replicas-max-lag": (5, 10),
            "databases": (1, 16),
        }
        return {
            "redis": [f"{key} {chance.choice(values)}" for key, values in choices.items()],
            "sentinel": [f"sentinel parallel-syncs mymaster {chance.choice((1, 2))}"],
        }

    def has(self, servers, name, _leader, key):
        return servers.send(name, "GET", key)


class Vault(_Case):
    product, build = "Vault", VaultCluster

    def harmless(self, chance):
        raft = {"performance_multiplier": chance.choice("23"), "trailing_logs": chance.choice(("1000", "10000"))}
        return {"vault": {"storage": {"raft": raft}, "disable_standby_reads": chance.choice((True, False))}}

    def has(self, servers, name, leader, key):
        if "after_start" in servers.entries.get("vault", {}):
            servers.unseal(name)
        goal, own = (servers.ask(each, "sys/leader", 2)["raft_committed_index"] for each in (leader, name))
        return own >= goal and servers.ask(leader, f"secret/{key}", 5)
