"""The check that a store from another package inherits: one write must reach the leader, and nothing may stay."""

import asyncio

import pytest

from chaosblink.clients.stores import store
from chaosblink.instances import Instance, PlatformError, Service

LEADER = Instance("list-0", "list", 0, "127.0.0.1", 1, "")


class Lists(store.Store):
    """Its own writer. `service_leads_to` names the server that gets the writes; None never answers."""

    service = Service("127.0.0.2", 1)

    def __init__(self, service_leads_to):
        super().__init__(None, "list")
        self.server_name, self.held, self.written = service_leads_to, {"list-0": [], "other": []}, 0

    def writer(self, _path):
        return self

    async def open(self):
        pass

    close = open

    async def operate(self, attempt):
        if self.server_name is None:
            await asyncio.Future()  # until cancelled
        self.held[self.server_name].append(attempt.id)
        self.written += 1

    def ids(self, instance):
        return self.held[instance.name]

    def clean(self, leader):
        self.held[leader.name if leader.address == LEADER.address else self.server_name] = []


def test_one_write_is_made_and_removed():
    lists = Lists("list-0")
    lists.check(LEADER)
    assert (lists.written, lists.held["list-0"]) == (1, [])


def test_a_service_of_other_servers_is_refused_and_cleaned():
    lists = Lists("other")
    with pytest.raises(PlatformError, match="the service does not lead to list-0"):
        lists.check(LEADER)
    assert (lists.written, lists.held["other"]) == (1, [])


def test_a_write_without_an_answer_is_refused(monkeypatch):
    monkeypatch.setattr(store, "WRITE_WITHIN_S", 0.05)
    with pytest.raises(PlatformError, match="a write did not end within"):
        Lists(None).check(LEADER)
