"""Notices a freeze or a network fault that something else has ended, such as a reload of the firewall.

The round's timeline gets an event `lapsed` for such a fault, because the round has then tested less than it should.
"""

from __future__ import annotations

from contextlib import suppress

from chaosblink.faults.effect import Fault, Victim
from chaosblink.injection import driver, journal
from chaosblink.injection.injection import victims_of
from chaosblink.platforms import PlatformError, Target
from chaosblink.platforms.selectors import name_of
from chaosblink.recording import traits


def record(target: Target, selector: str = "") -> None:
    """Mark the open faults that no longer hold. Call this just before their undo, with the same `selector`."""
    for entry in map(journal.load, journal.open_faults(target)):
        must_last = {"pause", "isolate"} & {*traits.of(entry.fault).builds_on}
        if not must_last or entry.status != "injected" or selector not in ("", entry.selector):
            continue
        with suppress(PlatformError):  # the undo reports a place that does not answer
            fault = driver.of(target, entry.fault, entry.arguments, entry.ttl)
            if escaped := [each.instance for each in entry.victims if _has_escaped(target, fault, each)]:
                journal.mark("fault", entry.label("lapsed") | {"victims": escaped})


def _has_escaped(target: Target, fault: Fault, victim: Victim) -> bool:
    """Return whether the victim runs on without the fault. A restart does not count, because it is a recovery."""
    still_in_place = fault.holds(victim) if hasattr(fault, "holds") else fault.residue([victim])
    if still_in_place:
        return False
    with suppress(PlatformError):  # it is down
        selectors = [name_of(each) for each in target.instances() if each.name == victim.instance]
        return any(now.life == victim.life for each in selectors for now in victims_of(fault, target, each))
    return False
