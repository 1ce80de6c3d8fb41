"""The timeouts and intervals for which a product waits during a failover, read from its live settings.

A round (one execution of an experiment) records them. The report compares them with the measured stages of the
failover, and names the setting that explains an outage.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from typing import Literal

from chaosblink.recording.traits import Traits

LEADER, WRITES, PROXY = "leader", "writes", "proxy"
"""The stages in which servers wait: until another one leads, it acknowledges a write, and new connections reach it."""
WORK_MS = 2000.0
"""What a stage may take beyond its wait, for votes, a promotion or logins; after a long wait, a quarter of it."""


@dataclass(frozen=True, slots=True)
class Wait:
    """The range of time for which a product waits in one stage of a failover.

    `says` is a sentence with the live values and without a full stop, and `settings` are their names. A wait that
    no setting shortens has none.
    """

    stage: str
    least_ms: float
    most_ms: float
    says: str
    settings: tuple[str, ...] = ()
    work_ms: float = WORK_MS
    from_fault: bool = False
    """Whether it begins with the fault instead of with its stage."""
    only_if_sudden: bool = False
    """Whether a leader that shuts down in order spares its peers this wait."""
    proxy: str = ""
    """For the stage `PROXY`, the name of what has to follow the new leader."""
    faults: str = ""
    """A pattern of the faults after which it occurs; empty for any. `after` says the same by their traits."""
    limit: str = ""
    """A sentence on the lowest value that the product accepts, without a full stop."""
    values: dict[str, str] = field(default_factory=dict, hash=False)
    """The live settings behind it, by which two runs are compared."""
    component: str = ""
    """Whose wait it is, in a round that may hit any server."""
    after: Literal["", "silence", "death"] = ""
    """Whether it occurs only if the leader stops answering, or only if it dies while its machine answers."""

    def follows(self, fault: str, traits: Traits) -> bool:
        """Return whether it can occur after this fault."""
        seen = "silence" if traits.hangs or traits.silent else "death" if traits.sudden else ""
        return self.after in ("", seen) and re.search(self.faults, fault) is not None

    def accounts_for(self, start_ms: float, end_ms: float) -> bool:
        """Return whether this wait explains a stage that lasted from `start_ms` to `end_ms` after the fault.

        It does if the stage ended within the wait's range, and the wait covers at least half of the stage.
        """
        began = 0 if self.from_fault or self.stage == LEADER else start_ms
        in_range = self.least_ms <= end_ms - began <= self.most_ms + max(self.work_ms, self.most_ms / 4)
        return in_range and began + self.most_ms - start_ms >= (end_ms - start_ms) / 2
