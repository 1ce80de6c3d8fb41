"""Counts leader changes: one if a leader is hit, none otherwise. An old leader must step down."""

from __future__ import annotations

from dataclasses import dataclass, replace
from itertools import pairwise
from typing import Literal

from chaosblink.history import IN_SETS, Event
from chaosblink.judgement.checkers.durability import LEADERS, says_it_leads
from chaosblink.judgement.checkers.finding import Finding, checks, milliseconds, names, unknown
from chaosblink.judgement.checkers.rounds import T0, TIMELINE, Round, store_of


@dataclass(frozen=True, slots=True)
class Failover:
    """Leader changes after t0; `new_leader` is the last instance that became leader, `new_leader_ms` after t0.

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
    found = leadership(recorded, returns)
    if found.kind == "unknown":
        return unknown(found.why)
    changes = len(found.promotions)
    if changes > bound:
        return Finding("fail", changes, f"{changes} leader changes for one fault: {' then '.join(found.promotions)}")
    kind: str = found.kind
    if kind == "restarted in place":  # or the leader outlasted a fault that did not end it
        kind = f"{kind}, " * only_restarted(recorded) + "nothing failed over"
    return Finding("pass", changes, f"{kind}: {found.new_leader} led after {found.new_leader_ms:g} ms")


def leadership(recorded: Round, returns: bool = False) -> Failover:
    """Return the leader changes of a round that has a t0, without claims that had no effect."""
    roles = sorted(roles_under_fault(recorded), key=lambda event: event.at)
    roles = without_returns(roles, recorded.hit_at) if returns else roles
    return failover(_without_idle_claims(recorded, roles), recorded.hit_at)


def only_restarted(recorded: Round) -> bool:
    """Return whether the fault ended the leader's process and the same instance led again, with no other in between."""
    victims = recorded.proof.get("victims", [])
    killed = [victim.get("instance") for victim in victims if victim.get("gone_at") or victim.get("gone_before")]
    if not killed:
        return False
    found = leadership(recorded)
    return found.kind == "restarted in place" and found.new_leader in killed


def unreplaced_ms(recorded: Round) -> float:
    """Return how long the fault lasted if it hit the leader and no other server led before its end, otherwise 0."""
    roles, ended = sorted(roles_under_fault(recorded), key=lambda event: event.at), recorded.reverted
    if recorded.t0 is None or ended is None:
        return 0.0
    old = _leader(roles, recorded.t0)
    led = {event.data["instance"] for event in roles if recorded.t0 < event.at <= ended and says_it_leads(event)}
    return milliseconds(ended - recorded.t0) if old in recorded.settings.get("victims", []) and led <= {old} else 0.0


def failover(roles: list[Event], t0: int) -> Failover:
    """Follow the `role` events (in order of time) of one group of peers across the fault at `t0` (ns)."""
    leader = _leader(roles, t0)
    if not leader:
        return Failover("unknown", [], why="no leader was recorded before the fault")
    said = {event.data["instance"]: event.data["role"] for event in roles if event.at <= t0}
    after = [event for event in roles if _asked(event) > t0]
    claims = _promotions(after, leader, said) or [event for event in after if says_it_leads(event)][:1]
    if not claims:
        return Failover("unknown", [], why="no leader was recorded after the fault")
    promotions = [str(event.data["instance"]) for event in claims]
    kind: Literal["failed over", "restarted in place", "several failovers"] = "failed over"
    if len(promotions) > 1:
        kind = "several failovers"
    elif promotions == [leader]:
        kind = "restarted in place"
    return Failover(kind, promotions, promotions[-1], milliseconds(_asked(claims[-1]) - t0))


def _leader(roles: list[Event], t0: int) -> str:
    return next((event.data["instance"] for event in reversed(roles) if event.at <= t0 and says_it_leads(event)), "")


def _without_idle_claims(recorded: Round, roles: list[Event]) -> list[Event]:
    """Silence the old leader where it came back, claimed to lead and gave that up without acknowledging a write.

    Its claim stays if a successor had stepped down for it, or if the acknowledgements do not name their servers.
    """
    t0 = recorded.hit_at
    old = _leader(roles, t0)
    written = [op for op in recorded.operations if op.writes and op.outcome == "ok"]
    written = [op for op in written if store_of(op.path) == recorded.store and op.server in (old, "")]
    if not any(op.server for op in written):
        return roles
    kept, away_at = list(roles), 0
    claims: list[int] = []
    successors: dict[str, bool] = {}
    for position, event in enumerate(roles):
        instance, leads = event.data["instance"], says_it_leads(event)
        if event.at <= t0:
            continue
        if instance != old:
            if leads or (instance in successors and event.data["role"]):
                successors[instance] = leads
        elif not leads:
            meanwhile = (op for op in written if away_at < op.end and op.start < event.at)
            if claims and all(successors.values()) and not any(meanwhile):
                for each in claims:
                    kept[each] = _silenced(roles[each])
            claims, away_at = [], _asked(event)
        elif away_at:
            claims.append(position)
    return kept


def _silenced(event: Event) -> Event:
    return replace(event, data=event.data | {"role": ""})


def without_returns(roles: list[Event], t0: int) -> list[Event]:
    """Return the role events with the old leader silenced where it claims to lead although its successor does.

    Once the successor says anything else (or nothing), the old leader's answers count again.
    """
    old, kept, successor, leads = _leader(roles, t0), [], "", False
    for event in roles:
        instance = event.data["instance"]
        if event.at > t0 and instance != old and says_it_leads(event):
            successor = instance
        if instance == successor:
            leads = says_it_leads(event)
        claims = event.at > t0 and instance == old and says_it_leads(event) and leads
        kept.append(_silenced(event) if claims else event)
    return kept


def roles_under_fault(recorded: Round) -> list[Event]:
    """Return role events of the victim's peers: of the component it leads or serves, and of one set only."""
    events = [event for event in recorded.events if event.kind == "role"]
    mine = [event for event in events if event.data.get("component") == recorded.led]
    if recorded.led != IN_SETS or recorded.described:
        return mine
    # The names of the servers of set i end with i - 1.
    ordinal = f"-{int(recorded.redis_set) - 1}"
    return [event for event in mine if str(event.data.get("instance", "")).endswith(ordinal)]


def _promotions(after: list[Event], leader: str, said: dict[str, str]) -> list[Event]:
    """Return the answers with which instances began to lead.

    An old leader that answers as leader after a silence has resumed, which counts; so does one that comes back as
    leader beside the new one. A new leader that misses one answer and keeps leading is not promoted again.
    """
    promotions: list[Event] = []
    for event in after:
        instance = str(event.data["instance"])
        if says_it_leads(event):
            resumed = instance == leader and not promotions and said.get(instance) == ""
            if resumed or (instance != leader and said.get(instance) not in LEADERS):
                promotions.append(event)
                leader = instance
        said[instance] = event.data["role"]
    return promotions


def _asked(event: Event) -> int:
    """Return when the question was sent (ns): the earlier end of the bracket in which the answer was true (rule 1)."""
    return int(event.data.get("asked", event.at))


@checks(TIMELINE, T0)
def leader_stays(recorded: Round, bound: float) -> Finding:
    """At most `bound` changes of leader after t0, in all groups of peers together (each set is one)."""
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
    """Return role events by peer group: the component's, or a set's."""
    groups: dict[str, list[Event]] = {}
    for event in recorded.events:
        if event.kind == "role" and event.data.get("component") == recorded.led:
            ordinal = str(event.data["instance"]).rpartition("-")[2]
            name = f"set {int(ordinal) + 1}" if recorded.led == IN_SETS and not recorded.described else recorded.led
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
    if it claims nothing or was not replaced. If the successor comes only after the fault's end, it counts from there.
    """
    healed = recorded.reverted
    if healed is None:
        return unknown("the end of the fault was not recorded")
    victims = {str(victim) for victim in recorded.settings.get("victims", [])}
    roles = [event for event in roles_under_fault(recorded) if event.at > recorded.hit_at]
    others = [event for event in roles if says_it_leads(event) and event.data["instance"] not in victims]
    if not others:
        return Finding("pass", 0.0, "no other server led during the fault")
    replaced = max(healed, others[0].at)
    mine = [event for event in roles if event.data["instance"] in victims and event.at > healed]
    if not mine:
        return unknown("the victim's role was not recorded after the fault")
    claims = [position for position, event in enumerate(mine) if says_it_leads(event)]
    if not claims:
        return Finding("pass", 0.0, "the old leader did not claim to lead again")
    if claims[-1] + 1 == len(mine):
        return Finding("fail", None, f"{mine[-1].data['instance']} still claims to lead, beside its successor")
    took = milliseconds(mine[claims[-1] + 1].at - replaced)
    if took <= 0:
        return Finding("pass", 0.0, "the old leader stepped down before its successor led")
    since = "the fault" if replaced == healed else "it was replaced"
    told = f"the old leader claimed to lead until {took:g} ms after {since}"
    return Finding("pass" if took <= bound else "fail", took, told)
