"""Lets one run at a time use a platform, together with the processes that this run starts."""

from __future__ import annotations

from contextlib import AbstractContextManager, nullcontext

from chaosblink.platforms import Target
from chaosblink.system.holder import is_held_for_us


def holding(target: Target) -> AbstractContextManager[None]:
    """Use the platform as part of the run that started this process, else hold the platform meanwhile.

    PlatformError while another run holds it.
    """
    return nullcontext() if is_held_for_us(target.state) else target.hold()
