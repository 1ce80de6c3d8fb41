"""A platform takes no address that something else on the machine uses."""

from __future__ import annotations

import json

import pytest

from blinkchamber.local import address_ranges, network
from blinkchamber.local.layout import Layout, load_values

USUAL = [
    {"dst": "default", "gateway": "10.0.0.1", "dev": "eth0"},
    {"dst": "0.0.0.0/1", "dev": "vpn"},
    {"type": "local", "dst": "127.0.0.0/8", "dev": "lo", "table": "local"},
    {"type": "blackhole", "dst": "198.18.0.0/15"},
    {"dst": "198.18.0.0/24", "dev": "blink0", "prefsrc": "198.18.0.254"},
    {"type": "blackhole", "dst": "198.18.0.0/24", "metric": 9999},
]


@pytest.mark.parametrize(
    ("more", "first"),
    [
        ([], "198.18.0"),
        ([{"dst": "198.18.0.0/16", "dev": "tunnel"}], "198.19.192"),
        ([{"type": "local", "dst": "198.18.0.1", "dev": "tunnel", "table": "local"}], "198.19.192"),
        ([{"dst": "198.19.0.0/24", "dev": "kind"}], "198.18.0"),
        ([{"dst": "198.18.0.0/15", "dev": "tunnel"}], None),
    ],
    ids=["nothing", "a tunnel", "a tunnel's own address", "a kind cluster", "a tunnel with all"],
)
def test_an_address_range_in_use_is_skipped(more: list, first: str | None, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(network, "run_ip", lambda *_: json.dumps([*USUAL, *more]))
    assert next(address_ranges.candidate_prefixes(), None) == first


def test_each_network_has_an_interface_of_its_own() -> None:
    legs = [network.host_interface(Layout("x", load_values(), prefix, True)) for prefix in ("198.18.7", "198.19.207")]
    assert legs[0] == "blink7"  # as in earlier releases
    assert legs[0] != legs[1]
    longest = network.host_interface(Layout("x", load_values(), "198.19.255", True))
    assert len(longest) <= 15
