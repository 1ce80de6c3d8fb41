"""Wait for a condition with a deadline: the only way anything here waits."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import TypeVar

import tenacity

from chaosblink.instances import PlatformError

T = TypeVar("T")


class Timeout(Exception):
    """The condition did not come true in time; the message says what was awaited, how long, and the last answer."""


def until(condition: Callable[[], T], within: float, what: str, every: float = 0.1) -> T:
    """Call `condition` every `every` seconds until it is truthy and return its answer; Timeout after `within` seconds.

    An exception of the condition counts as "not yet"; the last one is named in the Timeout.
    """
    retrying = tenacity.Retrying(
        stop=tenacity.stop_after_delay(within),
        wait=tenacity.wait_fixed(every),
        retry=tenacity.retry_if_exception_type(Exception) | tenacity.retry_if_result(lambda answer: not answer),
    )
    try:
        return retrying(condition)
    except tenacity.RetryError as error:
        attempt = error.last_attempt
        last = repr(attempt.exception()) if attempt.failed else repr(attempt.result())
        raise Timeout(f"{what}: not within {within:g} s (last answer: {last})") from None


def wait_or_fail(condition: Callable[[], T], within: float, what: str, every: float = 0.1) -> T:
    """Wait like `until`, where a missed deadline means that the platform cannot go on: PlatformError."""
    try:
        return until(condition, within, what, every)
    except Timeout as timeout:
        raise PlatformError(str(timeout)) from None


@contextmanager
def repeating_in_background(
    chore: Callable[[], None], every: float, *ignored: type[Exception], ends_within: float = 0
) -> Iterator[None]:
    """Do a chore in the background every so many seconds, also after an `ignored` error.

    The end of the block waits up to `ends_within` seconds for a turn that is under way.
    """
    over = threading.Event()

    def repeat() -> None:
        while not over.wait(every):
            with suppress(*ignored):
                chore()

    thread = threading.Thread(target=repeat, daemon=True)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join(ends_within)
