"""The guardian undoes expired faults, and all faults of a run that has gone silent.

It is a separate process next to a local run, part of the agent on a node, and the second container in a run's pod.
After a run with a platform file, it also removes that run's secrets from the state folder.

The faults are read from the journal, which has one file for each. A fault expires when its time to live has ended.
"""

from __future__ import annotations

import math
import os
import select
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from types import SimpleNamespace

import filelock

from chaosblink.faults.effect import FaultError
from chaosblink.injection import journal
from chaosblink.injection.driver import end_hold, undo, undo_all
from chaosblink.platforms import PlatformError, open_target
from chaosblink.platforms.interface import Platform
from chaosblink.system import terminal
from chaosblink.waiting import Timeout, until

PROGRAM: tuple[str, ...] = (sys.executable, "-P", "-m", "chaosblink.injection.guardian")
ARMED = b"armed\n"
"""What a new guardian prints once it watches."""
ARMED_S = 30.0
"""Seconds that a new guardian gets to print ARMED."""
AGAIN_S = 5.0
"""Seconds between two attempts at a fault that could not be undone."""
TRIES_S = 120.0
"""How long a guardian keeps trying after the fault has expired."""
POD_S = 80.0
"""Less than a pod's grace period, after which its second container is killed too."""
AFTER_RUN = "--after-run"
"""The argument that makes the guardian remove a run's secrets."""
_UNLESS_TOLD = 'read -r _ || exec "$@"'
"""Runs its arguments if its input closes without a line. A sleeping shell costs far less than a sleeping Python."""


class Guardian:
    """Watches the faults in the journal below `state`."""

    CONTACT_S = 15.0
    """A run contacts its agents every 3 s. They undo its faults after this many seconds of silence."""

    def __init__(self, state: Path, opened: Callable[[], Platform], heard: float = -CONTACT_S) -> None:
        """`opened` is called only when something must be undone, because a cluster's client costs CPU and memory.

        `heard` is the last sign of life from the run (`time.monotonic()`); infinite if only the journal decides.
        """
        self.state, self._opened, self._heard = state, opened, heard
        self._tried: dict[Path, float] = {}

    def heard(self) -> None:
        """Record a sign of life from the run."""
        self._heard = time.monotonic()

    def undo_due(self) -> list[str]:
        """Undo every fault that is due, and return a line for each. A failed undo is retried at a later call."""
        lines = []
        silent = time.monotonic() - self._heard > self.CONTACT_S
        due = [entry_file for entry_file in journal.open_faults(self) if silent or journal.load(entry_file).due]
        due = [entry_file for entry_file in due if time.monotonic() - self._tried.get(entry_file, -math.inf) >= AGAIN_S]
        for entry_file in due[1:]:  # no server stays held down while the guardian waits for another one's restart
            with suppress(PlatformError):
                end_hold(self._opened(), entry_file)
        for entry_file in due:
            try:
                lines.append(undo(self._opened(), entry_file))
            except PlatformError as error:
                lines.append(f"not undone: {error}")
            self._tried[entry_file] = time.monotonic()
        return lines

    def forget(self) -> None:
        """Remove closed entries, so that the journal does not grow for ever."""
        for entry_file in journal.folder(self).glob("*.json"):
            if not journal.load(entry_file).open:
                for file in entry_file.parent.glob(f"{entry_file.stem}.*"):
                    file.unlink()


def arm(entry_file: Path, program: tuple[str, ...] = ()) -> None:
    """Start a guardian for a journaled fault and return once it watches; FaultError when it does not.

    It is detached and has its own session, so that signals for the run do not reach it. `program` replaces `PROGRAM`.
    """
    with entry_file.with_suffix(".log").open("ab") as log:
        process = subprocess.Popen(
            [*(program or PROGRAM), str(entry_file)],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=log,
            start_new_session=True,
        )
    assert process.stdout is not None
    with process.stdout as answer:
        ready, _, _ = select.select([answer], [], [], ARMED_S)
        armed = bool(ready) and answer.readline() == ARMED
    if not armed:
        process.kill()
    process.wait()
    if not armed:
        raise FaultError(f"the guardian did not arm itself; see {entry_file.with_suffix('.log')}")


def watch(entry_file: Path, opened: Callable[[str], Platform] | None = None) -> None:
    """Detach, print `armed`, and undo what is due until this fault is closed or its platform is gone."""
    entry = journal.load(entry_file)
    if os.fork():
        os._exit(0)
    os.write(1, ARMED)
    os.dup2(os.open(os.devnull, os.O_WRONLY), 1)
    guardian = Guardian(entry_file.parent.parent, lambda: (opened or open_target)(entry.platform), heard=float("inf"))

    def over() -> bool:
        for line in guardian.undo_due():
            print(line, file=sys.stderr, flush=True)
        return not entry_file.exists() or not journal.load(entry_file).open

    until(over, entry.left + TRIES_S, f"{entry.id} is undone", every=1.0)


@contextmanager
def removing_secrets(state: Path, *folders: Path) -> Iterator[None]:
    """Remove a run's folders with secrets after the block, even if this process is killed inside it.

    While a fault is open, its guardian needs them. A process that outlives this one removes them afterwards.
    """
    waiting = subprocess.Popen(
        ["sh", "-c", _UNLESS_TOLD, "chaosblink-guardian", *PROGRAM, AFTER_RUN, str(state), *map(str, folders)],
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        cwd="/",
        start_new_session=True,
    )
    assert waiting.stdin is not None
    try:
        yield
    finally:
        if _open_for_s(state):
            waiting.stdin.close()
        else:
            _remove_unless_held(state, folders)
            waiting.communicate(b"\n")


def _open_for_s(state: Path) -> float:
    """Return for how many seconds a guardian may still try to undo a fault; 0 if none is open."""
    with suppress(FaultError, OSError):  # no guardian can read it either
        faults = journal.open_faults(SimpleNamespace(state=state))
        return max((journal.load(entry_file).left + TRIES_S for entry_file in faults), default=0)
    return 0


def _remove_unless_held(state: Path, folders: Iterable[Path]) -> None:
    """Remove the folders, unless another command has taken the platform and made them its own."""
    if folders := [each for each in folders if each.exists()]:
        with suppress(filelock.Timeout, OSError), filelock.FileLock(state / "lock", timeout=0):
            for folder in folders:
                shutil.rmtree(folder, ignore_errors=True)


def _after_run(state: Path, *folders: Path) -> None:
    """Wait until the faults of a run that has ended are undone or given up, and remove its folders."""
    with suppress(Timeout):
        until(lambda: not _open_for_s(state), _open_for_s(state), "every fault is undone", every=1.0)
    _remove_unless_held(state, folders)


def outlive_the_run() -> None:
    """Wait for SIGTERM, which a kubelet sends to a pod's second container after the run's container ended; undo all."""
    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM})
    print("waiting for the run to end", flush=True)
    signal.sigwait({signal.SIGTERM})
    undone = until(lambda: undo_all(open_target()) or ["no fault was left"], POD_S, "every fault is undone", every=2.0)
    print("\n".join(undone))


def main(*entry: str, opened: Callable[[str], Platform] | None = None) -> int:
    """Guard the fault of a journal entry; without an argument, act as the second container of a run's pod.

    `opened` opens the entry's platform by its name, if `open_target` cannot.
    """
    terminal.hide_secrets()
    try:
        if AFTER_RUN in entry:
            _after_run(*map(Path, entry[1:]))
        elif entry:
            watch(Path(*entry), opened)
        else:
            outlive_the_run()
    except (PlatformError, Timeout) as error:
        print(f"guardian: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
