"""A fake API with controllers of its own."""

from tests.support.kubernetes.fault_fixtures import cluster, identity, target

__all__ = ["cluster", "identity", "target"]
