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
    turnover: int = 0
    """The keys, or else the bytes, that ordinary use may remove: caches, queues, and everything with a time to live."""

    def __str__(self) -> str:
        space = f"{self.bytes / 1e9:,.2f} GB" if self.bytes >= 1e9 else f"{self.bytes / 1e6:.1f} MB"
        return space if self.keys is None else f"{self.keys:,} {'key' if self.keys == 1 else 'keys'} in {space}"

    def is_mostly_gone(self, later: Size) -> bool:
        """Return whether less than half is left. Statistics cannot tell a smaller loss from ordinary deletions."""
        if self.keys is None or later.keys is None:
            return 2 * later.bytes < self.bytes
        lasting = self.keys - self.expiring
        return lasting >= _FEWEST_KEYS and 2 * later.keys < lasting

    def has_vanished(self, later: Size) -> bool:
        """Return whether most is gone even of what ordinary use keeps.

        Only the earlier turnover counts, because a new leader has other statistics.
        """
        if self.keys is None:
            return Size(self.bytes - self.turnover).is_mostly_gone(later)
        return Size(self.bytes, self.keys, max(self.expiring, self.turnover)).is_mostly_gone(later)
