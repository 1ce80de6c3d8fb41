"""Programs that produce figures for docs/results.md which no run reports."""
