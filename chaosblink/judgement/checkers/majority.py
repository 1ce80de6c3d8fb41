"""Checks that a store acknowledges no write while most of its servers are dead."""

from __future__ import annotations

from chaosblink.history import PATIENT_KINDS, client_kind_of, store_of
from chaosblink.judgement.checkers.facts import Fact, What
from chaosblink.judgement.checkers.finding import Finding, checks, ns_to_ms, unknown
from chaosblink.judgement.checkers.rounds import T0, Round
from chaosblink.judgement.checkers.terms import query_sent_at
from chaosblink.recording.files import HISTORY, PATIENT_WRITES, TIMELINE

MIN_TRIED_WRITES = 10
"""The fewest writes that clients must try while there is no majority. Fewer prove nothing."""


@checks(HISTORY, PATIENT_WRITES, TIMELINE, T0, wrong_data="writes that had to be refused")
def no_majority(recorded: Round, bound: float) -> Finding:
    """Check that at most `bound` writes were acknowledged while the store had no majority.

    That time begins when the last victim dies. It ends when the first victim answers again, because it may then vote.
    """
    gone = _last_death(recorded)
    if gone is None:
        return unknown("it was not recorded when each victim died")
    back = _first_return(recorded, gone)
    if back is None:
        return unknown("no victim was recorded as down and then up again")
    gone += recorded.t0_uncertainty_ns  # the time of a death is only known to within this many ns
    writes = [op for op in recorded.our_writes if store_of(op.path) == recorded.store]
    meanwhile = [op for op in writes if op.start > gone and op.end < back]
    acknowledged = [op.id for op in meanwhile if op.outcome == "ok"]
    window = ns_to_ms(back - gone)
    if len(acknowledged) > bound:
        fact = Fact(What.NO_MAJORITY, count=len(acknowledged), ms=window, ids=acknowledged)
        return Finding.of("fail", len(acknowledged), fact)
    tried = sum(gone < op.start < back for op in writes if client_kind_of(op.path) not in PATIENT_KINDS)
    if tried < MIN_TRIED_WRITES:
        return unknown(
            f"only {tried} writes were tried in the {window:g} ms without a majority ({MIN_TRIED_WRITES} needed)"
        )
    return Finding("pass", len(acknowledged), f"{tried} writes tried in {window:g} ms without a majority")


def _last_death(recorded: Round) -> int | None:
    """Return when the last victim was gone (ns)."""
    times = [entry.get("gone_at") for entry in recorded.proof.get("victims", [])]
    return max(times) if times and None not in times else None


def _first_return(recorded: Round, gone: int) -> int | None:
    """Return when a silent victim answered again (ns): the earliest possible moment of that answer."""
    away: set[str] = set()
    for event in recorded.events:
        data = event.data
        if event.kind != "role" or data["instance"] not in recorded.settings.get("victims", []) or event.at <= gone:
            continue
        if not data["role"]:
            away.add(str(data["instance"]))
        elif data["instance"] in away:
            return query_sent_at(event)
    return None
