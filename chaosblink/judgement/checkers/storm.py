"""Checks a storm: its faults hit and were undone, logins and redundancy returned, one server led, and what was lost.

A storm is one long round with several *waves*. Each wave injects some faults at once, undoes them, and waits for the
recovery. A confirmed write waits until a replica has it, and a plain write does not.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from dataclasses import replace

from msgspec import structs

from chaosblink.history import store_of
from chaosblink.judgement.checkers import durability
from chaosblink.judgement.checkers.facts import Fact, What
from chaosblink.judgement.checkers.finding import Finding, Kind, checks, milliseconds, unknown
from chaosblink.judgement.checkers.leaders import peers
from chaosblink.judgement.checkers.outage import outage_of, worst
from chaosblink.judgement.checkers.plain_writes import distance_ms
from chaosblink.judgement.checkers.proof import proven
from chaosblink.judgement.checkers.rounds import T0, Round
from chaosblink.judgement.checkers.single_leader import one_at_a_time
from chaosblink.judgement.checkers.windows import by_outcome
from chaosblink.recording.files import FINAL_READS, HISTORY, PATIENT, TIMELINE

IN_A_ROW = 10
"""Consecutive successful logins (two seconds' worth) after which logins count as back between two waves."""


@checks(TIMELINE, timing=True)
def storm_redundancy(recorded: Round, bound: float) -> Finding:
    """Check that every store is redundant within `bound` ms of each wave's end."""

    def judge(wave: Round, ended: int) -> Finding:
        recovery = next((event for event in wave.events if "recovered" in event.data), None)
        if recovery is None:
            return unknown("no recovery was recorded")
        if not recovery.data["recovered"]:
            return Finding.of("fail", None, Fact(What.NOT_RECOVERED, detail=recovery.data["text"]))
        ms = milliseconds(recovery.at - ended)
        return Finding.of("fail" if ms > bound else "pass", ms, Fact(What.REDUNDANT, ms=ms))

    return _each_wave(recorded, judge)


@checks(HISTORY, TIMELINE, timing=True)
def storm_logins(recorded: Round, bound: float) -> Finding:
    """Check that logins are back within `bound` ms of each wave's end, and before the next wave."""

    def judge(wave: Round, ended: int) -> Finding:
        logins = [op for op in wave.on("login") if op.start > ended]
        series = by_outcome(logins)
        long_series = [ops for ops in series if len(ops) >= IN_A_ROW]
        if not long_series:
            return unknown(f"{IN_A_ROW} successful logins in a row were not recorded")
        failed_since = sum(op.outcome != "ok" for op in logins if op.start > long_series[-1][-1].start)
        if long_series[-1][0].outcome != "ok" or failed_since >= IN_A_ROW:
            return Finding.of("fail", None, Fact(What.LOGINS_NOT_BACK))
        ms = 0.0 if long_series[-1] is series[0] else milliseconds(long_series[-1][0].end - ended)
        if wave.rules.held_is_down:
            ms = max(ms, outage_of(wave.users_of("login")[0], ended).ms)
        return Finding.of("fail" if ms > bound else "pass", ms, Fact(What.LOGINS_BACK, ms=ms))

    return _each_wave(recorded, judge)


@checks(HISTORY, TIMELINE, wrong_data="two leaders")
def storm_leaders(recorded: Round, bound: float) -> Finding:
    """Check that in each wave, the replaced leaders of a store acknowledge at most `bound` writes."""

    def judge(wave: Round, _ended: int) -> Finding:
        findings = [one_at_a_time(wave, peers(wave, store), bound, may_return=True) for store in wave.stores("all")]
        if wrong := [found for found in findings if found.verdict != "pass"]:
            return worst(wrong)
        return Finding("pass", 0, "one leader at a time") if findings else unknown("no client wrote to a store")

    return _each_wave(recorded, judge)


@checks(HISTORY, PATIENT, TIMELINE, FINAL_READS, T0, kind=Kind.LOSS)
def storm_loss(recorded: Round, bound: float, stores: str, copies: Mapping[str, int]) -> Finding:
    """Check that only plain writes in flight within `bound` ms of the start or end of a fault in their store are lost.

    The patient writers wait for a replica, so they may lose nothing. `stores` and `copies` are as in `durability`.
    """
    found = durability.bounded_loss(recorded, math.inf, stores, copies, "around")
    judged = recorded.stores(stores)
    lost_ids = {each for copy in durability.copies_of(recorded, judged) for each in (*copy.lost, *copy.lost_plain)}
    if found.verdict == "fail" or not lost_ids:
        return found
    if confirmed := sum(op.id in lost_ids and not durability.is_plain(op) for op in recorded.patient):
        why = f"{confirmed} writes that a replica had confirmed were lost"
        return Finding("fail", None, why, facts=[Fact(What.NOTE, detail=why), *found.facts])
    moments = {store: durability.moments_in(recorded, store, "bitten", "reverted") for store in judged}
    writes = [op for op in recorded.written if op.outcome == "ok" and store_of(op.path) in judged]
    farthest_ms = max(distance_ms(op, moments[store_of(op.path)] or [0]) for op in writes if op.id in lost_ids)
    if farthest_ms > bound:
        return Finding.of(
            "fail",
            farthest_ms,
            Fact(What.PLAIN_LOST, count=len(lost_ids), of=len(writes), ms=farthest_ms, limit_ms=bound),
        )
    if found.verdict != "pass":
        return found
    lost = Fact(What.PLAIN_LOST, count=len(lost_ids), of=len(writes), ms=farthest_ms)
    return Finding.of("pass", farthest_ms, lost, *durability.caveats(recorded, judged))


def _each_wave(recorded: Round, judge: Callable[[Round, int], Finding]) -> Finding:
    """Return the worst finding of all waves. `judge` gets a wave's part of the round, and when its faults ended."""
    planned = next((event.data["waves"] for event in recorded.events if "waves" in event.data), 0)
    starts = [event for event in recorded.events if "wave" in event.data]
    findings = []
    for start, end in zip(starts, [*(event.at for event in starts[1:]), math.inf], strict=False):
        events = [event for event in recorded.events if start.at <= event.at < end]
        operations = [op for op in recorded.operations if start.at <= op.end < end]
        patient = [op for op in recorded.patient if start.at <= op.start and op.end < end]
        stock = [op for op in recorded.applications if start.at <= op.end < end]
        wave = replace(recorded, events=events, operations=operations, patient=patient, applications=stock)
        hit = {event.data["id"] for event in wave.faults("bitten") if proven(event.data.get("proof") or {})}
        undone = hit & {event.data["id"] for event in wave.faults("healed")}
        if wave.reverted is None or len(undone) < start.data["faults"]:
            found = unknown(f"only {len(undone)} of {start.data['faults']} faults were proven and undone")
        else:
            found = judge(wave, wave.reverted)
        facts = [structs.replace(fact, wave=start.data["wave"]) for fact in found.stated]
        findings.append(replace(found, why=f"wave {start.data['wave']}: {found.why}", facts=facts))
    if not planned or len(starts) != planned:
        findings.append(unknown(f"{len(starts)} of {planned} planned waves were recorded"))
    return worst(findings)
