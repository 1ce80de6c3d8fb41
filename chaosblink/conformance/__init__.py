"""Applies the conformance rules to running servers (`live`) and to Helm charts (`charts`)."""
