"""The size of a store, and when a change in it means that data has vanished."""

from __future__ import annotations

from dataclasses import dataclass

_FEWEST_KEYS = 100
"""Below this many keys, ordinary use may halve a store."""


@dataclass(frozen=True, slots=True)
class Size:
    """How much a leader stores, by its own statistics."""

    bytes: int
    keys: int | None = None
    expiring: int = 0
    """The keys that may expire during a round."""

    def __str__(self) -> str:
        space = f"{self.bytes / 1e9:,.2f} GB" if self.bytes >= 1e9 else f"{self.bytes / 1e6:.1f} MB"
        return space if self.keys is None else f"{self.keys:,} {'key' if self.keys == 1 else 'keys'} in {space}"

    def is_mostly_gone(self, later: Size) -> bool:
        """Return whether less than half is left. Statistics cannot tell a smaller loss from ordinary deletions."""
        if self.keys is None or later.keys is None:
            return 2 * later.bytes < self.bytes
        lasting = self.keys - self.expiring
        return lasting >= _FEWEST_KEYS and 2 * later.keys < lasting
