"""Fails or delays the disk writes of a server on a host."""

from __future__ import annotations

from contextlib import nullcontext

from chaosblink.faults import disks
from chaosblink.faults.effect import FaultError, Victim, whole_number
from chaosblink.injection import after_start
from chaosblink.injection._hosted.fault import (
    HostedFault,
    server_behind,
)
from chaosblink.platforms.hosts.shell import Shell, script
from chaosblink.platforms.hosts.target import HostsTarget


class _DiskFault(HostedFault):
    """strace changes the server's system calls. The undo starts a server that has ended because of that."""

    builds_on, script, _suffix = "kill", script("disk"), "disk"
    _files = ":"
    """The command that prints the files whose calls are hit; without any, all are."""

    def _prepare(self, victim: Victim, shell: Shell) -> None:  # noqa: ARG002
        shell.run(f'aim && note_dependants && {self._files} >"$(folder)/files"')

    def _undo(self, victim: Victim) -> None:
        life = server_behind(victim).lifetime()
        with nullcontext() if life and life.pid == victim.pid else after_start.helped(self._target, victim):
            super()._undo(victim)
            self._target.relocate(victim.instance)


class FullDisk(_DiskFault):
    name, _files = "full-disk", "data_files"

    def variables(self) -> dict[str, object]:
        return {"calls": disks.WRITES, "injection": "error=ENOSPC"}

    def _prepare(self, victim: Victim, shell: Shell) -> None:
        super()._prepare(victim, shell)
        if not shell.succeeds('[ -s "$(folder)/files" ]'):  # its sockets would fail too
            raise FaultError(f"{victim.instance} {disks.NO_FILES}")


class SlowDisk(_DiskFault):
    name = "slow-disk"

    def __init__(self, target: HostsTarget, ms: int = 100) -> None:
        super().__init__(target)
        self._ms = whole_number("slow-disk: ms", ms, 1, 5000)

    def variables(self) -> dict[str, object]:
        return {"calls": disks.FLUSHES, "injection": f"delay_enter={1000 * self._ms}"}
