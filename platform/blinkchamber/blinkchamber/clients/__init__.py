"""Clients of BlinkChamber's events, mail, backups and video application."""
