"""A storm, wave by wave: its faults hit and were undone, logins and redundancy came back, one leader acknowledged."""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import replace
from itertools import groupby

from chaosblink.judgement.checkers.finding import Finding, checks, milliseconds, unknown
from chaosblink.judgement.checkers.outage import worst
from chaosblink.judgement.checkers.proof import proven
from chaosblink.judgement.checkers.rounds import HISTORY, TIMELINE, Round, store_of
from chaosblink.judgement.checkers.single_leader import terms

IN_A_ROW = 10
"""Consecutive successful logins (two seconds' worth) after which logins count as back between two waves."""


@checks(TIMELINE, timing=True)
def storm_redundancy(recorded: Round, bound: float) -> Finding:
    """Every store is redundant within `bound` ms of each wave's end."""

    def judge(wave: Round, ended: int) -> Finding:
        said = next((event for event in wave.events if "recovered" in event.data), None)
        if said is None:
            return unknown("no recovery was recorded")
        if not said.data["recovered"]:
            return Finding("fail", None, said.data["text"])
        ms = milliseconds(said.at - ended)
        return Finding("fail" if ms > bound else "pass", ms, f"full redundancy after {ms:g} ms")

    return _each_wave(recorded, judge)


@checks(HISTORY, TIMELINE, timing=True)
def storm_logins(recorded: Round, bound: float) -> Finding:
    """Logins are back within `bound` ms of each wave's end, and before the next wave."""

    def judge(wave: Round, ended: int) -> Finding:
        logins = [op for op in wave.on("login") if op.start > ended]
        series = [list(ops) for _, ops in groupby(logins, key=lambda op: op.outcome == "ok")]
        long = [ops for ops in series if len(ops) >= IN_A_ROW]
        if not long:
            return unknown(f"{IN_A_ROW} successful logins in a row were not recorded")
        if long[-1][0].outcome != "ok":
            return Finding("fail", None, "logins did not come back")
        ms = 0.0 if long[-1] is series[0] else milliseconds(long[-1][0].end - ended)
        return Finding("fail" if ms > bound else "pass", ms, f"logins were back after {ms:g} ms")

    return _each_wave(recorded, judge)


@checks(HISTORY, TIMELINE)
def storm_leaders(recorded: Round, bound: float) -> Finding:
    """In no wave do two servers of a store take turns to acknowledge writes more than `bound` times."""

    def judge(wave: Round, _ended: int) -> Finding:
        findings = []
        for store in wave.stores("all"):
            writes = [op for op in wave.written if op.outcome == "ok" and store_of(op.path) == store]
            turns = terms(writes)
            # A leader may be elected again: then the server in between must not acknowledge after it.
            again = sum(turns[at : at + 2] == turns[at + 2 : at + 4] for at in range(len(turns)))
            if again > bound:
                findings.append(Finding("fail", again, f"writes to {store} alternated between {', '.join(turns[:6])}"))
            elif not writes or not all(op.server for op in writes):
                findings.append(unknown(f"it was not recorded which server acknowledged the writes to {store}"))
        return worst(findings) if findings else Finding("pass", 0, "one leader at a time")

    return _each_wave(recorded, judge)


def _each_wave(recorded: Round, judge: Callable[[Round, int], Finding]) -> Finding:
    """Return the worst finding of all waves. `judge` gets a wave's part of the round, and when its faults ended."""
    planned = next((event.data["waves"] for event in recorded.events if "waves" in event.data), 0)
    starts = [event for event in recorded.events if "wave" in event.data]
    findings = []
    for start, end in zip(starts, [*(event.at for event in starts[1:]), math.inf], strict=False):
        events = [event for event in recorded.events if start.at <= event.at < end]
        operations = [op for op in recorded.operations if start.at <= op.end < end]
        patient = [op for op in recorded.patient if start.at <= op.start and op.end < end]
        wave = replace(recorded, events=events, operations=operations, patient=patient)
        hit = {event.data["id"] for event in wave.faults("bitten") if proven(event.data.get("proof") or {})}
        undone = hit & {event.data["id"] for event in wave.faults("healed")}
        if wave.reverted is None or len(undone) < start.data["faults"]:
            found = unknown(f"only {len(undone)} of {start.data['faults']} faults were proven and undone")
        else:
            found = judge(wave, wave.reverted)
        findings.append(replace(found, why=f"wave {start.data['wave']}: {found.why}"))
    if not planned or len(starts) != planned:
        findings.append(unknown(f"{len(starts)} of {planned} planned waves were recorded"))
    return worst(findings)
