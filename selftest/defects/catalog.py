"""Reads the defects' files, and decides whether a verdict detects a defect."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Annotated, Any, Literal

import msgspec

from chaosblink.instances import PlatformError
from chaosblink.recording.facts import Fact
from chaosblink.system import scalars, yaml_files
from chaosblink.system.locations import ROOT

FOLDER = ROOT / "selftest/defects"
Text = Annotated[str, msgspec.Meta(min_length=1)]


class Patch(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Replaces a text that occurs exactly once in a file of the project."""

    file: Text
    old: Text
    new: str


class Defect(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """What is wrong, and how the suite must notice; selftest/defects/README.md explains each key."""

    title: Text
    breaks: Text
    because: str = ""
    experiment: str = ""
    suite: str = ""
    test: str = ""
    values: tuple[str, ...] = ()
    needs: tuple[str, ...] = ()
    patches: tuple[Patch, ...] = ()
    command: str = ""
    tamper: str = ""
    verdict: Literal["fail", "unknown"] = "fail"
    rounds: Annotated[int, msgspec.Meta(ge=1, le=20)] = 1
    later_rounds: Annotated[int, msgspec.Meta(ge=0, le=20)] = 0
    wait_s: Annotated[int, msgspec.Meta(ge=1)] | None = None
    last_watch: bool = False
    configuration: bool = False
    ci: Literal["", "fault", "conformance", "chart"] = ""
    load: str = ""
    finds: tuple[dict[str, str], ...] = ()

    def __post_init__(self) -> None:
        if sum(map(bool, (self.experiment, self.suite, self.test))) != 1:
            raise ValueError("give exactly one of experiment, suite and test")
        if bool(self.values or self.patches or self.command) == bool(self.tamper):
            raise ValueError("give values, patches or a command, or else tamper")
        if (self.tamper and not self.experiment) or (self.test and (self.values or self.command)):
            raise ValueError("tamper needs an experiment, and a test takes only patches")
        if not self.because and not (self.finds and all(self.finds)):
            raise ValueError("give finds or because")
        for pattern in (self.because, *(each for fields in self.finds for each in fields.values())):
            re.compile(pattern)

    def detected_by(self, verdict: str, why: str, *facts: Fact) -> bool:
        """Return whether the promise was broken in the expected way, and for the expected reason."""
        found = all(any(_fits(fact, fields) for fact in facts) for fields in self.finds)
        return verdict == self.verdict and found and re.search(self.because, why) is not None


def _fits(fact: Fact, fields: dict[str, str]) -> bool:
    """Return whether the fact has each of these fields, and its value matches the pattern."""
    stored = msgspec.to_builtins(fact)
    return all(name in stored and re.search(pattern, str(stored[name])) for name, pattern in fields.items())


def load(names: Sequence[str] = (), folder: Path = FOLDER) -> dict[str, Defect]:
    """Return the named defects, or all; PlatformError if one does not exist or cannot be planted."""
    files = {file.stem: file for file in sorted(folder.glob("*.yaml"))}
    found = {}
    for name in names or files:
        if name not in files:
            raise PlatformError(f"no defect {name!r}: --list shows all")
        content = yaml_files.read_yaml(files[name], written=True)
        try:
            found[name] = msgspec.convert(_typed(scalars.with_written_text(content)), Defect)
            patched(found[name].patches)
        except (msgspec.MsgspecError, OSError, ValueError, re.error) as error:
            raise PlatformError(
                f"{files[name]}: {' '.join(str(error).split())}; see selftest/defects/README.md"
            ) from None
    return found


def _typed(content: Any) -> Any:
    """Return a defect's keys with their types; all others are text."""
    readers = {
        "rounds": scalars.parse_whole_number,
        "later_rounds": scalars.parse_whole_number,
        "wait_s": scalars.parse_whole_duration,
        "last_watch": scalars.parse_boolean,
        "configuration": scalars.parse_boolean,
    }
    for key in readers.keys() & content.keys() if isinstance(content, dict) else ():
        try:
            content[key] = None if content[key] is None else readers[key](content[key])
        except ValueError as wanted:
            raise ValueError(f"{key} takes {wanted}") from None
    return content


def patched(patches: Iterable[Patch]) -> dict[str, str]:
    """Return the new text of each patched file, and write nothing; ValueError if a patch does not apply."""
    texts: dict[str, str] = {}
    for patch in patches:
        if Path(patch.file).is_absolute() or ".." in Path(patch.file).parts:
            raise ValueError(f"{patch.file} is not a path within the project")
        text = texts.get(patch.file, (ROOT / patch.file).read_text(encoding="utf-8"))
        if (count := text.count(patch.old)) != 1:
            raise ValueError(f"{patch.old!r} occurs {count} times in {patch.file}, and must occur once")
        texts[patch.file] = text.replace(patch.old, patch.new)
    return texts


def with_programs(defects: dict[str, Defect], settings: Iterable[str]) -> dict[str, Defect]:
    """Return the defects whose `needs` are among these KEY=PATH, each with the settings that it needs."""
    paths = dict(each.partition("=")[::2] for each in settings)
    # A defect runs in another folder.
    paths |= {key: str(Path(path).absolute()) for key, path in paths.items() if path and Path(path).exists()}
    return {
        name: msgspec.structs.replace(defect, values=(*defect.values, *(f"{key}={paths[key]}" for key in defect.needs)))
        for name, defect in defects.items()
        if all(map(paths.get, defect.needs))
    }


def sample(defects: dict[str, Defect], number: int) -> dict[str, Defect]:
    """Return one defect of each `ci` group, so that every sample takes about equally long."""
    groups: dict[str, list[str]] = {}
    for name, defect in defects.items():
        if defect.ci:
            groups.setdefault(defect.ci, []).append(name)
    chosen = [names[number % len(names)] for names in groups.values()]
    return {name: defects[name] for name in chosen}
