"""Lets one run at a time use a platform, together with the processes that this run starts."""

from __future__ import annotations

from contextlib import AbstractContextManager, nullcontext

from chaosblink.platforms import Target
from chaosblink.system.holder import is_held_for_us


def exclusive_use(target: Target) -> AbstractContextManager[None]:
    """Return a context that locks the platform against other runs; PlatformError if one has it already.

    If this process is a child of the run that has the lock, the context does nothing.
    """
    return nullcontext() if is_held_for_us(target.state) else target.hold()
