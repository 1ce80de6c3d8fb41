"""Do applications with stock clients recover by themselves, or does one stay on a server that refuses writes?"""

from __future__ import annotations

from chaosblink.history import APPLICATIONS, Operation
from chaosblink.judgement.checkers.finding import Finding, checks, milliseconds, unknown
from chaosblink.judgement.checkers.outage import worst
from chaosblink.judgement.checkers.rounds import T0, TIMELINE, Round, store_of

LONG_NS = 1_000_000_000
"""A write that takes longer counts as an outage, even if the client's own retries succeed in the end."""
GOES_ON = 10
"""Successes with which a client that writes four times a second counts as back."""


@checks(APPLICATIONS, TIMELINE, T0, timing=True)
def check(recorded: Round, bound: float) -> Finding:
    """Every stock client of the store under fault resumes writing for good within `bound` ms, without a restart."""
    clients: dict[str, list[Operation]] = {}
    for operation in recorded.applications:
        if store_of(operation.path) == recorded.store:
            clients.setdefault(operation.path.partition("/")[2], []).append(operation)
    if not clients:
        return unknown(f"no stock client wrote to {recorded.store}")
    return worst([_judge(name, writes, recorded.hit_at, bound) for name, writes in clients.items()])


def _judge(name: str, writes: list[Operation], t0: int, bound: float) -> Finding:
    """Measure how long a client's writes failed or hung; report it if they never recovered."""
    before = [write for write in writes if write.end <= t0]
    if not any(write.outcome == "ok" for write in before[-GOES_ON:]):
        return unknown(f"{name} did not write before the fault")
    after = sorted((write for write in writes if write.end > t0), key=lambda write: write.start)
    bad = [place for place, write in enumerate(after) if _is_bad(write) and not _is_stray(after, place, t0, bound)]
    back = after[bad[-1] + (after[bad[-1]].outcome != "ok") :] if bad else after
    if len(back) < GOES_ON:
        away = milliseconds(max((write.end for write in after), default=t0) - t0)
        why = f"{name} did not recover by itself in the {away:g} ms that were recorded"
        failed = next((f" (last error: {write.reason})" for write in reversed(after) if write.reason), "")
        return Finding("fail" if away > bound else "unknown", None, why + failed)
    ms = milliseconds(back[0].end - t0) if bad else 0.0
    if ms > bound:
        return Finding("fail", ms, f"{name} wrote again after {ms:g} ms (allowed: {bound:g} ms)")
    return Finding("pass", ms, f"{name} wrote again after {ms:g} ms" if bad else f"{name} was not affected")


def _is_bad(write: Operation) -> bool:
    return write.outcome != "ok" or write.end - write.start > LONG_NS


def _is_stray(writes: list[Operation], place: int, t0: int, bound: float) -> bool:
    """Tell whether a write is a single slow success after the bound, when the client had long been back."""
    write = writes[place]
    if write.outcome != "ok" or place < GOES_ON or any(map(_is_bad, writes[place - GOES_ON : place])):
        return False
    return milliseconds(write.end - write.start) <= bound < milliseconds(write.start - t0)
