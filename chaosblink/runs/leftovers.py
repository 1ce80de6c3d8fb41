"""`chaosblink rollback` on the platform of a file: undoes the faults of a killed run, and removes its scratch data."""

from __future__ import annotations

from collections.abc import Callable

from chaosblink.injection.driver import undo_all
from chaosblink.instances import refuse
from chaosblink.platforms.file_target import FileTarget
from chaosblink.runs import ledger, scratch


def roll_back(target: FileTarget, say: Callable[[str], None]) -> None:
    """Say what was undone and removed; PlatformError for anything that stays, or while another run is live."""
    with target.hold(), scratch.renewed(target):
        say("\n".join(undo_all(target)) or "no fault was left")
        notes = scratch.noted(target)
        left = scratch.remove_noted(target, notes, scratch.PATIENCE_S)
        still = ledger.read(target.state)
    gone = dict.fromkeys(f"removed {scratch.described(note)}" for note in notes if note not in still)
    if gone or not notes:
        say("\n".join(gone) or "no scratch data was left")
    for note in (each for each in still if not each.is_on(target)):
        say(f"warning: {scratch.elsewhere(note)}")
    refuse(f"could not remove {line}" for line in left)
