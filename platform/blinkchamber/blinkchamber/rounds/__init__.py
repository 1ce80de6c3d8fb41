"""What a round does only on BlinkChamber: further clients and watchers, and the reading of its monitoring."""
