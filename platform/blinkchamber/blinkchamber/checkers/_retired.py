"""Functions of the released checkers that no checker uses any more."""

from collections.abc import Iterable
from dataclasses import replace

from chaosblink.history import Event, Operation
from chaosblink.judgement.checkers.durability import says_it_leads
from chaosblink.judgement.checkers.leaders import Peers


def without_returns(roles: list[Event], t0: int) -> list[Event]:
    """Return the role events with the old leader silenced where it claims to lead although its successor does."""
    group = Peers("", roles)
    old = group.leader_at(t0)

    def stale(event: Event) -> bool:
        leaders = [server for server in group.answers if group.says_it_leads(server, event.at)]
        return old is not None and event.data["instance"] == old.server and says_it_leads(event) and len(leaders) > 1

    return [replace(event, data=event.data | {"role": ""}) if stale(event) else event for event in roles]


def terms(acknowledged: Iterable[Operation]) -> list[str]:
    """Return the acknowledging servers in order of time, with one entry for each certain change."""
    found: list[str] = []
    since = 0  # when the current one's first acknowledgement had arrived
    for op in sorted((op for op in acknowledged if op.server), key=lambda op: op.start):
        if not found or (op.server != found[-1] and op.start > since):
            found.append(op.server)
            since = op.end
        elif op.server == found[-1]:
            since = min(since, op.end)
    return found
