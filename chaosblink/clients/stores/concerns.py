"""What a run demands of a store, and what speaks against it. `check` collects this before the first write."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Demand:
    """How long the run may last, and the longest outage that the user accepts; in seconds."""

    run_s: float
    back_within_s: float


@dataclass(frozen=True, slots=True)
class Concern:
    """A sentence with what the server has told and the next step. The run prints it as a warning, and goes on."""

    text: str


class Obstacle(Concern):
    """A concern that ends the run before it writes to the store."""
