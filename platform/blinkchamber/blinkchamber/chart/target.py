"""What the platform is like wherever it runs: locally, or as a release in a cluster."""

from __future__ import annotations

from typing import Any

from blinkchamber.chart import capacity, description, stand_ins
from blinkchamber.components import ALL
from chaosblink.instances import Services
from chaosblink.platforms.interface import Target
from chaosblink.products.identity.server import runs_program


class ChartTarget(Target):
    """A platform that was made from the chart's values."""

    ours = True
    component_classes = ALL

    def services(self) -> Services:
        return description.services(self)

    def facts(self) -> dict[str, Any]:
        from chaosblink.judgement.checkers.rounds import ADDED  # only a run needs the checkers

        facts: dict[str, Any] = {"versions": self.versions(ALL), "stand_ins": stand_ins.of(self)}
        if runs_program(self.settings):  # only then is the use of the cache recorded
            facts["records"] = list(ADDED)
        return facts

    def why_absent(self, component: str) -> str:
        return capacity.why_absent(component, self.kind, self.settings)
