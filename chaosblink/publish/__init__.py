"""Writes, combines and signs the results of runs."""
