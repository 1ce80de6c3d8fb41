"""Finds the earlier night that a part of a night is compared with, and removes the nights that no comparison needs.

Each part has its own baseline, by the rule in `chaosblink.publish.baselines`.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator
from pathlib import Path

import msgspec

from chaosblink.instances import PlatformError
from chaosblink.publish.baselines import may_be_baseline
from chaosblink.publish.snapshots import snapshot_of
from chaosblink.recording.files import FIGURES
from chaosblink.recording.snapshot import Snapshot, epoch_seconds
from chaosblink.signoff import signature
from chaosblink.system.locations import RUNS_FOLDER
from nightly import nights
from nightly.nights import REPORT, RESULT, Night
from nightly.parts import PARTS, Experiments
from nightly.rules import PASSED

_CHOSEN = "compared-with.json"
"""In a part's folder: the name of the night that it was compared with."""


class _Word(msgspec.Struct):
    """The one field of a part's result that is needed here."""

    word: str


def fixed(part: str) -> Path:
    """Return the folder in which a team may keep a baseline that no night replaces."""
    return RUNS_FOLDER.with_name(f"signed-{part}")


def last(night: Night, part: str) -> Night | None:
    """Return the last night in which the part passed or was signed. A fixed baseline replaces all before it."""
    since = epoch_seconds(snapshot_of(fixed(part)).wall) if fixed(part).exists() else 0
    later = (each for each in night.earlier() if each.plan.began.timestamp() >= since)
    return next((each for each in later if each.size.covers(night.size) and _is_accepted(each, part)), None)


def chosen(night: Night, part: str) -> Night | None:
    """Return the `last` night, and remember it. PlatformError if it is gone, as from a copy that is judged again."""
    file = night.folder / part / _CHOSEN
    if (name := nights.read(file, str)) and not (night.folder.parent / name).exists() and not fixed(part).exists():
        raise PlatformError(f"its baseline is missing: put the night {name} beside this one")
    if baseline := last(night, part):
        nights.write(file, baseline.folder.name)
    return baseline


def figures(night: Night, part: str) -> Snapshot:
    """Return a part's figures; PlatformError if they are missing, or are not those that were signed."""
    stored = snapshot_of(night.folder / part / REPORT)
    if signature.is_signed(night.folder):
        signature.check_figures(night.folder, signature.verified_statement(night.folder), f"{part}/{REPORT}/{FIGURES}")
    return stored


def _is_accepted(night: Night, part: str) -> bool:
    """Return whether a part may be a baseline. A signature can make one only of a part that has figures."""
    report = night.folder / part / REPORT
    passed = nights.read(night.folder / part / RESULT, _Word) == _Word(PASSED)
    signed = next(filter(signature.is_signed, (night.folder, report)), None)
    has_figures = isinstance(PARTS.get(part), Experiments) and report.exists()
    return may_be_baseline(signed, passed=passed) and (passed or has_figures)


def prune(home: Path, keep: int) -> Iterator[str]:
    """Remove all but the latest nights, signed ones and baselines, and yield a line about each older one."""
    every = nights.every(home)
    signed = [each for each in every if any(signature.is_signed(Path(at)) for at, _, _ in os.walk(each.folder))]
    baselines = {  # a later night replaces an earlier one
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
