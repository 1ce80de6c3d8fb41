"""The commands that BlinkChamber adds."""
