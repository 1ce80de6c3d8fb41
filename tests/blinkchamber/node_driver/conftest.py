"""The node driver over mTLS, with processes for nodes."""

from tests.support.injection.agent_fixtures import agent, driver, pods

__all__ = ["agent", "driver", "pods"]
