"""Finds experiments, completes them for a platform, and plans a run's rounds."""
