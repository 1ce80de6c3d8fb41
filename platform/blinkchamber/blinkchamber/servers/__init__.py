"""Servers of the platform that are part of this project: their start scripts run them with `python -m`."""
