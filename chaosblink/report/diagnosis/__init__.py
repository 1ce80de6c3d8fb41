"""Explains the promises that were not kept: what happened, why, and what to do."""
