"""Counts leader changes: one if a leader is hit, none otherwise. An old leader must step down."""

from __future__ import annotations

from dataclasses import dataclass, replace
from itertools import pairwise
from typing import Literal

from chaosblink.history import Event
from chaosblink.judgement.checkers.durability import LEADERS, says_it_leads
from chaosblink.judgement.checkers.finding import Finding, checks, milliseconds, names, unknown
from chaosblink.judgement.checkers.rounds import T0, TIMELINE, Round


@dataclass(frozen=True, slots=True)
class Failover:
    """Leader changes after t0; `new_leader_ms` is the time from t0 to the first answer that names a leader.

    `promotions` are the instances that became leader, in order; if the leader restarted in place, that is the old one.
    """

    kind: Literal["failed over", "restarted in place", "several failovers", "unknown"]
    promotions: list[str]
    new_leader: str = ""
    new_leader_ms: float | None = None
    why: str = ""


@checks(TIMELINE, T0)
def check(recorded: Round, bound: float, returns: bool = False) -> Finding:
    """At most `bound` leader changes, and a leader at the end.

    With `returns` (the fault was held), an old leader that wakes and still says that it leads is no leader change while
    its successor keeps leading; `steps_down` judges how soon it steps down.
    """
    roles = roles_under_fault(recorded)
    if returns:
        roles = without_returns(roles, recorded.hit_at)
    found = failover(roles, recorded.hit_at)
    if found.kind == "unknown":
        return unknown(found.why)
    changes = len(found.promotions)
    if changes > bound:
        return Finding("fail", changes, f"{changes} leader changes for one fault: {' then '.join(found.promotions)}")
    return Finding("pass", changes, f"{found.kind}: {found.new_leader} led after {found.new_leader_ms:g} ms")


def failover(roles: list[Event], t0: int) -> Failover:
    """Follow the `role` events (in order of time) of one group of peers across the fault at `t0` (ns)."""
    before = [event for event in roles if event.at <= t0]
    leader = next((event.data["instance"] for event in reversed(before) if says_it_leads(event)), "")
    if not leader:
        return Failover("unknown", [], why="no leader was recorded before the fault")
    said = {event.data["instance"]: event.data["role"] for event in before}
    promotions, first = _promotions([event for event in roles if _asked(event) > t0], leader, said)
    if first is None:
        return Failover("unknown", [], why="no leader was recorded after the fault")
    promotions = promotions or [leader]
    kind: Literal["failed over", "restarted in place", "several failovers"] = "failed over"
    if len(promotions) > 1:
        kind = "several failovers"
    elif promotions == [leader]:
        kind = "restarted in place"
    return Failover(kind, promotions, str(first.data["instance"]), milliseconds(_asked(first) - t0))


def without_returns(roles: list[Event], t0: int) -> list[Event]:
    """Return the role events with the old leader silenced where it claims to lead although its successor does.

    Once the successor says anything else (or nothing), the old leader's answers count again.
    """
    old = next((event.data["instance"] for event in reversed(roles) if event.at <= t0 and says_it_leads(event)), "")
    kept, successor, leads = [], "", False
    for event in roles:
        instance = event.data["instance"]
        if event.at > t0 and instance != old and says_it_leads(event):
            successor = instance
        if instance == successor:
            leads = says_it_leads(event)
        claims = event.at > t0 and instance == old and says_it_leads(event) and leads
        kept.append(replace(event, data=event.data | {"role": ""}) if claims else event)
    return kept


def roles_under_fault(recorded: Round) -> list[Event]:
    """Return role events of the victim's peers: of the component it leads or serves, and for Redis of one set only."""
    events = [event for event in recorded.events if event.kind == "role"]
    mine = [event for event in events if event.data.get("component") == recorded.led]
    if recorded.led != "redis" or recorded.described:
        return mine
    # Set i is redis-master-(i-1) and redis-replica-(i-1).
    ordinal = f"-{int(recorded.redis_set) - 1}"
    return [event for event in mine if str(event.data.get("instance", "")).endswith(ordinal)]


def _promotions(after: list[Event], leader: str, said: dict[str, str]) -> tuple[list[str], Event | None]:
    """Return the instances that began to lead, and the first event of a leader.

    An old leader that answers as leader after a silence has resumed, which counts; so does one that comes back as
    leader beside the new one. A new leader that misses one answer and keeps leading is not promoted again.
    """
    promotions: list[str] = []
    first = None
    for event in after:
        instance = str(event.data["instance"])
        if says_it_leads(event):
            first = first or event
            resumed = instance == leader and not promotions and said.get(instance) == ""
            if resumed or (instance != leader and said.get(instance) not in LEADERS):
                promotions.append(instance)
                leader = instance
        said[instance] = event.data["role"]
    return promotions, first


def _asked(event: Event) -> int:
    """Return when the question was sent (ns): the earlier end of the bracket in which the answer was true (rule 1)."""
    return int(event.data.get("asked", event.at))


@checks(TIMELINE, T0)
def leader_stays(recorded: Round, bound: float) -> Finding:
    """At most `bound` changes of leader after t0, in all groups of peers together (each Redis set is one)."""
    groups = _groups(recorded)
    changes, gaps = [], []
    for name, roles in groups.items():
        before = [event for event in roles if event.at <= recorded.hit_at and says_it_leads(event)]
        after = [event for event in roles if event.at > recorded.hit_at and says_it_leads(event)]
        if not before or not after:
            gaps.append(f"no leader of {name} was recorded {'after' if before else 'before'} the fault")
        changes += _changes([before[-1], *after]) if before else []
    if len(changes) > bound:
        return Finding("fail", len(changes), f"the leader changed, but the fault hit another server: {names(changes)}")
    if gaps or not groups:
        return unknown("; ".join(gaps) or f"no role of {recorded.led} was recorded")
    return Finding("pass", len(changes), f"no leader changed ({len(groups)} checked)")


def _groups(recorded: Round) -> dict[str, list[Event]]:
    """Return role events by peer group: the component's, or a Redis set's (`redis-master-0` and `redis-replica-0`)."""
    groups: dict[str, list[Event]] = {}
    for event in recorded.events:
        if event.kind == "role" and event.data.get("component") == recorded.led:
            ordinal = str(event.data["instance"]).rpartition("-")[2]
            name = f"set {int(ordinal) + 1}" if recorded.led == "redis" else recorded.led
            groups.setdefault(name, []).append(event)
    return groups


def _changes(leading: list[Event]) -> list[str]:
    """`a to b` for each time that another instance says it leads."""
    said = [str(event.data["instance"]) for event in leading]
    return [f"{old} to {new}" for old, new in pairwise(said) if new != old]


@checks(TIMELINE, T0, timing=True)
def steps_down(recorded: Round, bound: float) -> Finding:
    """After the end of the fault, a victim claims for at most `bound` ms to lead while another instance leads.

    The figure is the time from the fault's end to the victim's first other answer (or silence) after its last claim; 0
    if it claims nothing or was not replaced.
    """
    healed = recorded.reverted
    if healed is None:
        return unknown("the end of the fault was not recorded")
    victims = {str(victim) for victim in recorded.settings.get("victims", [])}
    roles = [event for event in roles_under_fault(recorded) if event.at > recorded.hit_at]
    others = [event for event in roles if says_it_leads(event) and event.data["instance"] not in victims]
    if not others:
        return Finding("pass", 0.0, "no other server led during the fault")
    mine = [event for event in roles if event.data["instance"] in victims and event.at > healed]
    if not mine:
        return unknown("the victim's role was not recorded after the fault")
    claims = [position for position, event in enumerate(mine) if says_it_leads(event)]
    if not claims:
        return Finding("pass", 0.0, "the old leader did not claim to lead again")
    if claims[-1] + 1 == len(mine):
        return Finding("fail", None, f"{mine[-1].data['instance']} still claims to lead, beside its successor")
    took = milliseconds(mine[claims[-1] + 1].at - healed)
    told = f"the old leader claimed to lead until {took:g} ms after the fault"
    return Finding("pass" if took <= bound else "fail", took, told)
