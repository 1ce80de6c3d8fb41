"""Times the steps of a round's recovery: the loss is noticed, a new leader leads, and the proxy follows.

The times come from the observer, which keeps asking each server for its own role (`role` events) and for the leader
that it sees (`view` events). `t0` is the moment at which the fault took effect.
"""

from __future__ import annotations

from dataclasses import dataclass

from chaosblink.history import Event, Operation
from chaosblink.instances import ENDPOINT
from chaosblink.judgement.checkers.durability import says_it_leads
from chaosblink.judgement.checkers.failover import Failover, leadership, roles_under_fault
from chaosblink.judgement.checkers.leaders import WORKS, peers
from chaosblink.judgement.checkers.rounds import Round

STAGES = ("noticed", "new leader", "proxy follows")
NO_LEADER = "no leader"


@dataclass(frozen=True, slots=True)
class Stage:
    """One step of a recovery. `ms` counts from the fault, and is None if the step was not seen."""

    name: str
    ms: float | None
    who: str = ""
    """The server on which it was seen."""
    bracket_ms: float = 0.0
    """The time between the observer's question and the answer, which limits the precision of `ms`."""


@dataclass(frozen=True, slots=True)
class Recovery:
    """The stages of one round's recovery."""

    stages: tuple[Stage, ...]
    kind: str = ""
    """What became of the leadership: a word of checkers/failover.py, or NO_LEADER."""

    def stage(self, name: str) -> Stage:
        """Return the stage by name."""
        return next(stage for stage in self.stages if stage.name == name)


def recovery_of(recorded: Round) -> Recovery | None:
    """Return a round's stages; None without a t0.

    A server's answer counts from the moment at which it was asked.
    """
    t0 = recorded.t0
    if t0 is None:
        return None
    changes = leadership(recorded, returns=True)
    roles = sorted(roles_under_fault(recorded), key=_when)
    led = any(map(leads, roles))
    leader = _new_leader(roles, t0, _first_to_serve(recorded, changes)) if led else None
    noticed = _noticed(recorded, t0)
    if leader and (noticed is None or _when(leader) < _when(noticed)):
        noticed = leader
    follows = _first_fresh_success(recorded, _when(leader)) if leader else None
    kind = "not visible" if ENDPOINT in recorded.proof else changes.kind
    return Recovery(
        (
            _from_event("noticed", noticed, t0),
            _from_event("new leader", leader, t0),
            Stage("proxy follows", ms_after(follows.end, t0), follows.server)
            if follows
            else Stage("proxy follows", None),
        ),
        kind if led else NO_LEADER,
    )


def _first_to_serve(recorded: Round, changes: Failover) -> str:
    """Return the leader that ended the outage. After several failovers, that need not be the last one."""
    if len(changes.promotions) < 2:
        return changes.new_leader
    group = peers(recorded)
    served = (term for term in group.watched if term.since > recorded.hit_at and (term.writes or group.lasts(term)))
    return next((term.server for term in served), changes.new_leader)


def has_leader(recorded: Round) -> bool:
    """Return whether the component under fault has a leader: identity nodes are all active, and none leads."""
    return any(map(leads, roles_under_fault(recorded)))


def _new_leader(roles: list[Event], t0: int, server: str) -> Event | None:
    """Return the first "I lead" after t0 from this server, or from any, unless it never stopped leading."""
    led_before = {instance_of(event) for event in roles if _when(event) < t0 and leads(event)}
    stepped_down: set[str] = set()
    for event in roles:
        if _when(event) < t0:
            continue
        name = instance_of(event)
        if not leads(event):
            stepped_down.add(name)
        elif server in ("", name) and (name not in led_before or name in stepped_down):
            return event
    return None


def _noticed(recorded: Round, t0: int) -> Event | None:
    """Return the first view after t0 in which an instance no longer sees a victim as leader."""
    victims = set(victims_of(recorded))
    believers: set[tuple[str, str, str]] = set()
    for event in recorded.events:
        if event.kind != "view" or instance_of(event) in victims:
            continue
        viewer = (str(event.data.get("component")), instance_of(event), str(event.data.get("of")))
        sees_victim = event.data.get("sees") in victims
        if event.at < t0 and sees_victim:
            believers.add(viewer)
        elif event.at < t0:
            believers.discard(viewer)
        elif viewer in believers and not sees_victim:
            return event
    return None


def _first_fresh_success(recorded: Round, after: int) -> Operation | None:
    fresh = recorded.on(f"{recorded.store}/fresh")
    successes = (operation for operation in fresh if operation.outcome == "ok" and operation.start >= after)
    return min(successes, key=lambda operation: operation.end, default=None)


def instance_of(event: Event) -> str:
    """Return the server that an event is about."""
    return str(event.data.get("instance", ""))


def leads(event: Event) -> bool:
    """Return whether a server says in this event that it is the leader."""
    return says_it_leads(event) and event.data["role"] != WORKS


def _when(event: Event) -> int:
    """Return the earlier bound: when the question was sent, if known."""
    asked = event.data.get("asked")
    return int(asked) if isinstance(asked, int) and asked <= event.at else event.at


def _from_event(name: str, event: Event | None, t0: int) -> Stage:
    if event is None:
        return Stage(name, None)
    return Stage(name, ms_after(max(_when(event), t0), t0), instance_of(event), (event.at - _when(event)) / 1e6)


def ms_after(at: int, t0: int) -> float:
    """Return the ms from the fault at `t0` to a moment, both in ns."""
    return (at - t0) / 1e6


def victims_of(recorded: Round) -> list[str]:
    """Return the fault's victims, from round.json or else from the timeline."""
    bitten = recorded.faults("bitten")
    named = recorded.settings.get("victims") or (bitten[0].data.get("victims") if bitten else None)
    return [str(victim) for victim in named or []]
