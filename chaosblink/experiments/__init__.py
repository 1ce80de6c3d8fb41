"""Finds experiments, completes them for a platform, and plans a run's rounds. Nothing here injects a fault.

`resolver` is the entrance: it turns the options of a run into experiments, their promises and any refusals. `plan` then
draws the rounds from a seed.
"""
