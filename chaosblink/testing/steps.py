"""Runs the same code for plain and for async tests: a generator that yields None whenever it has to wait.

The fixture `chaos` waits this way for the run that injects its fault. That needs no thread, so Ctrl-C, a timeout or a
cancelled task closes the generator, whose clean-up then undoes the fault.

A generator for `DualContextManager` has this shape:

    while not fault_has_hit():
        yield None           # `drive` sleeps briefly, and resumes it
    error = yield fault      # the value for `as`; the block runs here
    while not recovered():
        yield None
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Generator
from contextlib import ContextDecorator
from typing import Any, Generic, TypeVar

import pytest

__tracebackhide__ = True
_LOOK_EVERY_S = 0.05
_URGENT = (KeyboardInterrupt, SystemExit, GeneratorExit, asyncio.CancelledError, pytest.exit.Exception)
Waiter = Generator[Any, Any, Any]
Plain = TypeVar("Plain")
Async = TypeVar("Async")


def drive(steps: Waiter, sent: object = None) -> Any:
    """Resume a generator with `sent`, sleep whenever it yields None, and return the value that it yields or returns."""
    try:
        value = steps.send(sent)
        while value is None:
            time.sleep(_LOOK_EVERY_S)
            value = next(steps)
    except StopIteration as end:
        return end.value
    except BaseException:
        steps.close()
        raise
    return value


async def drive_async(steps: Waiter, sent: object = None) -> Any:
    """Do as `drive` does, while the event loop keeps running."""
    try:
        value = steps.send(sent)
        while value is None:
            await asyncio.sleep(_LOOK_EVERY_S)
            value = next(steps)
    except StopIteration as end:
        return end.value
    except BaseException:
        steps.close()
        raise
    return value


class DualContextManager(ContextDecorator, Generic[Plain, Async]):
    """A context manager for `with` and `async with`.

    `begin(is_async)` makes its generator. That yields the value for `as`. After the block, it receives the block's
    exception or None, and runs to its end. The type of that value is `Plain` for `with`, and `Async` for `async with`.
    """

    def __init__(self, begin: Callable[[bool], Waiter]) -> None:
        self._begin = begin

    def __enter__(self) -> Plain:
        self._steps = self._begin(False)
        return drive(self._steps)

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        if _is_urgent(error):
            self._steps.close()
        else:
            drive(self._steps, error)

    async def __aenter__(self) -> Async:
        self._steps = self._begin(True)
        return await drive_async(self._steps)

    async def __aexit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        if _is_urgent(error):
            self._steps.close()
        else:
            await drive_async(self._steps, error)


def _is_urgent(error: BaseException | None) -> bool:
    """Return whether a test must end at once: after Ctrl-C, an exit, a cancellation or pytest-timeout's limit."""
    return isinstance(error, _URGENT) or (isinstance(error, pytest.fail.Exception) and str(error).startswith("Timeout"))
