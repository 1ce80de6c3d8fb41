"""Computes the figures of a fault's row in the report, which `report.cells` then words.

Begin with `fault`, which joins an experiment's verdicts with the figures of its rounds. It takes the writes and
logins from `service` and `downtime`. `measured` and `stages` compute the figures of a single round.
"""
