"""Reads a Helm chart or rendered manifests without a cluster (docs/guides/charts.md). `reading` is the way in."""
