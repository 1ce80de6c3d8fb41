"""What the platform is like wherever it runs: locally, or as a release in a cluster."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from blinkchamber.chart import capacity, description, stand_ins
from blinkchamber.components import ALL
from blinkchamber.components.identity import runs_program
from chaosblink.instances import Services
from chaosblink.platforms.interface import Target

if TYPE_CHECKING:
    from chaosblink.clients.extras import Extras


class ChartTarget(Target):
    """A platform that was made from the chart's values."""

    ours = True
    component_classes = ALL

    def extras(self) -> Extras:
        """Return what a round does only on BlinkChamber."""
        from blinkchamber.runs.extras import PlatformExtras  # the clients are slow to import

        return PlatformExtras(self)

    def services(self) -> Services:
        return description.services(self)

    def facts(self) -> dict[str, Any]:
        from chaosblink.judgement.checkers.rounds import ADDED  # only a run needs the checkers

        facts: dict[str, Any] = {"versions": self.versions(ALL), "words": stand_ins.WORDS}
        facts["stand_ins"] = stand_ins.of(self) | stand_ins.SCRIPTS
        if runs_program(self.settings):  # only then is the use of the cache recorded
            facts["records"] = list(ADDED)
        return facts

    def why_absent(self, component: str) -> str:
        return capacity.why_absent(component, self.kind, self.settings)
