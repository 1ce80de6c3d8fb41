"""Conformance: tests what a healthy platform must provide, on the live platform, and records verdicts."""
