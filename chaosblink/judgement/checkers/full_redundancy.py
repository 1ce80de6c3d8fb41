"""Checks that every server of the component under fault is back in time.

It judges one round, whose fault took effect at t0. There are three sources: `redundant_ms` in round.json, which is when
the run first saw full redundancy again; our observer's `redundant` events, which may show that it was lost once more;
and the final reads, which list the writes that each server holds at the end.
"""

from __future__ import annotations

from typing import Literal

from chaosblink.history import Event
from chaosblink.judgement.checkers.facts import Fact, What, format_duration
from chaosblink.judgement.checkers.finding import Finding, checks, ns_to_ms, unknown
from chaosblink.judgement.checkers.rounds import T0, Round
from chaosblink.judgement.checkers.server_copies import LEADER_ROLES
from chaosblink.recording.files import TIMELINE


@checks(TIMELINE, T0, timing=True, needs_servers=True)
def redundancy(recorded: Round, bound: float, since: Literal["t0", "heal"] = "t0") -> Finding:
    """Check that full redundancy returns within `bound` ms, by `redundant_ms` in round.json and by the timeline.

    The time counts from t0. It counts from the fault's end if `since` is `heal`, or if the fault was held until the
    clients were served. A follower whose final read lacks its leader's writes is not back, whatever it reports.
    """
    if since == "heal":
        if recorded.reverted_at is None:
            return unknown("the end of the fault was not recorded")
        counts_from = recorded.reverted_at
    else:
        counts_from = recorded.hold_ended_at or recorded.fault_at  # only a fault that was held has `hold_ended_at`
    excluded_ms = ns_to_ms(counts_from - recorded.fault_at)

    reported_ms = recorded.settings.get("redundant_ms")
    answers = _redundancy_events(recorded)
    last_answer = answers[-1].data if answers else {}
    why = last_answer.get("why") or ""
    is_degraded_at_end = last_answer.get("redundant") is False
    if reported_ms is None:
        if is_degraded_at_end and _watched_ms(recorded) - excluded_ms > bound:
            return Finding.of("fail", None, Fact(What.NOT_REDUNDANT, limit_ms=bound, detail=why))
        return unknown(f"full redundancy was not recorded again{why and f': {why}'}")
    if is_degraded_at_end:
        return Finding.of("fail", reported_ms, Fact(What.REDUNDANCY_LOST, ms=reported_ms, detail=why))
    if lag_finding := _finding_if_follower_lags(recorded):
        return lag_finding

    after_t0_ms = max(reported_ms, _regained_ms(answers, recorded.fault_at))
    took_ms = round(max(0.0, after_t0_ms - excluded_ms), 1)
    template = " from the end of the fault, which had lasted {}" if excluded_ms else ""
    origin = template.format(f"{excluded_ms:g} ms")
    if took_ms > bound:
        plain_origin = template.format(format_duration(excluded_ms))
        fact = Fact(What.REDUNDANT_LATE, ms=took_ms, limit_ms=bound, detail=origin, plain_detail=plain_origin)
        return Finding.of("fail", took_ms, fact)
    return Finding("pass", took_ms, f"full redundancy after {took_ms:g} ms{origin}")


def _finding_if_follower_lags(recorded: Round) -> Finding | None:
    """Return a finding if a follower of the store under fault lacks its leader's writes, or could not be read."""
    reads = {read.instance: read for read in recorded.final_reads if read.store == recorded.store}
    leaders = [read for read in reads.values() if read.role in LEADER_ROLES and read.complete]
    hit_the_store_itself = recorded.component == recorded.led_component  # and not its pooler, say
    if not hit_the_store_itself or len(leaders) != 1:
        return None
    leader = leaders[0]
    acknowledged = {op.id for op in recorded.all_writes if op.outcome == "ok"}
    on_leader = acknowledged.intersection(leader.ids)
    for read in reads.values():
        if not read.complete:
            return unknown(f"{read.instance} was not seen to get the writes of {leader.instance}: {read.why}")
        if missing := on_leader.difference(read.ids, read.removed):
            fact = Fact(What.FOLLOWER_BEHIND, server=read.instance, other=leader.instance, count=len(missing))
            return Finding.of("fail", None, fact)
    return None


def _watched_ms(recorded: Round) -> float:
    """Return how long after t0 (ms) the timeline ends."""
    return ns_to_ms(recorded.events[-1].at - recorded.fault_at)


def _redundancy_events(recorded: Round) -> list[Event]:
    """Return the faulty component's `redundant` events after t0."""
    t0 = recorded.fault_at
    events = [event for event in recorded.events if event.kind == "redundant" and event.at > t0]
    return [event for event in events if event.data.get("component") == recorded.component]


def _regained_ms(answers: list[Event], t0: int) -> float:
    """Return the ms from t0 until redundancy returned for good; 0 if it was never seen to be lost."""
    denials = [position for position, event in enumerate(answers) if not event.data.get("redundant")]
    return ns_to_ms(answers[denials[-1] + 1].at - t0) if denials else 0.0
