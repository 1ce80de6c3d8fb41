"""The base class of BlinkChamber's two `Target`s, the local one and the one in a cluster.

A `Target` is the engine's view of the platform under test. Both are deployed from the values of the same Helm chart,
which they hold as `settings`, so everything that follows from those values is answered here.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from blinkchamber import promised
from blinkchamber.chart import capacity, stand_ins
from blinkchamber.chart.description import client_services
from blinkchamber.components import COMPONENT_CLASSES, identity
from chaosblink.instances import Services
from chaosblink.platforms import Target

if TYPE_CHECKING:
    from chaosblink.clients.extras import Extras


class ChartTarget(Target):
    """A platform that was made from the chart's values."""

    ours = True  # BlinkChaos has deployed it, unlike the servers of a user's platform file
    component_classes = COMPONENT_CLASSES

    def extras(self) -> Extras:
        """Return the steps that BlinkChamber adds to each round, which is one injection of a fault under load."""
        from blinkchamber.rounds.extras import PlatformExtras  # the clients are slow to import

        return PlatformExtras(self)

    def services(self) -> Services:
        """Return the addresses and accounts with which the test clients reach each component."""
        return client_services(self)

    def facts(self) -> dict[str, Any]:
        """Return what a run stores about the platform for its report.

        These are the servers' versions, the products that we replace with imitations (stand-ins), the names by which
        the report calls things (`words`), and the optional files that each round records.
        """
        from chaosblink.recording.files import OPTIONAL_RECORDINGS  # only a run needs it

        facts: dict[str, Any] = {"versions": self.versions(COMPONENT_CLASSES), "words": promised.WORDS}
        facts["stand_ins"] = stand_ins.in_use(self) | promised.SCRIPTS
        if identity.runs_real_zitadel(self.settings):  # only then is the use of the cache recorded
            facts["records"] = list(OPTIONAL_RECORDINGS)
        return facts

    def option_for_fewer_servers(self) -> str:
        """Return the option that makes the platform lighter by leaving out its optional parts; empty without any."""
        parts = [
            f"{part}.enabled=false" for part in capacity.OPTIONAL_PARTS if self.settings.get(part, {}).get("enabled")
        ]
        return f"--set {','.join(parts)}" if parts else ""

    def why_absent(self, component: str) -> str:
        """Return a sentence on why a component is not deployed."""
        return capacity.why_absent(component, self.kind, self.settings)
