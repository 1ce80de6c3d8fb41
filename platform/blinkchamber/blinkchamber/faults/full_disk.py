"""A full disk under one running server of a local platform."""

from __future__ import annotations

from chaosblink.faults import _storage
from chaosblink.faults.disks import WRITES, NoSpace
from chaosblink.platforms import Instance


class FullDisk(NoSpace):
    """All local servers share one file system, so a server's data folder stands for its disk."""

    def _injection(self, instance: Instance) -> list[str]:
        if _storage.of_product(instance.component):
            return super()._injection(instance)
        self._remarks["differs"] = "On a real full disk, overwrites still succeed, and new files fail too."
        data = self._target.state.resolve() / "instances" / instance.name / "data"
        return [WRITES, _storage.NO_SPACE, str(data)]
