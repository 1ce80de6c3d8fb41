"""What the fixture `chaos` gives to a test (docs/guides/pytest.md)."""

from chaosblink.testing.chaos import Chaos, Fault
from chaosblink.testing.result import Leaders, Result

__all__ = ["Chaos", "Fault", "Leaders", "Result"]
