"""The parts of `summary.Summary`, the one view of a run that every output renders."""
