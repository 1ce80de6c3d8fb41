"""Copies ZITADEL's events from `eventstore.events2` to Redis lists, and delivers each once to consumers."""

__version__ = "0.9.0"
