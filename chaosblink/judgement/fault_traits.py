"""Reads a fault's traits from the timeline, so that a run is judged alike without the package that injected it."""

from __future__ import annotations

import msgspec

from chaosblink.history import Event
from chaosblink.recording.releases import traits_by_name
from chaosblink.recording.traits import Traits


def traits_of(bitten: Event) -> Traits:
    """Return the traits of the fault that took effect in this event."""
    try:
        return msgspec.convert(bitten.data.get("traits"), Traits)
    except msgspec.ValidationError:
        return traits_by_name(str(bitten.data.get("fault")))
