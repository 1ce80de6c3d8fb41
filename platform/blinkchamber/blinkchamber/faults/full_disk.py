"""A full disk under one running server of a local platform."""

from __future__ import annotations

from chaosblink.faults import storage
from chaosblink.faults.disks import WRITES, NoSpace
from chaosblink.faults.local_verbs import LocalVerbs
from chaosblink.platforms import Instance


class _InDataFolders(LocalVerbs):
    def _plan_full_disk(self, instance: Instance) -> list[str]:
        if storage.of_product(instance.component):
            return super()._plan_full_disk(instance)
        data = self._target.state.resolve() / "instances" / instance.name / "data"
        return [WRITES, "On a real full disk, overwrites still succeed, and new files fail too.", str(data)]


class FullDisk(NoSpace):
    """All local servers share one file system, so a server's data folder stands for its disk."""

    place = _InDataFolders
