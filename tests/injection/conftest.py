"""An agent with its pods, and a target of real process trees."""

from tests.support.injection.agent_fixtures import agent, pods
from tests.support.injection.process_fixtures import target

__all__ = ["agent", "pods", "target"]
