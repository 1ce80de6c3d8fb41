"""No old leader may acknowledge a write after the new one's first, and no server without a majority."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from chaosblink.history import PATIENT, PATIENT_KINDS, Operation, kind_of
from chaosblink.judgement.checkers.durability import idle_patient_paths, is_plain
from chaosblink.judgement.checkers.finding import Finding, checks, milliseconds, names, unknown
from chaosblink.judgement.checkers.rounds import HISTORY, T0, TIMELINE, Round, store_of


@dataclass(frozen=True, slots=True)
class Overlap:
    """Acknowledgements by `old` that certainly took effect after `new` had acknowledged `first`."""

    old: str
    new: str
    first: Operation
    late: list[Operation]
    interleaved: bool
    """True when `new` acknowledged again afterwards, so the leadership did not simply go back."""

    def __str__(self) -> str:
        after = milliseconds(self.late[-1].start - self.first.end)
        again = "again later (two leaders at once, or repeated elections)"
        kind = f"and {self.new} acknowledged {again if self.interleaved else 'no more'}"
        told = f"{self.old} acknowledged {len(self.late)} writes up to {after:g} ms after {self.new}'s first, {kind}"
        return f"{told}: {names([op.id for op in self.late])} (first of {self.new}: {self.first.id})"


@checks(HISTORY, PATIENT, TIMELINE)
def check(recorded: Round, bound: float, changes: int = 1) -> Finding:
    """At most `bound` operations on the store under fault were acknowledged by a leader already replaced.

    If a round has several faults, or replaces every server, the leader may change up to `changes` times, even back to
    an earlier one. Then only further changes count; two servers that lead at once cause dozens.

    Plain writes beside confirmed ones do not count here: a thawed master acknowledges them, and they are lost.
    """
    writes = [op for op in recorded.written if store_of(op.path) == recorded.store and not is_plain(op)]
    acknowledged = [op for op in writes if op.outcome == "ok"]
    found = overlaps(acknowledged)
    late = sum(len(overlap.late) for overlap in found)
    if changes > 1:
        late = max(0, len(terms(acknowledged)) - 1 - changes)
    if late > bound:
        return Finding("fail", late, "; ".join(map(str, found)))
    if not acknowledged:
        return unknown(f"no write to {recorded.store} was acknowledged")
    if idle := idle_patient_paths(recorded, recorded.store):
        return unknown("; ".join(idle))
    nameless = sum(1 for op in acknowledged if not op.server)
    if nameless:
        return unknown(f"{nameless} of {len(acknowledged)} acknowledgements do not say which server gave them")
    servers = names(list(_first_acknowledgements(acknowledged)))
    return Finding("pass", late, f"{len(acknowledged)} writes acknowledged; leaders in order: {servers}")


def overlaps(acknowledged: Iterable[Operation]) -> list[Overlap]:
    """Return the pairs of successive leaders whose older one acknowledged after the newer.

    An effect lies somewhere between start and end, so only `start of the old one's > end of the new one's first` is
    certain; anything closer is not reported.
    """
    named = sorted((op for op in acknowledged if op.server), key=lambda op: op.start)
    firsts = _first_acknowledgements(named)
    found = []
    for (old, _), (new, first) in zip(firsts.items(), list(firsts.items())[1:], strict=False):
        late = [op for op in named if op.server == old and op.start > first.end]
        if late:
            interleaved = any(op.server == new and op.start > late[0].end for op in named)
            found.append(Overlap(old, new, first, late, interleaved))
    return found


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


def _first_acknowledgements(named: Iterable[Operation]) -> dict[str, Operation]:
    """Return each server's first acknowledgement, in order of time."""
    firsts: dict[str, Operation] = {}
    for op in sorted(named, key=lambda op: op.end):
        firsts.setdefault(op.server, op)
    return firsts


ASKED = 10
"""Writes that must have been tried meanwhile; with fewer nothing is proven."""


@checks(HISTORY, PATIENT, TIMELINE, T0)
def no_majority(recorded: Round, bound: float) -> Finding:
    """At most `bound` writes were acknowledged that began after the last victim's death and ended before any answered.

    The first answer of a victim ends the judged time, because it may vote again from then on.
    """
    gone = _gone(recorded)
    if gone is None:
        return unknown("it was not recorded when each victim died")
    back = _back(recorded, gone)
    if back is None:
        return unknown("no victim was recorded as down and then up again")
    gone += recorded.unsure
    writes = [op for op in recorded.written if store_of(op.path) == recorded.store]
    meanwhile = [op for op in writes if op.start > gone and op.end < back]
    acknowledged = [op.id for op in meanwhile if op.outcome == "ok"]
    window = milliseconds(back - gone)
    if len(acknowledged) > bound:
        why = f"acknowledged without a majority, within {window:g} ms: {names(acknowledged)}"
        return Finding("fail", len(acknowledged), why)
    tried = sum(gone < op.start < back for op in writes if kind_of(op.path) not in PATIENT_KINDS)
    if tried < ASKED:
        return unknown(f"only {tried} writes were tried in the {window:g} ms without a majority ({ASKED} needed)")
    return Finding("pass", len(acknowledged), f"{tried} writes tried in {window:g} ms without a majority")


def _gone(recorded: Round) -> int | None:
    """Return when the last victim was gone (ns)."""
    times = [entry.get("gone_at") for entry in recorded.proof.get("victims", [])]
    return max(times) if times and None not in times else None


def _back(recorded: Round, gone: int) -> int | None:
    """Return when a silent victim answered again (ns): the earliest possible moment of that answer."""
    away: set[str] = set()
    for event in recorded.events:
        data = event.data
        if event.kind != "role" or data["instance"] not in recorded.settings.get("victims", []) or event.at <= gone:
            continue
        if not data["role"]:
            away.add(str(data["instance"]))
        elif data["instance"] in away:
            return int(data.get("asked", event.at))
    return None
