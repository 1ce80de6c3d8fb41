"""Servers find the edges by names with one address per edge; a partition can spare the run's own clients."""

from __future__ import annotations

from pathlib import Path

import pytest

from blinkchamber.chart.chart_names import EDGE_HOST, REDIS_HOST
from blinkchamber.local import network, packet_filter
from blinkchamber.local.environment import enter_instance_prefix, hosts_file_text, start_script_variables
from blinkchamber.local.layout import Layout, load_values

HERE = Layout("two", load_values(), "198.18.7", namespaces=True)
LOOPBACK = Layout("two", load_values(), "127.18.7", namespaces=False)
EDGES = ["198.18.7.10", "198.18.7.11"]


def test_there_are_two_edges() -> None:
    assert [edge.address for edge in HERE.edges] == EDGES


def test_a_name_resolves_to_every_edge_in_a_different_order_per_node() -> None:
    said = [hosts_file_text(HERE, node).splitlines() for node in HERE.instances("identity")]
    assert said[0] == ["127.0.0.1 localhost", *(f"{edge} {EDGE_HOST} {REDIS_HOST}" for edge in EDGES)]
    assert said[1][1:] == said[0][:0:-1]


def test_identity_runs_with_its_hosts_file_and_other_servers_with_the_machines(tmp_path: Path) -> None:
    node, vault = HERE.instances("identity")[0], HERE.instances("vault")[0]
    command = enter_instance_prefix(HERE, tmp_path, node)
    assert command[0] == "nsenter"
    assert "unshare" in command
    assert command[-1] == str(tmp_path)
    assert 'mount --bind "$0/instances/identity-0/hosts" /etc/hosts' in command[-2]
    assert enter_instance_prefix(HERE, tmp_path, vault) == ["nsenter", f"--net=/run/netns/{vault.node}"]
    assert enter_instance_prefix(LOOPBACK, tmp_path, LOOPBACK.instances("identity")[0]) == []


def test_identity_gets_host_names_except_on_loopback(tmp_path: Path) -> None:
    told = start_script_variables(HERE, tmp_path, HERE.instances("identity")[1])
    assert (told["DATABASE_HOST"], told["REDIS_HOST"]) == (EDGE_HOST, REDIS_HOST)
    assert told["VAULT_ADDR"] == f"https://{EDGE_HOST}:8200"
    told = start_script_variables(LOOPBACK, tmp_path, LOOPBACK.instances("identity")[1])
    assert (told["DATABASE_HOST"], told["REDIS_HOST"]) == ("127.18.7.10,127.18.7.11", "127.18.7.10")


def test_a_partition_drops_everything_or_spares_the_runs_own_clients(monkeypatch: pytest.MonkeyPatch) -> None:
    scripts: list[str] = []
    monkeypatch.setattr(network, "run_nft", lambda _, script: scripts.append(script))
    victim = HERE.instances("redis")[0]
    packet_filter.partition(HERE, victim, inbound=True, outbound=True)
    packet_filter.partition(HERE, victim, inbound=True, outbound=False, clients=False)
    whole, spared = (script.splitlines() for script in scripts)
    assert [line.split(" cut ")[1].split(" counter")[0] for line in whole] == [
        f"ip daddr {victim.address}",
        f"ip saddr {victim.address}",
    ]
    [line] = spared
    assert f"ip daddr {victim.address} ip saddr != 198.18.7.254 counter drop" in line
