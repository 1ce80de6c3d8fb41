"""Draws a run's graphs as inline SVG."""
