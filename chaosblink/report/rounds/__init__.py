"""Reads from each round what explains its figures: the course of its recovery, its losses, and its evidence."""
