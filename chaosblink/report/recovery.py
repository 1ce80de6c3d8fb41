"""The blame timeline of a round: the steps from the fault to the next login, and to the next write."""

from __future__ import annotations

from dataclasses import dataclass, field, replace

import msgspec

from chaosblink._traits import Traits
from chaosblink.components import LEADING
from chaosblink.components.other_servers import SERVERS
from chaosblink.components.waits import Wait
from chaosblink.history import DIRECT, Event, Operation, kind_of, store_of
from chaosblink.instances import ENDPOINT
from chaosblink.judgement._fault_traits import traits_of
from chaosblink.judgement.checkers.clients import unused
from chaosblink.judgement.checkers.failover import Failover, leadership, roles_under_fault
from chaosblink.judgement.checkers.leaders import peers, roles_by_store
from chaosblink.judgement.checkers.outage import outage_of
from chaosblink.judgement.checkers.rounds import Round

STAGES = ("noticed", "new leader", "proxy follows", "login succeeds")
NO_LEADER = "no leader"
MEANINGS = {
    "noticed": "a peer, failure detector or proxy stops treating the victim as the leader",
    "new leader": "the new leader reports its role",
    "proxy follows": "a new connection succeeds",
    "login succeeds": "logins succeed again and stay up",
}
BRIEF_MS = 1000.0
"""A stage of an outage that is shorter needs no explanation."""


@dataclass(frozen=True, slots=True)
class Stage:
    """One step of a recovery: milliseconds after t0 (None = not seen), who did it, and the bracket's width in ms."""

    name: str
    ms: float | None
    who: str = ""
    bracket_ms: float = 0.0


@dataclass(frozen=True, slots=True)
class Blame:
    """The four stages of one round, and the leadership's outcome: a word of checkers/failover.py, or NO_LEADER."""

    stages: tuple[Stage, ...]
    kind: str = ""

    def stage(self, name: str) -> Stage:
        """Return the stage by name."""
        return next(stage for stage in self.stages if stage.name == name)

    def expects(self, stage: Stage) -> bool:
        """Whether the stage can happen: without leadership there is only the login."""
        return self.kind != NO_LEADER or stage.name == STAGES[-1]

    def text(self, stage: Stage) -> str:
        """Return its milliseconds after t0, or why it has none."""
        if stage.ms is not None:
            return f"{stage.ms:,.0f}"
        return "not seen" if self.expects(stage) else NO_LEADER


def blame(recorded: Round, login_ms: float | None) -> Blame | None:
    """Return a round's stages; None without a t0. `login_ms` is the time from t0 until logins stay up.

    A server's answer counts from the moment at which it was asked.
    """
    t0 = recorded.t0
    if t0 is None:
        return None
    changes = leadership(recorded, returns=True)
    roles = sorted(roles_under_fault(recorded), key=_when)
    led = any(map(_leads, roles))
    leader = _new_leader(roles, t0, _first_to_serve(recorded, changes)) if led else None
    noticed = _noticed(recorded, t0)
    if leader and (noticed is None or _when(leader) < _when(noticed)):
        noticed = leader
    follows = _first_fresh_success(recorded, _when(leader)) if leader else None
    kind = "not visible" if ENDPOINT in recorded.proof else changes.kind
    return Blame(
        (
            _from_event("noticed", noticed, t0),
            _from_event("new leader", leader, t0),
            Stage("proxy follows", _ms(follows.end, t0), follows.server) if follows else Stage("proxy follows", None),
            Stage("login succeeds", login_ms),
        ),
        kind if led else NO_LEADER,
    )


@dataclass(frozen=True, slots=True)
class Course:
    """What the recording shows about the way back to writes, in ms after the fault; None if it did not happen."""

    faults: int = 0
    planned: bool = False
    sudden: bool = False
    leader_was_hit: bool = False
    restarted: bool = False
    leader_ms: float | None = None
    accepted_ms: float | None = None
    """The new leader's first acknowledgement, if it had refused or delayed writes until then."""
    followed_ms: float | None = None
    """From then on, new connections through the service succeeded."""
    undone_ms: float | None = None
    slowest_stock_client: tuple[str, float] = ("", 0.0)
    waits: tuple[Wait, ...] = ()
    fault: str = ""
    held: bool = False
    """Whether the fault was to last until the clients were served."""
    leader: str = ""
    """The server that led at `leader_ms`."""
    component: str = ""
    store: str = ""
    """The store that all this is about."""
    traits: Traits = field(default_factory=Traits)
    """Those of the first fault."""


def course(recorded: Round, stages: Blame | None) -> Course:
    """Return the course of a round that has these stages."""
    if stages is None:
        return Course()
    if recorded.led == SERVERS and len(hit := _led_by_victims(recorded)) == 1:
        aimed = replace(recorded, settings=recorded.settings | {"led": hit[0]})
        return course(aimed, blame(aimed, None))
    t0, faults, leader = recorded.hit_at, recorded.faults("bitten"), stages.stage("new leader")
    fault, old = str(faults[0].data.get("fault")), peers(recorded).leader_at(t0)
    visible, undone = ENDPOINT not in recorded.proof, recorded.undone_at or recorded.reverted
    fresh = recorded.clients.get(f"{recorded.store}/fresh")
    stock = {op.path for op in recorded.applications if store_of(op.path) == recorded.store}
    clients = recorded.clients | {each.path: each for each in unused(recorded.applications)}
    waited = [(kind_of(path), outage_of(clients[path], t0).ms or 0.0) for path in sorted(stock)]
    followed_ms = outage_of(fresh, t0).ms if fresh else None
    try:
        waits = msgspec.convert(recorded.settings.get("waits", ()), tuple[Wait, ...])
    except msgspec.ValidationError:
        waits = ()
    traits = traits_of(faults[0])
    return Course(
        faults=len(faults),
        planned=traits.planned,
        sudden=traits.sudden,
        leader_was_hit=visible and old is not None and old.server in victims_of(recorded),
        restarted=old is not None and old.server == leader.who,
        leader_ms=leader.ms if visible else None,
        accepted_ms=_accepted_ms(recorded, leader),
        followed_ms=stages.stage("proxy follows").ms if followed_ms == 0 else followed_ms,
        undone_ms=None if undone is None else _ms(undone, t0),
        slowest_stock_client=max(waited, key=lambda each: each[1], default=("", 0.0)),
        waits=tuple(wait for wait in waits if wait.component in ("", recorded.led)),
        fault=fault,
        held=recorded.undone_at is not None,
        leader=leader.who,
        component=recorded.led,
        store=recorded.store,
        traits=traits,
    )


def hit_stores(recorded: Round) -> dict[str, str]:
    """Return the store under fault and every other one that has a victim, each with its component."""
    victims, found = victims_of(recorded), {recorded.store: recorded.led}
    for store, roles in roles_by_store(recorded).items():
        if any(_instance(event) in victims for event in roles):
            found[store] = str(roles[0].data["component"])
    return found


def _led_by_victims(recorded: Round) -> list[str]:
    """Return the components whose leader the fault has hit."""
    victims = victims_of(recorded)
    before = {_instance(each): each for each in recorded.events if each.kind == "role" and each.at < recorded.hit_at}
    return [str(event.data["component"]) for name, event in before.items() if name in victims and _leads(event)]


def _first_to_serve(recorded: Round, changes: Failover) -> str:
    """Return the leader that ended the outage. After several failovers, that need not be the last one."""
    if len(changes.promotions) < 2:
        return changes.new_leader
    group = peers(recorded)
    served = (term for term in group.watched if term.since > recorded.hit_at and (term.writes or group.lasts(term)))
    return next((term.server for term in served), changes.new_leader)


def _accepted_ms(recorded: Round, leader: Stage) -> float | None:
    """Return the new leader's first acknowledgement, if it was late and a client shows that the leader is why."""
    if leader.ms is None:
        return None
    brief, led_at = BRIEF_MS * 1e6, recorded.hit_at + leader.ms * 1e6
    answered = [op for op in recorded.written if op.server == leader.who and op.end > led_at]
    first = min((op.end for op in answered if op.outcome == "ok"), default=0)
    refused = any(op.outcome == "fail" and first - brief <= op.end <= first for op in answered)
    direct = [op for op in answered if op.outcome == "ok" and kind_of(op.path) == DIRECT]
    delayed = any(op.start <= first - brief and op.end <= first + brief / 2 for op in direct)
    return _ms(first, recorded.hit_at) if first - led_at >= brief and (refused or delayed) else None


def has_leader(recorded: Round) -> bool:
    """Return whether the component under fault has a leader: identity nodes are all active, and none leads."""
    return any(map(_leads, roles_under_fault(recorded)))


def _new_leader(roles: list[Event], t0: int, server: str) -> Event | None:
    """Return the first "I lead" after t0 from this server, or from any, unless it never stopped leading."""
    led_before = {_instance(event) for event in roles if _when(event) < t0 and _leads(event)}
    stepped_down: set[str] = set()
    for event in roles:
        if _when(event) < t0:
            continue
        name = _instance(event)
        if not _leads(event):
            stepped_down.add(name)
        elif server in ("", name) and (name not in led_before or name in stepped_down):
            return event
    return None


def _noticed(recorded: Round, t0: int) -> Event | None:
    """Return the first view after t0 in which an instance no longer sees a victim as leader."""
    victims = set(victims_of(recorded))
    believers: set[tuple[str, str, str]] = set()
    for event in recorded.events:
        if event.kind != "view" or _instance(event) in victims:
            continue
        viewer = (str(event.data.get("component")), _instance(event), str(event.data.get("of")))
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


def _instance(event: Event) -> str:
    return str(event.data.get("instance", ""))


def _leads(event: Event) -> bool:
    return event.data.get("role") in LEADING


def _when(event: Event) -> int:
    """Return the earlier bound: when the question was sent, if known."""
    asked = event.data.get("asked")
    return int(asked) if isinstance(asked, int) and asked <= event.at else event.at


def _from_event(name: str, event: Event | None, t0: int) -> Stage:
    if event is None:
        return Stage(name, None)
    return Stage(name, _ms(max(_when(event), t0), t0), _instance(event), (event.at - _when(event)) / 1e6)


def _ms(at: int, t0: int) -> float:
    return (at - t0) / 1e6


def victims_of(recorded: Round) -> list[str]:
    """Return the fault's victims, from round.json or else from the timeline."""
    bitten = recorded.faults("bitten")
    named = recorded.settings.get("victims") or (bitten[0].data.get("victims") if bitten else None)
    return [str(victim) for victim in named or []]
