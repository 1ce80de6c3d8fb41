"""The lists of faults that their traits have replaced."""

from chaosblink import _traits
from chaosblink.faults._nearby import SHUTDOWN_S  # noqa: F401 - that of a local stop
from chaosblink.runs.storm_plan import _cards

OF_AGENTS = tuple(_traits.of_agents())
RIGHTS = _traits.rights()
BY_AGENTS = tuple(name for name in OF_AGENTS if name not in RIGHTS)
KINDS = tuple((name, dict(card.arguments)) for name, card in _cards())
FAULTS = {name: _traits.at_a_stage(name) for name, _ in KINDS if _traits.of(name).staged is not None}
ARGUMENTS = {name: dict(traits.lasting) for name, traits in _traits.of_engine().items() if traits.lasting}
