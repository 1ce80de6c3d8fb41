"""BlinkChamber's entry in `chaosblink.promises`: its release gates, and what the experiments' methods must know."""

from chaosblink.locations import PLATFORM

PROMISES = PLATFORM / "promises.yaml"
DESCRIPTION = PLATFORM / "description.yaml"
