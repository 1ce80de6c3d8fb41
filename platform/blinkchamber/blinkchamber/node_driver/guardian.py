"""The guardian of one fault of the driver on a kind cluster's host: `... node_driver.guardian ENTRY`."""

from __future__ import annotations

import sys
from pathlib import Path

from blinkchamber.node_driver.nodes import open_nodes
from chaosblink.injection import guardian


def arm(place: Path) -> None:
    """Start it for a journaled fault and return once it watches."""
    guardian.arm(place, (sys.executable, "-P", "-m", __name__))


if __name__ == "__main__":
    sys.exit(guardian.main(sys.argv[1], opened=open_nodes))
