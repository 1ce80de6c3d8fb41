"""A replica of the Longhorn stand-in's volume; only the controller knows whether it has every write."""

from __future__ import annotations

from blinkchamber.components.deployed import Deployed
from chaosblink.components.server import Bound, Line, Redundancy


class Replica(Deployed):
    """Queried for NBD's greeting."""

    name = "replica"
    title = "replica (Longhorn stand-in)"
    port = 10809
    question = Line(end=b"NBDMAGICIHAVEOPT")

    def redundant(self) -> Redundancy:
        """The controller's answer, because a returning replica is rebuilt first."""
        found: Redundancy = self.neighbour("volume").redundant()
        return found

    def bound(self) -> Bound:
        """The controller's bound, because it drops a hung replica."""
        found: Bound = self.neighbour("volume").bound()
        return found
