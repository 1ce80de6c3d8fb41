"""Many events during a series of kills: `chaosblink soak`, about two minutes locally."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from blinkchamber.checkers.events import events_delivered, events_in_order, events_once
from blinkchamber.conformance.soak import SoakResult, soak
from chaosblink.platforms import open_target


@pytest.fixture(scope="class")
def soaked(request: pytest.FixtureRequest, show_progress: Callable[[str], None]) -> SoakResult:
    """Send the events, once for the whole class."""
    option = request.config.getoption
    return soak(open_target(option("--platform")), option("--soak"), option("--seed") or 1, show_progress)


@pytest.mark.soak
class TestSoak:
    """Relays, consumers, Redis masters, the PostgreSQL primary and a PgPool die while events are written."""

    def test_all_of_them_are_in_the_store(self, soaked: SoakResult, request: pytest.FixtureRequest) -> None:
        """Every event that was written during the kills is in the database."""
        asked = request.config.getoption("--soak")
        held = {id for read in soaked.recorded.event_reads if read.source == "store" for id in read.ids}
        assert soaked.written == asked
        assert sum(identity.startswith("soak/soak/") for identity in held) == asked

    def test_every_event_is_delivered(self, soaked: SoakResult) -> None:
        """Every event is delivered despite the kills."""
        finding = events_delivered.check(soaked.recorded, 0)
        assert finding.verdict == "pass", finding.why

    def test_no_event_has_its_effect_twice(self, soaked: SoakResult) -> None:
        """No event takes effect twice."""
        finding = events_once.check(soaked.recorded, 0)
        assert finding.verdict == "pass", finding.why

    def test_events_keep_their_order(self, soaked: SoakResult) -> None:
        """Events keep their order."""
        finding = events_in_order.check(soaked.recorded, 0)
        assert finding.verdict == "pass", finding.why

    def test_duplicates_came_and_were_removed(self, soaked: SoakResult) -> None:
        """Events that were sent again after a failover are removed as duplicates."""
        removed = sum(read.removed for read in soaked.recorded.event_reads)
        assert removed > 0, "a PostgreSQL failover sets the cursor back, so there must be duplicates"
