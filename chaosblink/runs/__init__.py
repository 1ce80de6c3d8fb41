"""Executes runs: takes each planned round through its fault, and records it."""
