"""Two real Redis servers on a local platform's network, as fixtures. Another process can open them too."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest

from blinkchamber.local import address_ranges, network
from blinkchamber.local.target import LocalTarget, processes_of
from chaosblink.components.tls import TRUSTED_CA_VARIABLE
from chaosblink.injection.agent.node import Node
from chaosblink.injection.agent.partition import Partition
from chaosblink.platforms import Instance
from chaosblink.products.redis.server import connect
from chaosblink.waiting import until
from tests.support.process_target import ProcessTarget

PASSWORD = "of-this-test"


class TwoServers(ProcessTarget):
    """Two Redis servers on a platform's network."""

    isolate, rejoin, dropped, cannot = LocalTarget.isolate, LocalTarget.rejoin, LocalTarget.dropped, LocalTarget.cannot
    nft = LocalTarget.nft

    @classmethod
    def of(cls, state):
        """Return the servers that the fixture has started."""
        made = cls(state)
        made.victim, made.neighbour = both = made.instances()
        name, prefix = made.victim.node.removesuffix("-0"), made.victim.address.removesuffix(".1")
        made.layout = SimpleNamespace(name=name, prefix=prefix, namespaces=True, instances=lambda: both)
        return made

    def in_network(self, instance, commands):
        return LocalTarget.in_network(self, instance, commands)

    def has_own_network(self, _instance):
        return True

    def processes(self, instance):
        return sorted(processes_of(self.layout, self.state, [instance]))


@pytest.fixture
def pair(tmp_path, monkeypatch) -> Iterator[TwoServers]:
    if why := network.why_no_namespaces():
        pytest.skip(why)
    monkeypatch.setenv(TRUSTED_CA_VARIABLE, "")
    monkeypatch.setattr("chaosblink.products.redis.server.REPLY_TIMEOUT_S", 30.0)
    prefix = next(
        each
        for each in [*address_ranges.candidate_prefixes()][::-1]
        if not address_ranges.is_in_use(each) and address_ranges.claim_prefix(each)
    )
    name, made = f"faults-{os.getpid()}", TwoServers(tmp_path)
    both = [Instance(f"redis-{n}", "redis", n, f"{prefix}.{n + 1}", 6379, f"{name}-{n}") for n in range(2)]
    made.layout = SimpleNamespace(name=name, prefix=prefix, namespaces=True, instances=lambda: both)
    made.victim, made.neighbour = both
    (tmp_path / "redis-password").write_text(PASSWORD)
    try:
        network.create(made.layout)
        for each in both:
            data = tmp_path / "instances" / each.name / "data"
            data.mkdir(parents=True)
            options = ["--dir", str(data), "--requirepass", PASSWORD, "--appendonly", "yes"]
            made.add(each, [*network.nsenter_prefix(each.node), "redis-server", *options])
        until(lambda: all(ask(each, "PING") for each in both), 30, "Redis answers", every=0.02)
        yield made
    finally:
        made.end()
        network.destroy(made.layout)


@pytest.fixture
def load(pair):
    command = ["redis-cli", "-h", pair.victim.address, "-r", "5000", "-i", "0.02", "INCR", "load"]
    with subprocess.Popen(command, env=os.environ | {"REDISCLI_AUTH": PASSWORD}, stdout=subprocess.DEVNULL) as client:
        yield
        client.kill()


def ask(instance, *command):
    with connect(instance.address, instance.port, PASSWORD) as client:
        return client.execute_command(*command)


def node_of(pair):
    """Return an agent's node on which the victim's namespace is a pod."""

    def of(_uid):
        return dict.fromkeys(pair.processes(pair.victim), "box")

    cgroups = SimpleNamespace(
        containers_by_pid=of, any_process=lambda uid: next(iter(of(uid)), None), is_main=lambda _: True
    )
    return Node("worker", pair.state, cgroups, Partition(list), logs=pair.state / "logs", pins=Path("/run/netns"))
