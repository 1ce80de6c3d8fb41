"""Narrows the engine's promises to what an endpoint shows. The others stay in the report, as not run."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from chaosblink.judgement.promises import Promise

WHY = "an endpoint shows only the server that leads"
UNCHECKED = "the other servers' data, two leaders at once, the number of leader changes, and redundancy"
NEED_SERVERS = ("single_leader", "failover", "redundancy")
"""The checkers that compare servers. With one endpoint they would pass whatever happens."""
SENTENCES = {
    "nothing-acknowledged-is-lost": (
        "No acknowledged write is lost or duplicated behind the endpoint, and no refused write is stored"
    ),
    "fault-bites": "There is proof that the failover had an effect",
    "fault-is-gone": "The run leaves nothing on the service",
}
"""For promises whose usual sentence says more than is checked."""
ON_FOLLOWERS = "The other servers have every write that the leader has"


def narrowed(promise: Promise) -> Iterator[Promise]:
    """Yield the part of a promise that can be checked, and the part that cannot."""
    unchecked = replace(promise, checker="not_run", arguments={"why": WHY})
    if promise.checker in NEED_SERVERS:
        yield unchecked
    elif promise.id in SENTENCES:
        yield replace(promise, sentence=SENTENCES[promise.id], case_name=None)
    else:
        yield promise
    if promise.checker in ("durability", "bounded_loss") and promise.arguments["stores"] == "under-fault":
        yield replace(
            unchecked, id="followers-lose-nothing", sentence=ON_FOLLOWERS, case_name=None, bound=0, unit="writes"
        )
