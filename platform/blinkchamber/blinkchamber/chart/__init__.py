"""BlinkChamber's chart: its values, what they need of a machine, and the programs that they name."""
