"""The markers of conformance tests decide their order, and which parts of the platform they lock."""

from __future__ import annotations

from itertools import pairwise
from types import SimpleNamespace
from typing import Any

import pytest

from suites import plugin


def marked(*marks: pytest.MarkDecorator) -> Any:
    """Return a conformance test with these markers."""
    return SimpleNamespace(
        nodeid="test_it", fixturenames=["shared_platform"], get_closest_marker={each.name: each for each in marks}.get
    )


def test_a_test_without_markers_needs_every_part() -> None:
    assert (plugin._needed_parts(marked()), plugin._disturbed_parts(marked())) == (set(plugin.PARTS), ())


def test_a_test_that_disturbs_everything_excludes_even_an_unaffected_one() -> None:
    unaffected = marked(pytest.mark.unaffected_by(*plugin.NAMED_PARTS))
    assert plugin._needed_parts(unaffected) & set(plugin._disturbed_parts(marked(pytest.mark.disturbs)))


def test_a_misspelt_part_is_refused() -> None:
    with pytest.raises(pytest.exit.Exception, match="but not 'reddis'"):
        plugin._disturbed_parts(marked(pytest.mark.disturbs("reddis")))


def test_lanes_come_first_and_a_test_that_runs_alone_is_last() -> None:
    ordered = [
        marked(pytest.mark.disturbs("events")),
        marked(pytest.mark.lane("events")),
        marked(pytest.mark.unaffected_by("events")),
        marked(),
        marked(pytest.mark.disturbs),
    ]
    assert all(plugin._conformance_order(a) < plugin._conformance_order(b) for a, b in pairwise(ordered))
