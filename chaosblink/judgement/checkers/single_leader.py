"""Checks that no write is acknowledged by a replaced leader, or by a server without a majority.

`leaders` supplies the evidence. There, a *term* is one server's time as leader. A patient writer has no deadline, and
stays with its server during a failover. A confirmed write waits until a replica has it, and a plain write does not.
The *victims* are the servers that the round's fault hit, at the time t0.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import combinations, groupby

from chaosblink.history import Operation, store_of
from chaosblink.judgement.checkers.facts import MAX_NAMES, Fact, What, join_names
from chaosblink.judgement.checkers.finding import Finding, checks, ns_to_ms, unknown
from chaosblink.judgement.checkers.leaders import StoreLeadership, leadership_of
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.server_copies import describe_idle_patient_paths, skips_replica_wait
from chaosblink.judgement.checkers.terms import Term
from chaosblink.recording.files import HISTORY, PATIENT_WRITES, TIMELINE


@dataclass(frozen=True, slots=True)
class LateWrites:
    """Acknowledgements by `old` that certainly took effect after `new` had acknowledged `first`."""

    old: str
    new: str
    first: Operation
    late: list[Operation]
    interleaved: bool
    """True if `new` acknowledged again afterwards, so the lead did not simply return to `old`."""

    @property
    def fact(self) -> Fact:
        """The overlap as fields."""
        after = ns_to_ms(self.late[-1].start - self.first.end)
        return Fact(What.TWO_LEADERS, server=self.old, other=self.new, count=len(self.late), ms=after)

    def __str__(self) -> str:
        again = "again later, so either both led at once or the lead went back and forth"
        kind = f"and {self.new} acknowledged {again if self.interleaved else 'no more'}"
        return f"{self.fact}, {kind}: {join_names([op.id for op in self.late])} (first of {self.new}: {self.first.id})"


@checks(HISTORY, PATIENT_WRITES, TIMELINE, wrong_data="two leaders", needs_servers=True)
def check(recorded: Round, bound: float, changes: int = 1) -> Finding:
    """Check that a replaced leader acknowledged at most `bound` writes to the store under fault.

    A server may be elected again after it has said that it follows. If `changes` allows several leader changes, it need
    not have been seen to follow, provided that its successor acknowledges nothing more.

    If two servers claim to lead, the finding is unknown unless a client tried the one that acknowledged nothing. Either
    a patient writer stayed with the old leader, or the new leader refused a write after the old leader's last.

    Plain writes do not count if the round also has confirmed ones, because a thawed master acknowledges and loses them.
    """
    found = judge_single_leader(recorded, leadership_of(recorded), bound, may_return=changes > 1)
    idle = describe_idle_patient_paths(recorded, recorded.store)
    return unknown("; ".join(idle)) if idle and found.verdict == "pass" else found


def judge_single_leader(recorded: Round, group: StoreLeadership, bound: float, may_return: bool) -> Finding:
    """Judge the acknowledgements of one store as `check` does; unknown if no client could have noticed two leaders."""
    overlaps = _find_late_writes(group.terms, may_return)
    late_writes = len({op for overlap in overlaps for op in overlap.late})
    if late_writes > bound:
        shown = overlaps[:MAX_NAMES]
        return Finding("fail", late_writes, "; ".join(map(str, shown)), facts=[each.fact for each in shown])
    if gap := next(_gaps_in_evidence(recorded, group), ""):
        return unknown(gap)
    leaders = [server for server, _ in groupby(term.server for term in group.terms if term.confirmed)]
    acknowledged = sum(len(term.confirmed) for term in group.terms)
    parts = [
        f"{acknowledged} writes acknowledged; leaders in order: {join_names(leaders)}",
        *map(str, group.two_leader_periods),
    ]
    return Finding("pass", late_writes, "; ".join(parts))


def _gaps_in_evidence(recorded: Round, group: StoreLeadership) -> Iterator[str]:
    """Yield each reason why the acknowledgements cannot show that only one server accepted writes."""
    if not group.writes:
        yield f"no write to {group.store} was acknowledged"
    if nameless := sum(not skips_replica_wait(op) for op in group.writes_without_server):
        yield f"{nameless} of {len(group.writes)} acknowledgements do not say which server gave them"
    if not any(op.start > (recorded.t0 or 0) for op in group.writes):
        yield f"no write to {group.store} was acknowledged after the fault"
    has_patient_writer = any(store_of(op.path) == group.store for op in recorded.patient)
    for two_leaders in group.two_leader_periods:  # each is a time in which two servers claimed to lead
        applications_lost_writes = two_leaders.lost_through_paths
        if applications_lost_writes and not two_leaders.old_writes:
            yield f"{two_leaders.old} may have accepted writes that we did not see: {two_leaders}"
        confirmed_by_old = [op for op in two_leaders.old_writes if not skips_replica_wait(op)]
        if confirmed_by_old and not group.refused_after(two_leaders.new, confirmed_by_old[-1].end):
            yield f"{two_leaders}; we do not know whether both would accept writes at once"
        elif not confirmed_by_old and not has_patient_writer:
            yield f"{two_leaders}; no client stayed with {two_leaders.old} to try it"
    if why := group.why_final_roles_unknown(recorded.settings.get("victims", [])):
        yield why


def _find_late_writes(terms: list[Term], may_return: bool) -> list[LateWrites]:
    """Return the pairs of terms in which a leader confirmed writes after its successor's first one.

    With `may_return`, writes after the successor's last one do not count, because the lead may have returned.
    """
    first_writes = {term: min(term.confirmed, key=lambda op: op.end) for term in terms if term.confirmed}
    in_order = sorted(first_writes, key=lambda term: first_writes[term].end)
    overlaps = []
    for old, new in combinations(in_order, 2):
        first_of_new = first_writes[new]
        last_of_new = new.confirmed[-1]
        late = old.after(first_of_new.end).confirmed
        if may_return:
            late = [op for op in late if op.end < last_of_new.start]
        if late and old.server != new.server:
            interleaved = last_of_new.start > late[0].end
            overlaps.append(LateWrites(old.server, new.server, first_of_new, late, interleaved))
    return overlaps
