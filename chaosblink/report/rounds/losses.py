"""Says when a round's lost writes were acknowledged, and by which leader.

That decides which cause the report may name. Writes that the victim acknowledged before it went down point to
asynchronous replication. Writes that it acknowledged after its return point to two leaders.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from math import inf

from chaosblink.history import OWN_PATH, Operation, WallClock, store_of
from chaosblink.judgement.checkers.durability import LEADERS, durability
from chaosblink.judgement.checkers.leaders import Peers, peers
from chaosblink.judgement.checkers.maintenance import facts
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.impact.stages import victims_of
from chaosblink.report.rounds.recovery import hit_stores
from chaosblink.report.wording import counted

_NEAR_NS = 1_000_000_000
"""An application's write shares the fate of a store's lost writes only if it was acknowledged this close to them."""


@dataclass(frozen=True, slots=True)
class Loss:
    """The acknowledged writes that the leader of a store, or an application, lacks after a round."""

    store: str
    sentence: str
    unreplicated: frozenset[str]
    """The components whose victim took most of these writes with it, so that their replication may be the cause."""
    story: str = ""
    """Who acknowledged them, and how long before or after the fault."""


def losses(recorded: Round) -> list[Loss]:
    """Return the losses of a round that has a t0."""
    lost = dict(_lost(recorded))
    hit = {kind: peers(recorded, store) for store, kind in hit_stores(recorded).items()} if lost else {}
    by_store = []
    for store, writes in lost.items():
        behind = {kind: group for kind, group in hit.items() if store == group.store or store.startswith(OWN_PATH)}
        causes = [cause for group in behind.values() for cause in _other_causes(recorded, group, writes)]
        blamed = (kind for kind, group in behind.items() if _went_with_victim(recorded, group, writes, lost))
        story = " ".join([_story(recorded, store, writes), *causes])
        by_store.append(Loss(store, " ".join([_when(recorded, store, writes), *causes]), frozenset(blamed), story))
    return by_store


def _lost(recorded: Round) -> Iterator[tuple[str, list[Operation]]]:
    written = recorded.written
    for store in sorted({read.store for read in recorded.final_reads}):
        leaders = [read for read in recorded.final_reads if read.role in LEADERS]
        if ids := {each for copy in durability(written, leaders, store) for each in copy.lost}:
            yield store, [op for op in written if op.id in ids and store_of(op.path) == store]


def _when(recorded: Round, store: str, writes: list[Operation]) -> str:
    what = f"{counted(len(writes), 'write')} to {store.removeprefix(OWN_PATH)}"
    if not (clock := WallClock.of(recorded.settings)):
        return f"Lost: {what}."
    first, last = (f"{clock.at(end(op.end for op in writes)):%H:%M:%S}" for end in (min, max))
    return f"Lost: {what}, acknowledged {f'at {first}' if first == last else f'from {first} to {last}'}."


def _story(recorded: Round, store: str, writes: list[Operation]) -> str:
    group = peers(recorded, store)
    servers = sorted({_server(group, op) for op in writes} - {""})
    who = " and ".join(servers) or store.removeprefix(OWN_PATH)
    first, last = ((end(op.end for op in writes) - recorded.hit_at) / 1e9 for end in (min, max))
    if facts(recorded):
        return f"{who} acknowledged the last one {abs(last):.0f} s {'before' if last < 0 else 'into'} the maintenance."
    if abs(first) < 1 < last and servers and set(servers) <= set(victims_of(recorded)):
        return f"{who} kept acknowledging writes for {last:.0f} s after the fault hit it."
    if first < 0 and abs(last) < 0.1:
        return f"{who} acknowledged them in the last {max(-first, 0.1):.1f} s before the fault."
    start, end = (f"{abs(at):.1f} s {'before' if at < 0 else 'after'}" for at in (first, last))
    return f"{who} acknowledged them {start if start == end else f'from {start} to {end}'} the fault."


def _other_causes(recorded: Round, group: Peers, writes: list[Operation]) -> Iterator[str]:
    """Yield a sentence for the writes that were lost because the old leader came back."""
    if (old := group.leader_at(recorded.hit_at)) is None:
        return
    start, end = _second_life(recorded, group)
    if late := sum(start <= op.end <= end and _server(group, op) in ("", old.server) for op in writes):
        yield f"{late:,} of them came after {old.server} had returned as a leader, beside its successor."
    if {term.server for term in group.watched if group.lasts(term)} == {old.server}:
        for server in sorted(group.answers.keys() - {old.server}):
            if count := sum(_server(group, op) == server for op in writes):
                yield f"{server} acknowledged {count:,} of them, and then {old.server} took the lead back without them."


def _second_life(recorded: Round, group: Peers) -> tuple[float, float]:
    """Return the time (ns) in which a leader that was down may have led again beside its successor; `inf` if never."""
    for both in group.at_once:
        answers = group.answers[both.old]
        down = [each.at for each in answers if each.data.get("down") and recorded.hit_at < each.at < both.start]
        if down:
            return down[-1], both.start + both.ms * 1e6 + _NEAR_NS
    return inf, inf


def _server(group: Peers, op: Operation) -> str:
    """Return the name of the server that acknowledged a write; empty if that is not known."""
    return op.server if op.server in group.answers else group.named.get(op.server, "")


def _went_with_victim(recorded: Round, group: Peers, writes: list[Operation], lost: dict[str, list[Operation]]) -> bool:
    """Return whether most of these writes are, or coincide with, lost writes that a victim acknowledged in its term."""
    returned, victims = _second_life(recorded, group)[0], ("", *victims_of(recorded))
    own = [op.end for op in lost.get(group.store, ()) if op.end < returned and _server(group, op) in victims]
    start, end = min(own, default=inf) - _NEAR_NS, max(own, default=-inf) + _NEAR_NS
    return 2 * sum(start <= op.end <= end and _server(group, op) in victims for op in writes) > len(writes)
