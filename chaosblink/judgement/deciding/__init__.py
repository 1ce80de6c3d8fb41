"""Decides a run's exit code from its verdicts, its options and the team's known failures."""
