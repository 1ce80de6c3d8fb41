"""An address is a server's own only if its name and its target say so."""

import pytest

from chaosblink.discovery import member_addresses
from chaosblink.instances import Instance

HOSTS = {"db1": "10.0.0.1", "db1.example.org": "10.0.0.1", "primary.example.org": "10.0.0.1", "db1.proxy": "10.0.0.9"}


@pytest.mark.parametrize(
    ("entrances", "is_tied"),
    [
        ([("10.0.0.1", 5432)], True),
        ([("db1", 5432)], True),
        ([("db1.example.org", 5432), ("10.0.0.1", 5432)], True),
        ([("primary.example.org", 5432)], False),
        ([("db1.proxy", 5432)], False),
        ([("10.0.0.1", 5000)], False),
        ([("10.0.0.1", 5432), ("10.0.0.2", 5432)], False),
        ([], False),
    ],
)
def test_a_service_is_tied_only_by_the_servers_own_names(entrances, is_tied, monkeypatch):
    monkeypatch.setattr(member_addresses, "_ip_addresses", lambda host: {HOSTS.get(host, host)})
    assert (
        member_addresses.clients_are_pinned_to(Instance("db1", "postgresql", 0, "10.0.0.1", 5432, "a"), entrances)
        == is_tied
    )
