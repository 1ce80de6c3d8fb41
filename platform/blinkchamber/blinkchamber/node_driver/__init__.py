"""The driver on a kind cluster's host injects faults into whole nodes (containers there) and upgrades the release."""
