"""Fails or delays the disk writes of a server on a host."""

from __future__ import annotations

import time
from contextlib import nullcontext

from chaosblink.faults import _storage, disks
from chaosblink.faults._storage import Undone
from chaosblink.faults.effect import Effect, FaultError, Victim, whole_number
from chaosblink.injection import after_start
from chaosblink.injection._hosted.fault import UNDOING_S, Hit, HostedFault, for_each, server_behind
from chaosblink.platforms.hosts.server import HostedServer
from chaosblink.platforms.hosts.shell import Failed, Shell, assigned, script
from chaosblink.platforms.hosts.target import HostsTarget


class _DiskFault(HostedFault):
    """strace changes the server's system calls. The undo starts a server that has ended or is stuck because of that."""

    builds_on, _suffix = "kill", "disk"

    def restore(self, effect: Effect) -> Undone:
        """End the fault, and wait until the servers work."""
        for_each(effect.victims, lambda victim: self._run(victim, "end_disk"))
        ended = time.monotonic_ns()
        return Undone(ended, [note for notes in for_each(effect.victims, self._restored) for note in notes])

    def revert(self, effect: Effect) -> None:
        self.restore(effect)

    def _prepare(self, victim: Victim, shell: Shell) -> None:  # noqa: ARG002
        shell.run('aim && note_dependants && : >"$(folder)/plan"')

    def _restored(self, victim: Victim) -> list[str]:
        try:
            self._run(victim, "undo", 2 * UNDOING_S)
        except Failed as error:
            after_start._tell(f"{victim.instance} did not come back: {error}")
            raise
        life = server_behind(victim).lifetime()
        with nullcontext() if life and life.pid == victim.pid else after_start.helped(self._target, victim):
            self._target.relocate(victim.instance)
        return _storage.notes(victim.instance, self._run(victim, "collect_states").split())

    def _definitions(self, victim: Victim) -> str:
        return super()._definitions(victim) + _storage.functions(victim.place["component"])


class FullDisk(_DiskFault):
    """The writes that need space fail."""

    name = "full-disk"
    script = assigned(trial=f"{_storage.NO_SPACE}:syscall=getpid", oldest_strace="4.26") + script("disk")

    def variables(self) -> dict[str, object]:
        return {"calls": "", "injection": _storage.NO_SPACE}

    def _prepare(self, victim: Victim, shell: Shell) -> None:
        super()._prepare(victim, shell)
        shell.run('all_pids >"$(folder)/pids"; plan_full_disk >"$(folder)/plan" || :')
        shell.run("note_sandbox")
        if not shell.run("planned_files"):  # its sockets would fail too
            raise FaultError(f"{victim.instance} {disks.NO_FILES}")

    def _hit(self, victim: Victim, shell: Shell) -> Hit:
        hit = super()._hit(victim, shell)
        return hit._replace(proof=hit.proof | {"differs": shell.run('sed -n 2p "$(folder)/plan"')})


class SlowDisk(_DiskFault):
    """Every flush takes `ms` longer."""

    name = "slow-disk"
    script = assigned(trial="delay_enter=1", oldest_strace="5.11") + script("disk")

    def __init__(self, target: HostsTarget, ms: int = 100) -> None:
        super().__init__(target)
        self._ms = whole_number("slow-disk: ms", ms, 1, 5000)

    def variables(self) -> dict[str, object]:
        return {"calls": disks.FLUSHES, "injection": f"delay_enter={1000 * self._ms}"}

    @classmethod
    def refusal(cls, server: HostedServer) -> str:
        is_idle = f'{script("storage")}\nis_up && [ -z "$(open_files 200)" ]'
        if not (why := super().refusal(server)) and server.shell.succeeds(is_idle):
            return f"{cls.name} of {server.name} needs a server that keeps a file open for writing"
        return why
