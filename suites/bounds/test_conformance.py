"""Computes the outage bounds of the live configuration; none may exceed its promise."""

from __future__ import annotations

from collections.abc import Callable
from functools import cache

import pytest

from blinkchamber.components import COMPONENT_CLASSES
from chaosblink import components
from chaosblink.judgement import promises
from chaosblink.platforms import PlatformError, Target

WITH_FORMULA = ("vault", "postgresql", "redis", "identity", "eventrelay")
BOUND_BY_IT = ("replica", "volume", "fileservice", "videoapp")
"""Their promises are equal to the formula's result."""
load_promises = cache(promises.load)


def promised_ms(component: str, kind: str) -> float:
    """Return the limit for the configured outage: its own promise, otherwise the shortest promised outage."""
    known = [promise.on(kind) for promise in load_promises()]
    its_promises = [promise for promise in known if promise.component == component and promise.unit == "ms"]
    about = [promise for promise in its_promises if promise.checker == "configured"]
    bounds = [p.bound for p in about or its_promises if p.checker in ("configured", "outage") and p.bound is not None]
    assert bounds, f"no promise bounds the outage of {component}"
    return min(bounds)


@pytest.mark.xdist_group("promises")  # one worker reads them
@pytest.mark.parametrize("component", WITH_FORMULA)
def test_the_live_configuration_keeps_the_promise_of(
    target: Target, component: str, record_property: Callable[[str, object], None]
) -> None:
    """The current settings keep an outage within the promised limit."""
    live, promised = components.for_target(target, component).bound(), promised_ms(component, target.kind)
    for name, value in {"component": component, "measured": round(live.ms, 1), "bound": promised, "unit": "ms"}.items():
        record_property(name, value)
    assert live.ms > 0
    assert live.ms <= promised, f"{live.formula} = {live.ms:g} ms with {live.inputs}, but {promised:g} ms are promised"


def test_every_component_has_a_formula_or_says_whose_it_belongs_to(target: Target) -> None:
    """The longest outage can be computed for every component that has a formula for it."""
    for name in COMPONENT_CLASSES:
        if not target.instances(name):
            continue
        if name in (*WITH_FORMULA, *BOUND_BY_IT):
            assert components.for_target(target, name).bound().ms > 0
        else:
            with pytest.raises(PlatformError, match="has no formula"):
                components.for_target(target, name).bound()
