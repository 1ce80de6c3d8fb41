"""Faults of the disk under one running server.

strace injects them into the server's system calls, so the machine's own file system is neither slowed nor filled.
"""

from __future__ import annotations

import stat
import time
from contextlib import suppress
from itertools import islice
from pathlib import Path

from chaosblink.faults.effect import Effect, FaultError, Needs, Victim, instances_of, pairs, whole_number
from chaosblink.faults.sidecar import Sidecar
from chaosblink.faults.sidecars.disk_tracer import tracer_of
from chaosblink.platforms import Instance
from chaosblink.platforms.interface import Breakable

WRITES, FLUSHES = "write,writev,pwrite64,pwritev,pwritev2,fallocate", "fsync,fdatasync"
NO_FILES = "keeps no file open for writing, so a full disk would not affect it"
_NEIGHBOURS = 200
"""The most files of a folder that fail besides the open ones. Each one makes strace slower."""


class DiskFault:
    """Proven by a call of the server itself that was hit. t0 is the earliest moment at which one can be."""

    needs = Needs.NAMESPACES

    name: str

    def __init__(self, target: Breakable) -> None:
        self._target, self._sidecar = target, Sidecar(target, "disk_tracer.py")

    def inject(self, victims: list[Victim]) -> Effect:
        """Attach to the victims and return once a call of each was hit."""
        asked, proofs = time.monotonic_ns(), []
        for victim, instance in pairs(self._target, victims):
            call = self._sidecar.start(instance, self._sidecar.namespace(instance), *self._injection(instance))
            proofs.append(victim.life | {"call": call, "hit_before": time.monotonic_ns()})
        return Effect(self.name, victims, asked, {"asked": asked, "victims": proofs})

    def revert(self, effect: Effect) -> None:
        for instance in instances_of(self._target, effect.victims):
            self._sidecar.stop(instance)

    def residue(self, victims: list[Victim]) -> list[str]:
        return [
            f"{instance.name} is still traced"
            for instance in instances_of(self._target, victims)
            if self._sidecar.running(instance) or any(map(tracer_of, self._target.processes(instance)))
        ]

    def _injection(self, instance: Instance) -> list[str]:
        """Return the arguments of disk_tracer.py that follow the namespace."""
        raise NotImplementedError


class SlowDisk(DiskFault):
    """Every flush takes `ms` longer."""

    name = "slow-disk"

    def __init__(self, target: Breakable, ms: int = 100) -> None:
        super().__init__(target)
        self._ms = whole_number("slow-disk: ms", ms, 1, 5000)

    def _injection(self, _instance: Instance) -> list[str]:
        return [FLUSHES, f"delay_enter={self._ms}ms"]


class NoSpace(DiskFault):
    """Writes fail with ENOSPC in the files that the server has open, and in those beside them."""

    name = "full-disk"

    def _injection(self, instance: Instance) -> list[str]:
        opened = {file: pid for pid in self._target.processes(instance) for file in _open_for_writing(pid)}
        if not opened:
            raise FaultError(f"{instance.name} {NO_FILES}")
        files = set(opened)
        for folder, pid in {file.parent: pid for file, pid in opened.items()}.items():
            with suppress(OSError):
                beside = (each for each in Path(f"/proc/{pid}/root{folder}").iterdir() if each.is_file())
                files.update(folder / each.name for each in islice(beside, _NEIGHBOURS))
        return [WRITES, "error=ENOSPC", "", *map(str, sorted(files))]


def _open_for_writing(pid: int) -> list[Path]:
    """Return a process's files under the paths that it sees, without its standard streams and shared memory."""
    found = []
    with suppress(OSError):  # it may end, or close a file, at any moment
        for link in Path(f"/proc/{pid}/fd").iterdir():
            with suppress(OSError):
                if (
                    int(link.name) > 2
                    and link.lstat().st_mode & stat.S_IWUSR
                    and link.is_file()
                    and link.stat().st_nlink
                ):
                    found.append(link.readlink())
    return [file for file in found if file.is_absolute() and file.parts[1] not in ("dev", "proc", "sys")]
