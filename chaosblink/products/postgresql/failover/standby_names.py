"""What a value of synchronous_standby_names demands."""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass


@dataclass(frozen=True)
class StandbyNames:
    """A commit waits for `needed` of the `names`."""

    needed: int
    names: frozenset[str]

    @classmethod
    def of(cls, setting: str) -> StandbyNames:
        counted = re.fullmatch(r"(?is)\s*(?:any|first)?\s*(\d+)\s*\((.*)\)\s*", setting)
        found = re.findall(r'"((?:[^"]|"")*)"|([^\s,]+)', counted[2] if counted else setting)
        names = frozenset((quoted.replace('""', '"') or plain).lower() for quoted, plain in found)
        return cls(int(counted[1]) if counted else min(len(names), 1), names)

    def count(self, names: Iterable[str]) -> int:
        """Return how many standbys with these application names may confirm a commit."""
        return sum("*" in self.names or name.lower() in self.names for name in names)
