"""Notices a freeze or a network fault that something else has ended, such as a reload of the firewall."""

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
            if free := [each.instance for each in entry.victims if _is_free(target, fault, each)]:
                journal.mark("fault", entry.label("lapsed") | {"victims": free})


def _is_free(target: Target, fault: Fault, victim: Victim) -> bool:
    """Return whether the victim's own life goes on without the fault. A restart is the platform's way to recover."""
    if fault.holds(victim) if hasattr(fault, "holds") else fault.residue([victim]):
        return False
    with suppress(PlatformError):  # it is down
        selectors = [name_of(each) for each in target.instances() if each.name == victim.instance]
        return any(now.life == victim.life for each in selectors for now in victims_of(fault, target, each))
    return False
