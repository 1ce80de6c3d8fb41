"""Faults that need BlinkChamber's start scripts, chart or namespaces."""
