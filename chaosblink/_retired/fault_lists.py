"""The lists of faults that their traits have replaced."""

from chaosblink import _traits

OF_AGENTS = tuple(_traits.of_agents())
RIGHTS = _traits.rights()
BY_AGENTS = tuple(name for name in OF_AGENTS if name not in RIGHTS)
