"""The outcome of a real kill, and a wait for it."""

from typing import NamedTuple

from chaosblink.waiting import Timeout, until


class Outcome(NamedTuple):
    """What a real kill did. The test's own clients find that out, without BlinkChaos."""

    successor: str = ""
    """The server that confirmed a write afterwards, by its name in the output; empty if none did."""
    harm: str = ""
    """What else went wrong, such as a server that did not follow or rejoin."""
    lost_writes: bool = False


def within(seconds, condition):
    """Return the condition's first true value; None if the time runs out."""
    try:
        return until(condition, seconds, "it happens", every=1)
    except Timeout:
        return None
