"""The lists of faults that their traits have replaced."""

from chaosblink import _traits
from chaosblink.faults._nearby import SHUTDOWN_S  # noqa: F401 - that of a local stop

OF_AGENTS = tuple(_traits.of_agents())
RIGHTS = _traits.rights()
BY_AGENTS = tuple(name for name in OF_AGENTS if name not in RIGHTS)
