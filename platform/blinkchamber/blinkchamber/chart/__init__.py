"""What both targets take from BlinkChamber's Helm chart: its values, names, secrets and programs, and its size."""
