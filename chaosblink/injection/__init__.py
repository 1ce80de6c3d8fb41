"""Injects faults and undoes them: the journal of faults, its guardian process, and the agents on other machines."""
