"""Brings a whole BlinkChamber up and down, on this machine or in a cluster, and shows its status."""
