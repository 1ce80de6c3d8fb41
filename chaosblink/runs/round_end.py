"""What a round records at its end: the contents of the stores, the lost writes, and what its fault did."""

from __future__ import annotations

import datetime
import time
from pathlib import Path

from chaosblink.clients.final_reads import read_all
from chaosblink.clients.spec import Spec
from chaosblink.history import WallClock, read_events, read_operations, write_lines
from chaosblink.judgement.checkers.durability import durability
from chaosblink.maintenance import sight
from chaosblink.recording.files import PATIENT, STOCK_READS
from chaosblink.recording.round_facts import RoundFacts
from chaosblink.recording.stock_writes import merged
from chaosblink.recording.unseen import without_bypasses
from chaosblink.runs import evidence
from chaosblink.runs.streams import Streams


def read_stores(folder: Path, now: Spec, streams: Streams, facts: RoundFacts, t0: int) -> None:
    """Record what each server holds, and which acknowledged writes it lacks. The fault began at `t0`."""
    unseen = facts.get("unseen", {})
    reads = read_all(now)
    written = read_operations(folder / "history.jsonl") + read_operations(folder / PATIENT)
    if unseen:
        written = without_bypasses(written, unseen, t0)
        reads = [sight.doubted(read, unseen, [op for op in written if op.end < t0]) for read in reads]
    write_lines(folder / "final_reads.jsonl", reads)
    stock, stock_reads = streams.read_stock_writes(reads, now.instances if unseen else None)
    write_lines(folder / STOCK_READS, stock_reads)
    began = min((op.start for op in written), default=0)
    stock = [op for op in stock if op.start > began]
    written, reads = written + stock, merged(reads, stock_reads, stock)
    copies = [copy for store in {read.store for read in reads} for copy in durability(written, reads, store)]
    if lost := {copy.instance: copy.lost for copy in copies if copy.lost}:
        clock = WallClock(datetime.datetime.now(datetime.UTC), time.monotonic_ns())
        evidence.write_lost(folder, written, lost, clock)


def outcome(folder: Path, component: str, bitten_at: int) -> RoundFacts:
    """Return the victims, the time until the component was redundant again, and what the fault has left."""
    events = read_events(folder / "timeline.jsonl")
    faults = [event.data for event in events if event.kind == "fault"]
    bitten = [data for data in faults if data.get("event") == "bitten"]
    whole = [
        event.at
        for event in events
        if event.kind == "redundant" and event.data["component"] == component
        if event.data["redundant"] and event.at > bitten_at
    ]
    return {
        "selector": bitten[0]["selector"],
        "victims": list(dict.fromkeys(name for bite in bitten for name in bite["victims"])),
        "redundant_ms": (whole[0] - bitten_at) / 1e6 if whole else None,
        "residue": [left for data in faults if data.get("event") == "residue" for left in data.get("left", [])],
    }
