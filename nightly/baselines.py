"""Finds the night that a part is compared with, and removes the old nights that no comparison needs."""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator
from pathlib import Path

import msgspec

from chaosblink.instances import PlatformError
from chaosblink.publish.earlier import snapshot_of
from chaosblink.recording.snapshot import FIGURES, Snapshot, started
from chaosblink.signoff import files, signature
from chaosblink.system.locations import RUNS
from nightly import nights
from nightly.nights import REPORT, RESULT, Night
from nightly.parts import PARTS, Experiments
from nightly.rules import PASSED

_CHOSEN = "compared-with.json"


class _Word(msgspec.Struct):
    word: str


def fixed(part: str) -> Path:
    """Return the folder in which a team may keep a baseline that no night replaces."""
    return RUNS.with_name(f"signed-{part}")


def last(night: Night, part: str) -> Night | None:
    """Return the last night in which the part passed or was signed. A fixed baseline replaces all before it."""
    since = started(snapshot_of(fixed(part)).wall) if fixed(part).exists() else 0
    later = (each for each in night.earlier() if each.plan.began.timestamp() >= since)
    return next((each for each in later if each.size.covers(night.size) and _is_accepted(each, part)), None)


def chosen(night: Night, part: str) -> Night | None:
    """Return the `last` night, and remember it. PlatformError if it is gone, as from a copy that is judged again."""
    file = night.folder / part / _CHOSEN
    if (name := nights.read(file, str)) and not (night.folder.parent / name).exists() and not fixed(part).exists():
        raise PlatformError(f"its baseline is missing: put the night {name} beside this one")
    if found := last(night, part):
        nights.write(file, found.folder.name)
    return found


def figures(night: Night, part: str) -> Snapshot:
    """Return a part's figures; PlatformError if they are missing, or are not those that were signed."""
    name = f"{part}/{REPORT}/{FIGURES}"
    found = snapshot_of(night.folder / part / REPORT)
    if signature.is_signed(night.folder):
        file, signed = night.folder / name, signature.verified(night.folder).files.get(name)
        if not file.exists() or signed not in (files.digest(file), files.digest_with_lf(file)):
            raise signature.NotVerified(f"{file} is not the file that was signed: restore it")
    return found


def _is_accepted(night: Night, part: str) -> bool:
    """Return whether the part passed and was not rejected, or an allowed signer has accepted it."""
    report, result = night.folder / part / REPORT, nights.read(night.folder / part / RESULT, _Word)
    passed = result == _Word(PASSED)
    if signed := next(filter(signature.is_signed, (night.folder, report)), None):
        has_figures = isinstance(PARTS.get(part), Experiments) and report.exists()
        accepted = signature.verified(signed).decision.accepted
        return accepted and (passed or (has_figures and not signature.distrust(signed)))
    return passed


def prune(home: Path, keep: int) -> Iterator[str]:
    """Remove all but the latest nights, signed ones and baselines, and yield a line about each older one."""
    every = nights.every(home)
    signed = [each for each in every if any(signature.is_signed(Path(at)) for at, _, _ in os.walk(each.folder))]
    baselines = {
        (part, each.size): each
        for each in reversed(every)
        for part in each.plan.parts
        if each not in signed and _is_accepted(each, part)
    }
    for night in every[keep:]:
        if night in signed:
            yield f"kept {night.folder}, because it has a signed run"
        elif night in baselines.values():
            yield f"kept {night.folder}, because it is the last in which a part passed"
        else:
            size = nights.megabytes(night.folder)
            shutil.rmtree(night.folder)
            yield f"removed {night.folder} ({size:.0f} MB)"
