"""Chaos runs on BlinkChamber, with the platform around them and the suites that join their report."""
