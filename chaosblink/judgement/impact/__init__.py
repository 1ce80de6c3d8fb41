"""Computes the figures of a fault's row in the report, which `report.cells` then words.

Begin with `fault`, which joins an experiment's verdicts with the figures of its rounds. It takes its parts from
`writes`, `logins`, `stored_data` and `applications`. `measured` computes the figures of a single round.
"""
