"""A full disk under one running server of a local platform."""

from __future__ import annotations

from chaosblink.faults.disks import WRITES, DiskFault
from chaosblink.platforms import Instance


class FullDisk(DiskFault):
    """Every write to the server's data files fails with ENOSPC, even an overwrite, as on a copy-on-write disk."""

    name = "full-disk"

    def _injection(self, instance: Instance) -> list[str]:
        data = self._target.state.resolve() / "instances" / instance.name / "data"
        return [WRITES, "error=ENOSPC", str(data)]
