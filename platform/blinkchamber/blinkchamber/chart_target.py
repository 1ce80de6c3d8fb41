"""What the local and the cluster target share: everything that follows from the chart's values."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from blinkchamber import promised
from blinkchamber.chart import capacity, stand_ins, upstream_products
from blinkchamber.chart.description import client_services
from blinkchamber.components import COMPONENT_CLASSES, identity, vault
from chaosblink.instances import Services
from chaosblink.platforms import Target

if TYPE_CHECKING:
    from chaosblink.clients.extras import Extras


class ChartTarget(Target):
    ours = True  # BlinkChaos has deployed it, unlike the servers of a user's platform file
    component_classes = COMPONENT_CLASSES

    def extras(self) -> Extras:
        from blinkchamber.rounds.extras import PlatformExtras  # the clients are slow to import

        return PlatformExtras(self)

    def services(self) -> Services:
        return client_services(self)

    def facts(self) -> dict[str, Any]:
        from chaosblink.recording.files import FORM_LOGINS, OPTIONAL_RECORDINGS  # only a run needs them

        facts: dict[str, Any] = {"versions": self.versions(COMPONENT_CLASSES), "words": promised.WORDS}
        facts["stand_ins"] = stand_ins.in_use(self) | promised.SCRIPTS
        if vault.is_upstream(self.settings) and (names := upstream_products.left_out(self.settings)):
            facts[promised.LEFT_OUT] = ", ".join(names)
        if identity.runs_real_zitadel(self.settings):  # only then is the use of the cache recorded
            unrecorded = "" if identity.needs_forms_watch(self.settings) else FORM_LOGINS
            facts["records"] = [name for name in OPTIONAL_RECORDINGS if name != unrecorded]
        return facts

    def option_for_fewer_servers(self) -> str:
        parts = [
            f"{part}.enabled=false" for part in capacity.OPTIONAL_PARTS if self.settings.get(part, {}).get("enabled")
        ]
        return f"--set {','.join(parts)}" if parts else ""

    def why_absent(self, component: str) -> str:
        return capacity.why_absent(component, self.kind, self.settings)
