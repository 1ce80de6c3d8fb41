"""Keeps the folders of the nights: what each was asked to run, and which one goes on after an interruption.

A night is one run of `make nightly`. Its folder has night.json, and a folder for each of its parts, such as `gate`.
"""

from __future__ import annotations

import datetime
import fcntl
import hashlib
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from itertools import count
from pathlib import Path
from typing import TypeVar

import msgspec

from chaosblink.instances import PlatformError
from chaosblink.recording.files import NIGHT
from chaosblink.signoff.signature import check_unsigned, is_signed
from chaosblink.system import text_files, version
from chaosblink.system.digests import slow_digest
from chaosblink.system.locations import RUNS_FOLDER
from nightly.parts import Size

T = TypeVar("T")
NIGHTS, KNOWN = RUNS_FOLDER.with_name("nights"), RUNS_FOLDER.with_name("known.yaml")
"""The default folder of the nights, and the default list of known failures."""
RESULT = "result.json"
"""In the folder of each part that has ended."""
REPORT = "report"
"""The folder of a part's combined run."""
_CODE = ("chaosblink", "experiments", "loadtests", "nightly", "platform", "selftest", "suites", "tests")
"""The folders in which a new file changes what a night tests."""


@dataclass(frozen=True, slots=True)
class Tested:
    """What must stay the same throughout a night. The values may hold secrets, so only a slow digest is kept."""

    commit: str
    subject: str
    size: Size
    values_digest: str
    new_files: str = ""
    """The digest of the code that git does not track yet."""

    def has_values(self, values: str) -> bool:
        """Return whether its digest is that of these values. Until 0.7.0, the digest had no salt."""
        unsalted = hashlib.sha256(values.encode()).hexdigest()[:8]
        return self.values_digest in (unsalted, slow_digest(values, self.commit))


@dataclass(frozen=True, slots=True)
class Plan:
    """The content of night.json."""

    tested: Tested
    parts: list[str]
    began: datetime.datetime
    format: int = 1
    known: str = "[]"
    """The known failures, as a value of `--known`."""


@dataclass(frozen=True, slots=True)
class Night:
    """A night's folder and its plan. Only the command that runs it knows its `overrides` of the chart's values."""

    folder: Path
    plan: Plan
    overrides: tuple[str, ...] = ()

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


def code() -> tuple[str, str]:
    """Return the `commit` and the `new_files` of the checkout as it is now."""
    version.commit.cache_clear()
    try:
        new = version.ask_git("ls-files", "-z", "--others", "--exclude-standard", *_CODE)
    except (OSError, subprocess.CalledProcessError):
        new = ""
    return version.commit(), new and version.digest_of_files(new.split("\0")[:-1])


def read(file: Path, record: type[T]) -> T | None:
    """Return a stored record; None if it is missing or damaged."""
    with suppress(OSError, msgspec.DecodeError):
        return msgspec.json.decode(file.read_bytes(), type=record)
    return None


def write(file: Path, record: object) -> None:
    """Store a record, whole or not at all."""
    file.parent.mkdir(parents=True, exist_ok=True)
    text_files.write_text(file, msgspec.json.format(msgspec.json.encode(record), indent=1).decode() + "\n")


def every(home: Path) -> list[Night]:
    """Return the nights in a folder, the latest first."""
    plans = {file.parent: read(file, Plan) for file in home.glob(f"*/{NIGHT}") if not file.parent.is_symlink()}
    readable = [Night(folder, plan) for folder, plan in plans.items() if plan]
    return sorted(readable, key=lambda each: each.plan.began, reverse=True)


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
    return last if last and not is_signed(last.folder) and not all(map(last.has_ended, parts)) else None


def opened(home: Path, name: str | None, tested: Tested, parts: list[str]) -> Night:
    """Return a new night, or the named one with these parts added; PlatformError if that tests something else."""
    now = datetime.datetime.now().astimezone()
    by_time = (home / f"{now + datetime.timedelta(seconds=later):%Y%m%d-%H%M%S}" for later in count())
    folder = home / name if name else next(each for each in by_time if not each.exists())
    check_unsigned(folder)
    plan = read(folder / NIGHT, Plan) if (folder / NIGHT).exists() else Plan(tested, [], now)
    if not plan or plan.tested != tested:
        raise PlatformError(f"{folder} began with another commit or other options: repeat those, or name a new night")
    plan = replace(plan, parts=list(dict.fromkeys([*plan.parts, *parts])))
    write(folder / NIGHT, plan)
    return Night(folder, plan)


def ended(folder: Path, tested: Tested, parts: list[str], values: str) -> Night | None:
    """Return the night in `folder` if it tested another commit with the same options, and all its parts have ended.

    This checkout may write such a night's page again, but must not judge it again.
    """
    plan = read(folder / NIGHT, Plan)
    if not plan or plan.tested == tested:
        return None
    check_unsigned(folder)
    night = Night(folder, plan)
    same_options = plan.tested.has_values(values) and night.size == tested.size
    return night if same_options and all(map(night.has_ended, [*parts, *plan.parts])) else None


def with_known(night: Night, known: str) -> Night:
    """Store the known failures. If they have changed, the reports are judged again, and no step is repeated."""
    if known != night.plan.known:
        for report in night.folder.glob(f"*/{REPORT}"):
            check_unsigned(report)
            report.with_name(RESULT).unlink(missing_ok=True)
        night = replace(night, plan=replace(night.plan, known=known))
        write(night.folder / NIGHT, night.plan)
    return night


def megabytes(folder: Path) -> float:
    """Return the size of a folder's files."""
    return sum(file.lstat().st_size for file in folder.rglob("*")) / 1e6
