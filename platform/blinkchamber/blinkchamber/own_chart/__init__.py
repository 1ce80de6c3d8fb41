"""Deploys the user's own chart to kind, and tests it."""
