"""Defines the *window*, a stretch of good operations that proves normal service, and computes with spans of time."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Sequence
from itertools import groupby

from chaosblink.history import Operation

SHORTEST_NS = 3_000_000_000
OPERATIONS = 50
LONGEST_NS = 10_000_000_000
"""A window has 50 operations and lasts at least 3 s. Where 50 operations take longer, 10 s are enough."""
FEWEST = 10
"""A prober's recording proves nothing with fewer good operations before the fault, or after the recovery."""

Span = tuple[int, int]
"""Start and end, in ns of the run's clock."""


def fills_a_window(operations: int, ns: int) -> bool:
    """Return whether this many operations, which started within this time, are a whole window."""
    return (operations >= OPERATIONS and ns >= SHORTEST_NS) or ns >= LONGEST_NS


def last_window(operations: Sequence[Operation]) -> Sequence[Operation]:
    """Return the last window of operations that are in the order of their start; all of them if they fill none."""
    if not operations:
        return operations

    def first_of_last(ns: int) -> int:
        """Return the index of the first operation that started at most `ns` before the last one."""
        return bisect_left(operations, operations[-1].start - ns, key=lambda op: op.start)

    enough_time_and_operations = min(first_of_last(SHORTEST_NS), len(operations) - OPERATIONS)
    first = max(first_of_last(LONGEST_NS), enough_time_and_operations)
    return operations[first:]


def by_outcome(operations: Iterable[Operation]) -> list[list[Operation]]:
    """Split operations into unbroken series of good ones and of bad ones."""
    return [list(series) for _, series in groupby(operations, key=lambda op: op.outcome == "ok")]


def joined(spans: Iterable[Span], gap_ns: int = 0) -> list[Span]:
    """Return the spans in order, merging those that overlap or are at most `gap_ns` apart."""
    merged: list[Span] = []
    for start, end in sorted(spans):
        if merged and start <= merged[-1][1] + gap_ns:
            merged[-1] = (merged[-1][0], max(merged[-1][1], end))
        else:
            merged.append((start, end))
    return merged


def covered(spans: Iterable[Span], start: float, end: float) -> int:
    """Return how much of the time from `start` to `end` (ns) lies in the spans, which must not overlap."""
    return int(sum(max(0, min(end, last) - max(start, first)) for first, last in spans))


def overlap(spans: Sequence[Span], others: Iterable[Span]) -> int:
    """Return the time (ns) that two series of spans have in common."""
    return sum(covered(spans, start, end) for start, end in others)


def total_ms(spans: Iterable[Span]) -> float:
    """Return the sum of the spans' lengths in ms."""
    return round(sum(end - start for start, end in spans) / 1e6, 1)
