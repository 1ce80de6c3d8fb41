"""What a run does only on BlinkChamber."""
