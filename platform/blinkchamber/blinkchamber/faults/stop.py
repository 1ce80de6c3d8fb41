"""The names of `stop` from before it became a fault of the engine."""

from chaosblink.faults._nearby import SHUTDOWN_S
from chaosblink.faults.stop import Stop

__all__ = ["SHUTDOWN_S", "Stop"]
