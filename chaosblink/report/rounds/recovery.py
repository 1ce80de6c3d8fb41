"""Gathers the moments that can explain a round's outage: which server took over and when, and when the fault ended.

`diagnosis.explanation` divides the outage at these moments. A stock client is a client library with its usual
settings, and the `fresh` prober opens a new connection for each write.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace

import msgspec

from chaosblink.components.other_servers import SERVERS
from chaosblink.components.waits import Wait
from chaosblink.history import DIRECT, kind_of, store_of
from chaosblink.instances import ENDPOINT
from chaosblink.judgement.checkers.leaders import peers, roles_by_store
from chaosblink.judgement.checkers.outage import Outage, outage_of
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.impact.stages import Recovery, Stage, instance_of, leads, ms_after, recovery_of, victims_of
from chaosblink.recording.clients import unused
from chaosblink.recording.traits import Traits, traits_of

BRIEF_MS = 1000.0
"""A stage of an outage that is shorter needs no explanation."""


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


def course(recorded: Round, stages: Recovery | None) -> Course:
    """Return the course of a round that has these stages."""
    if stages is None:
        return Course()
    if recorded.led == SERVERS and len(hit := _led_by_victims(recorded)) == 1:
        aimed = replace(recorded, settings=recorded.settings | {"led": hit[0]})
        return course(aimed, recovery_of(aimed))
    t0, faults, leader = recorded.hit_at, recorded.faults("bitten"), stages.stage("new leader")
    fault, old = str(faults[0].data.get("fault")), peers(recorded).leader_at(t0)
    visible, undone = ENDPOINT not in recorded.proof, recorded.undone_at or recorded.reverted
    fresh = recorded.clients.get(f"{recorded.store}/fresh")
    stock = {op.path for op in recorded.applications if store_of(op.path) == recorded.store}
    clients = recorded.clients | {each.path: each for each in unused(recorded.applications)}
    waited = [(kind_of(path), _ended_ms(outage_of(clients[path], t0))) for path in sorted(stock)]
    followed_ms = _followed_ms(outage_of(fresh, t0)) if fresh else None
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
        undone_ms=None if undone is None else ms_after(undone, t0),
        slowest_stock_client=max(waited, key=lambda each: each[1], default=("", 0.0)),
        waits=tuple(wait for wait in waits if wait.component in ("", recorded.led)),
        fault=fault,
        held=recorded.undone_at is not None,
        leader=leader.who,
        component=recorded.led,
        store=recorded.store,
        traits=traits,
    )


def _ended_ms(outage: Outage) -> float:
    """Return an outage's length; 0 if the client never recovered."""
    return outage.ms if outage.failures.recovered else 0.0


def _followed_ms(fresh: Outage) -> float | None:
    """Return when the first interruption of new connections ended; 0 without any, None if they never recovered."""
    return next((end for _, end in fresh.spans), 0.0) if fresh.failures.recovered else None


def hit_stores(recorded: Round) -> dict[str, str]:
    """Return the store under fault and every other one that has a victim, each with its component."""
    victims, stores = victims_of(recorded), {recorded.store: recorded.led}
    for store, roles in roles_by_store(recorded).items():
        if any(instance_of(event) in victims for event in roles):
            stores[store] = str(roles[0].data["component"])
    return stores


def _led_by_victims(recorded: Round) -> list[str]:
    """Return the components whose leader the fault has hit."""
    victims = victims_of(recorded)
    before = {instance_of(each): each for each in recorded.events if each.kind == "role" and each.at < recorded.hit_at}
    return [str(event.data["component"]) for name, event in before.items() if name in victims and leads(event)]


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
    return ms_after(first, recorded.hit_at) if first - led_at >= brief and (refused or delayed) else None
