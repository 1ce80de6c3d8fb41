"""Fixtures of the procedures: a kubectl whose commands and their times appear in the verdict."""

from __future__ import annotations

from collections.abc import Callable, Iterator

import pytest

from blinkchamber.conformance import cluster
from blinkchamber.conformance.kubectl import Kubectl
from chaosblink.platforms import Target


@pytest.fixture
def kubectl(target: Target, record_property: Callable[[str, object], None]) -> Iterator[Kubectl]:
    """Yield kubectl for the selected cluster, and record the total time of the test's commands."""
    made = Kubectl(cluster.as_release(target).api.cluster)
    yield made
    record_property("measured", round(sum(seconds for _, seconds in made.history), 2))
    record_property("unit", "s")
    record_property("found", "; ".join(f"{command} ({seconds:.1f} s)" for command, seconds in made.history))
