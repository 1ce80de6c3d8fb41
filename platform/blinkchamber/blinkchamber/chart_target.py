"""What the two `Target`s of BlinkChamber, local and in a cluster, have in common."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from blinkchamber.chart import capacity, stand_ins
from blinkchamber.chart.description import services
from blinkchamber.components import ALL, identity
from chaosblink.instances import Services
from chaosblink.platforms import Target

if TYPE_CHECKING:
    from chaosblink.clients.extras import Extras


class ChartTarget(Target):
    """A platform that was made from the chart's values."""

    ours = True
    component_classes = ALL

    def extras(self) -> Extras:
        """Return what a round does only on BlinkChamber."""
        from blinkchamber.rounds.extras import PlatformExtras  # the clients are slow to import

        return PlatformExtras(self)

    def services(self) -> Services:
        return services(self)

    def facts(self) -> dict[str, Any]:
        from chaosblink.recording.files import ADDED  # only a run needs the checkers

        facts: dict[str, Any] = {"versions": self.versions(ALL), "words": stand_ins.WORDS}
        facts["stand_ins"] = stand_ins.of(self) | stand_ins.SCRIPTS
        if identity.runs_program(self.settings):  # only then is the use of the cache recorded
            facts["records"] = list(ADDED)
        return facts

    def lighter(self) -> str:
        parts = [f"{part}.enabled=false" for part in capacity.PARTS if self.settings.get(part, {}).get("enabled")]
        return f"--set {','.join(parts)}" if parts else ""

    def why_absent(self, component: str) -> str:
        return capacity.why_absent(component, self.kind, self.settings)
