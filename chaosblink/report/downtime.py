"""The judgement's times without writes, under the names by which the report has released them."""

from __future__ import annotations

from chaosblink.judgement._impact.downtime import AFTER_HEAL, EACH, TIMED, WHOLE, Away, Downtime, downtimes
from chaosblink.judgement._impact.rulings import Judged, covers_a_writer
from chaosblink.judgement._impact.writes import STALL_MS
from chaosblink.judgement.promises import Promise

__all__ = ["AFTER_HEAL", "EACH", "STALL_MS", "TIMED", "WHOLE", "Away", "Downtime", "Judged", "downtimes"]
__all__ += ["about_writes"]


def about_writes(promise: Promise) -> bool:
    """Return whether a promise covers a writer."""
    return covers_a_writer(promise.arguments.get("paths", ()))
