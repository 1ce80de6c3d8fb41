"""Follows a hand-over until another server leads."""

from __future__ import annotations

import time

from chaosblink import components
from chaosblink.faults.switchover import check_successor
from chaosblink.injection.driver import rollback
from chaosblink.injection.injection import inject
from chaosblink.platforms import PlatformError, Target
from chaosblink.platforms.holding import holding
from chaosblink.platforms.selectors import SelectorError, resolve
from chaosblink.waiting import until

LED_S = 30.0
"""Longer than any failure detector needs, in case the leader dies during the hand-over."""


def leader_of(component: str) -> str:
    """Return the selector of a component's leader, or with `@2` of its second set's; PlatformError for others."""
    name, _, number = component.partition("@")
    kind = components.KNOWN.get(name)
    if kind is None or not kind.leading:
        leading = ", ".join(name for name, each in components.KNOWN.items() if each.leading)
        raise PlatformError(f"{component!r} has no leader that could hand over; those that have one: {leading}")
    if kind.has_sets and not number:
        raise PlatformError(f"{name} has a leader in each set: say which set hands over, as in {name}@1")
    return f"{name}/{kind.leading}" + (f"@{number}" if number else "")


def switch_over(target: Target, selector: str) -> tuple[str, str, float]:
    """Have a leader hand over; return the old and the new leader and the seconds between them."""
    with holding(target):
        check_successor(target, selector)
        effect = inject(target, "switchover", selector)
        old = effect.victims[0]
        new = successor(target, selector, old.instance)
        took = (time.monotonic_ns() - effect.t0) / 1e9
        rollback(target)
    return old.instance, new, took


def successor(target: Target, selector: str, old: str, every: float = 0.05) -> str:
    """Return the leader that replaces `old`, asking at intervals of `every` seconds; Timeout if there is none."""
    found = ""

    def led() -> bool:
        nonlocal found
        try:
            found = resolve(target, selector)[0].name
        except SelectorError:
            return False
        return found != old

    until(led, LED_S, f"an instance other than {old} is {selector}", every=every)
    return found


def redundant_again(target: Target, selector: str) -> None:
    """Wait until the selected component is redundant again; Timeout after a minute."""
    component = components.of(target, selector.partition("/")[0])
    until(lambda: component.redundant().ok, 60.0, f"{component.name} is redundant", every=0.2)
