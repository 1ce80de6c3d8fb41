"""The names of `stop` from before it became a fault of the engine."""

from chaosblink.faults.stop import SHUTDOWN_S, Stop

__all__ = ["SHUTDOWN_S", "Stop"]
