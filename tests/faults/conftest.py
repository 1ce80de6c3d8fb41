"""A target of real process trees."""

from tests.support.injection.process_fixtures import target

__all__ = ["target"]
