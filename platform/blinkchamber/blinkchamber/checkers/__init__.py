"""Checkers of BlinkChamber's events, monitoring, backups and cache."""
