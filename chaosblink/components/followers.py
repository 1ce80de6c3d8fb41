"""Finds the followers that do not receive their leader's writes, by the positions that any account can read."""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

from chaosblink.components.questions import Position
from chaosblink.instances import Instance, one_line
from chaosblink.waiting import Timeout, until

if TYPE_CHECKING:
    from chaosblink.components.server import Server

CATCHES_UP_S = 10.0
"""A follower is in service if it lags behind its leader by no more than this."""


def troubles(servers: Server, leader: Instance, followers: list[Instance]) -> list[str]:
    """Return a line for each follower that does not reach the leader's present position in time."""
    try:
        behind = _left_behind(servers, leader, followers)
    except Exception as error:  # client libraries raise their own types
        return [f"it is not known whether the writes of {leader.name} reach the others ({one_line(error)})"]
    return [f"{one.name} receives no new writes from {leader.name} within {CATCHES_UP_S:g} s" for one in behind]


def _left_behind(servers: Server, leader: Instance, followers: list[Instance]) -> list[Instance]:
    def position(instance: Instance) -> Position | None:
        return servers.position(partial(servers.ask, instance), servers.known)

    if not followers or (goal := position(leader)) is None:
        return []
    before = {one: position(one) for one in followers}
    moves = servers.advance(partial(servers.ask, leader))

    def arrived(follower: Instance) -> bool:
        now, newest = position(follower), position(leader)
        if now is None or newest is None or (moves and now == before[follower]):
            return False
        return now.log == newest.log and goal.offset <= now.offset <= newest.offset

    def all_arrived() -> bool:
        behind[:] = [one for one in behind if not arrived(one)]
        return not behind

    behind = list(followers)
    with suppress(Timeout):
        until(all_arrived, CATCHES_UP_S, f"the writes of {leader.name} reach the others", every=0.3)
    return behind
