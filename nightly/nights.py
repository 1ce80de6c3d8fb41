"""The folders of the nights: what each was asked to run, which one goes on, and which may be removed."""

from __future__ import annotations

import datetime
import fcntl
import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from itertools import count
from pathlib import Path
from typing import TypeVar

import msgspec

from chaosblink import text_files
from chaosblink.instances import PlatformError
from chaosblink.locations import RUNS
from chaosblink.signoff.signature import is_signed
from nightly.parts import Size

T = TypeVar("T")
NIGHTS = RUNS.with_name("nights")
PLAN, RESULT = "night.json", "result.json"
"""In a night's folder, and in that of each part that has ended."""


@dataclass(frozen=True, slots=True)
class Tested:
    """What must stay the same throughout a night. The values may hold secrets, so only their digest is kept."""

    commit: str
    subject: str
    size: Size
    values_digest: str


@dataclass(frozen=True, slots=True)
class Plan:
    """The content of night.json."""

    tested: Tested
    parts: list[str]
    began: datetime.datetime
    format: int = 1


@dataclass(frozen=True, slots=True)
class Night:
    """A night's folder and its plan."""

    folder: Path
    plan: Plan

    @property
    def size(self) -> Size:
        """How much it runs."""
        return self.plan.tested.size

    def has_ended(self, part: str) -> bool:
        """Return whether a part has its result."""
        return (self.folder / part / RESULT).exists()

    def earlier(self) -> list[Night]:
        """Return the nights before it: first those of its size, and the latest first."""
        before = [each for each in every(self.folder.parent) if each.plan.began < self.plan.began]
        return sorted(before, key=lambda each: each.size != self.size)


def read(file: Path, kind: type[T]) -> T | None:
    """Return a stored record; None if it is missing or damaged."""
    with suppress(OSError, msgspec.DecodeError):
        return msgspec.json.decode(file.read_bytes(), type=kind)
    return None


def write(file: Path, record: object) -> None:
    """Store a record, whole or not at all."""
    file.parent.mkdir(parents=True, exist_ok=True)
    text_files.write_text(file, msgspec.json.format(msgspec.json.encode(record), indent=1).decode() + "\n")


def every(home: Path) -> list[Night]:
    """Return the nights in a folder, the latest first."""
    plans = {file.parent: read(file, Plan) for file in home.glob(f"*/{PLAN}") if not file.parent.is_symlink()}
    found = [Night(folder, plan) for folder, plan in plans.items() if plan]
    return sorted(found, key=lambda each: each.plan.began, reverse=True)


@contextmanager
def locked(home: Path) -> Iterator[None]:
    """Keep other nights out, because they would disturb each other's times."""
    home.mkdir(parents=True, exist_ok=True)
    with (home / ".lock").open("a") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise PlatformError(f"another night is running in {home}: wait for it, or interrupt it") from None
        yield


def unfinished(home: Path, tested: Tested, parts: list[str]) -> Night | None:
    """Return the latest night with this plan, if it was interrupted."""
    last = next((each for each in every(home) if (each.plan.tested, each.plan.parts) == (tested, parts)), None)
    return last if last and not all(map(last.has_ended, parts)) else None


def opened(home: Path, name: str | None, tested: Tested, parts: list[str]) -> Night:
    """Return a new night, or the named one with these parts added; PlatformError if that tests something else."""
    now = datetime.datetime.now().astimezone()
    by_time = (home / f"{now + datetime.timedelta(seconds=later):%Y%m%d-%H%M%S}" for later in count())
    folder = home / name if name else next(each for each in by_time if not each.exists())
    plan = read(folder / PLAN, Plan) if (folder / PLAN).exists() else Plan(tested, [], now)
    if not plan or plan.tested != tested:
        raise PlatformError(f"{folder} began with another commit or other options: repeat those, or name a new night")
    plan = replace(plan, parts=list(dict.fromkeys([*plan.parts, *parts])))
    write(folder / PLAN, plan)
    return Night(folder, plan)


def megabytes(folder: Path) -> float:
    """Return the size of a folder's files."""
    return sum(file.lstat().st_size for file in folder.rglob("*")) / 1e6


def prune(home: Path, keep: int) -> Iterator[str]:
    """Remove all but the latest nights and those with a signed run, and yield a line about each older one."""
    for night in every(home)[keep:]:
        if any(is_signed(Path(folder)) for folder, _, _ in os.walk(night.folder)):
            yield f"kept {night.folder}, because it has a signed run"
        else:
            size = megabytes(night.folder)
            shutil.rmtree(night.folder)
            yield f"removed {night.folder} ({size:.0f} MB)"
