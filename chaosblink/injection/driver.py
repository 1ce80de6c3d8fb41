"""Undoes the faults in the journal, and proves that nothing of them remains.

The run, `chaosblink rollback` and the guardian (which takes over if the run dies) all use these functions. The journal
has one file for each fault. A fault's residue or traces are what remains of it, as lines for the user.
"""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path
from typing import Any

from chaosblink import faults
from chaosblink.faults.effect import Fault, FaultError
from chaosblink.injection import journal
from chaosblink.injection.journal import mark
from chaosblink.platforms import PlatformError, Target
from chaosblink.platforms.holding import holding
from chaosblink.platforms.interface import Platform
from chaosblink.recording import traits
from chaosblink.system import text_files
from chaosblink.waiting import Timeout, until


def of(target: Any, name: str, arguments: dict[str, Any], ttl: float = 1.0) -> Fault:
    """Return the fault of that name for a target; FaultError if the target or the fault's arguments do not allow it.

    `ttl` (s) tells an agent on another machine when to undo the fault by itself.
    """
    return faults.driver_of(target).fault(name, arguments, ttl)


HEAL_S = 30.0
"""An instance runs again within this time. The round, not the fault, waits for redundancy."""
_PODS_TAKE_LONGER = 4
"""A pod must be scheduled and run its init containers first, and after a node's fault many do so at once."""


def undo(target: Platform, entry_file: Path) -> str:
    """Revert one fault, prove that nothing is left and close its entry; returns one line on what was done.

    No error when it is already undone. FaultError when something is left; the entry then stays open.
    """
    with journal.exclusive(entry_file):
        entry = journal.load(entry_file)
        if not entry.open:
            return f"{entry.title}: was already undone"
        notes: list[str] = []
        remains = _revert(target, entry, notes)
        mark("fault", entry.label("residue" if remains else "healed") | ({"left": remains} if remains else {}))
        journal.update(entry_file, status="failed" if remains else "reverted", why="; ".join(remains or notes))
    if remains:
        raise FaultError(f"{entry.title}: something is left: {'; '.join(remains)}")
    return "; ".join([f"{entry.title}: undone, nothing is left", *notes])


def end_hold(target: Platform, entry_file: Path) -> None:
    """Let the kubelet restart victims that a fault holds down, without waiting for it.

    `undo` waits for the restart later, and reports any failure.
    """
    entry = journal.load(entry_file)
    with suppress(PlatformError):
        if hasattr(fault := of(target, entry.fault, entry.arguments, entry.ttl), "end_hold"):
            fault.end_hold(entry.victims)


def _revert(target: Platform, entry: journal.Entry, notes: list[str]) -> list[str]:
    """Return what is left of the fault, and add to `notes` what the user should know about its victims."""
    try:
        fault = of(target, entry.fault, entry.arguments, entry.ttl)
        ended = None
        if traits.of(entry.fault).disk and hasattr(fault, "restore"):
            from chaosblink.injection.prompting import prompted  # a guardian that sleeps needs no components

            with prompted(target, entry.fault, [victim.instance for victim in entry.victims], is_full=False):
                ended, notes[:] = fault.restore(entry.effect())
        else:
            fault.revert(entry.effect())
        mark("fault", entry.label("reverted") | ({"notes": notes} if notes else {}), at=ended)
        for note in notes:
            mark("mark", {"text": note, journal.TO_USER: True})
        within = HEAL_S * (_PODS_TAKE_LONGER if faults.needs_cluster(entry.fault) else 1)
        until(lambda: not fault.residue(entry.victims), within, f"nothing is left of {entry.id}")
        if isinstance(target, Target) and target.parts:
            from chaosblink.injection.after_start import after_undo  # a guardian that sleeps needs no platform file

            after_undo(target, entry)
    except (PlatformError, Timeout) as error:
        return traces(target, entry) or [str(error)]
    return []


def traces(target: Platform, entry: journal.Entry) -> list[str]:
    """Return what is left of one fault, one line each."""
    try:
        return of(target, entry.fault, entry.arguments).residue(entry.victims)
    except PlatformError as error:
        return [str(error)]


def rollback(target: Target, selector: str = "") -> list[str]:
    """Like `undo_all`, but PlatformError if another run holds the platform."""
    with holding(target):
        return undo_all(target, selector)


def undo_all(target: Platform, selector: str = "") -> list[str]:
    """Undo every open fault, newest first; one line each. FaultError when anything is left of any.

    All are tried before the error is raised. With `selector` only those that were injected by it.
    """
    done, remains = [], []
    for entry_file in reversed(journal.open_faults(target)):
        if selector and journal.load(entry_file).selector != selector:
            continue
        try:
            done.append(undo(target, entry_file))
        except FaultError as error:
            remains.append(str(error))
        except OSError as error:  # for example, the disk is too full to close the entry
            remains.append(f"{entry_file.stem} may be undone, and {text_files.unwritten(entry_file, error)}")
    if remains:
        raise FaultError("; ".join(remains))
    return done


def residue(target: Platform) -> list[str]:
    """Return the remains of all faults, one line each: open entries, and traces of closed ones."""
    lines = []
    for entry_file in sorted(journal.folder(target).glob("*.json")):
        entry = journal.load(entry_file)
        if entry.open:
            lines.append(f"{entry.id} is still open ({entry.status})")
        lines.extend(f"{entry.id}: {line}" for line in traces(target, entry))
    return lines
