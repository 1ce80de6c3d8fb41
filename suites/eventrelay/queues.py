"""Reads the queues from Redis by the owner's names, independently of the relay's code, and can pause consumers.

The owner runs the real platform, and docs/platform.md condenses the owner's architecture document.
"""

from __future__ import annotations

import contextlib
import json
import zlib
from collections.abc import Iterator
from typing import Any

from blinkchamber.components.eventrelay import Eventrelay
from blinkchamber.components.redis import Redis
from chaosblink.platforms import Target
from chaosblink.waiting import until

QUEUES = ("high", "normal", "low")
SET, DATABASE = 1, 1
EVERY_KEY = "zitadel:events*"
CURSOR, LEASE = "zitadel:events:cursor", "zitadel:events:relay"
DRAINED_WITHIN_S = 10.0
HELD_MS = 20_000
"""The consumer resumes after this time if this process dies while it holds the lists."""

_HOLD = "for _, key in ipairs(KEYS) do redis.call('SET', key, ARGV[1], 'PX', ARGV[2]) end"
_LET_GO = """
for _, key in ipairs(KEYS) do
  if redis.call('GET', key) == ARGV[1] then redis.call('DEL', key) end
end
"""

Event = dict[str, Any]


def key_of(queue: str) -> str:
    """Return the key of a list: `high` -> `zitadel:events:high`."""
    return f"zitadel:events:{queue}"


def consumer_key(queue: str) -> str:
    """Return the key with the name of a list's current consumer."""
    return f"{key_of(queue)}:consumer"


class Queues:
    """The lists at the owner's Redis address; methods raise redis.RedisError if it does not answer."""

    def __init__(self, client: Any) -> None:
        self.client = client

    def depths(self) -> dict[str, int]:
        """Return the number of waiting elements in each list."""
        return {queue: int(self.client.llen(key_of(queue))) for queue in QUEUES}

    def in_hand(self) -> dict[str, int]:
        """Return the number of elements that a consumer is processing."""
        return {queue: int(self.client.llen(f"{key_of(queue)}:processing")) for queue in QUEUES}

    def put_aside(self) -> dict[str, int]:
        """Return the number of elements that were not batches."""
        return {queue: int(self.client.llen(f"{key_of(queue)}:unreadable")) for queue in QUEUES}

    def elements(self, queue: str) -> list[bytes]:
        """Return the raw elements of a list, oldest first."""
        return list(self.client.execute_command("LRANGE", key_of(queue), 0, -1, NEVER_DECODE=True))

    def batches(self, queue: str) -> list[list[Event]]:
        """Return the events of each element; zlib.error or ValueError if one is not compressed JSON."""
        return [list(json.loads(zlib.decompress(element))["events"]) for element in self.elements(queue)]

    def events(self) -> dict[str, int]:
        """Return the number of waiting events in each list."""
        return {queue: sum(map(len, self.batches(queue))) for queue in QUEUES}


@contextlib.contextmanager
def queues(target: Target) -> Iterator[Queues]:
    """Yield the lists in the owner's database, through the address that follows the master (`redis-master`)."""
    with Redis(target).client() as client:
        client.select(DATABASE)
        yield Queues(client)


@contextlib.contextmanager
def held(target: Target) -> Iterator[Queues]:
    """Yield the lists while consumers are paused; at the end, resume them and wait until the lists are empty.

    Takes the consumers' lease under another name. Only for tests that run alone (`disturbs`), because nothing is
    delivered meanwhile. Timeout if the consumer does not empty the lists.
    """
    with queues(target) as lists:
        keys = [consumer_key(queue) for queue in QUEUES]
        lists.client.eval(_HOLD, len(keys), *keys, "conformance", HELD_MS)
        try:
            until(lambda: not any(lists.in_hand().values()), DRAINED_WITHIN_S, "the consumer finishes its work")
            yield lists
        finally:
            lists.client.eval(_LET_GO, len(keys), *keys, "conformance")
            until(lambda: _empty(lists), DRAINED_WITHIN_S, "the consumer empties the lists")


@contextlib.contextmanager
def without_relay(target: Target, lists: Queues) -> Iterator[None]:
    """Take the relays' lease, so that all of them stand by; at the end, wait until one is active again."""
    relays = Eventrelay(target)

    def one_is_active() -> bool:
        return any(relays.role(instance) == "active" for instance in relays.instances())

    lists.client.eval(_HOLD, 1, LEASE, "conformance", HELD_MS)
    try:
        until(lambda: not one_is_active(), DRAINED_WITHIN_S, "every relay stands by")
        yield
    finally:
        lists.client.eval(_LET_GO, 1, LEASE, "conformance")
        until(one_is_active, HELD_MS / 1000 + DRAINED_WITHIN_S, "a relay is active again")


def _empty(lists: Queues) -> bool:
    return not any((*lists.depths().values(), *lists.in_hand().values()))
