"""Controls who may use a platform at the same time, with lock files in its state folder.

A chaos run needs the platform alone, and conformance runs may share it. Among their tests, some must run alone.
"""

from __future__ import annotations

import fcntl
from collections.abc import Iterator
from contextlib import contextmanager

from blinkchamber.local.state_folder import try_lock
from chaosblink.platforms import PlatformError, Target
from chaosblink.waiting import until

TURN_WITHIN_S = 180.0
"""Seconds that a test waits for its turn: longer than all other tests of a run take together."""


@contextmanager
def hold_shared(target: Target) -> Iterator[None]:
    """Share the platform with other conformance runs; PlatformError at once while a chaos run holds it."""
    # a chaos run uses filelock, which takes the same kernel lock (flock) and never removes the file
    with (target.state / "lock").open("a") as file:
        if not try_lock(file, fcntl.LOCK_SH):
            raise PlatformError(f"a chaos run holds platform {target.name!r} alone; wait for it to end")
        yield


@contextmanager
def hold_for_one_test(target: Target, alone: bool) -> Iterator[None]:
    """Wait until a test may run: alone, or with other tests that need not be alone. Timeout after `TURN_WITHIN_S`."""
    mode = fcntl.LOCK_EX if alone else fcntl.LOCK_SH
    with (target.state / "conformance.lock").open("a") as file:
        until(lambda: try_lock(file, mode), TURN_WITHIN_S, "the test's turn on the platform", every=0.05)
        yield
