"""The base class of BlinkChamber's two `Target`s, the local one and the one in a cluster.

A `Target` is the engine's view of the platform under test. Both are deployed from the values of the same Helm chart,
which they hold as `settings`, so everything that follows from those values is answered here.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from blinkchamber import promised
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
        """Return what a run stores about the platform: its versions, its stand-ins and the words for its report."""
        from chaosblink.recording.files import ADDED  # only a run needs it

        facts: dict[str, Any] = {"versions": self.versions(ALL), "words": promised.WORDS}
        facts["stand_ins"] = stand_ins.in_use(self) | promised.SCRIPTS
        if identity.runs_program(self.settings):  # only then is the use of the cache recorded
            facts["records"] = list(ADDED)
        return facts

    def lighter(self) -> str:
        """Return the option that leaves out all optional parts; empty if none is deployed."""
        parts = [f"{part}.enabled=false" for part in capacity.PARTS if self.settings.get(part, {}).get("enabled")]
        return f"--set {','.join(parts)}" if parts else ""

    def why_absent(self, component: str) -> str:
        return capacity.why_absent(component, self.kind, self.settings)
