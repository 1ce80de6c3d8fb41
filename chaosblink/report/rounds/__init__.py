"""Reads from each round what explains its figures: its failover, its losses, and its evidence."""
