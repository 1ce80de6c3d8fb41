"""Defines the *window*: a stretch of one client's good operations that is long enough to prove normal service."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Sequence
from itertools import groupby

from chaosblink.history import Operation

MIN_WINDOW_NS = 3_000_000_000
WINDOW_OPERATIONS = 50
MAX_WINDOW_NS = 10_000_000_000
"""A window has 50 operations and lasts at least 3 s. Where 50 operations take longer, 10 s are enough."""
MIN_GOOD_OPERATIONS = 10
"""A prober's recording proves nothing with fewer good operations before the fault, or after the recovery."""


def fills_a_window(operations: int, ns: int) -> bool:
    """Return whether this many operations, which started within this time, are a whole window."""
    return (operations >= WINDOW_OPERATIONS and ns >= MIN_WINDOW_NS) or ns >= MAX_WINDOW_NS


def last_window(operations: Sequence[Operation]) -> Sequence[Operation]:
    """Return the last window of operations that are in the order of their start; all of them if they fill none."""
    if not operations:
        return operations

    def first_of_last(ns: int) -> int:
        """Return the index of the first operation that started at most `ns` before the last one."""
        return bisect_left(operations, operations[-1].start - ns, key=lambda op: op.start)

    enough_time_and_operations = min(first_of_last(MIN_WINDOW_NS), len(operations) - WINDOW_OPERATIONS)
    first = max(first_of_last(MAX_WINDOW_NS), enough_time_and_operations)
    return operations[first:]


def split_by_outcome(operations: Iterable[Operation]) -> list[list[Operation]]:
    """Split operations into unbroken series of good ones and of bad ones."""
    return [list(series) for _, series in groupby(operations, key=lambda op: op.outcome == "ok")]
