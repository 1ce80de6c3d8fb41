"""Notes on disk which test data our clients are about to write, so that a later command can remove it after a crash.

There is one JSON file for each store and client process. `scratch` removes the data, and then the note. Only the run
that holds the platform reads or writes these notes, so no note belongs to another live run.
"""

from __future__ import annotations

import hashlib
import json
import os
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from chaosblink.clients import stores
from chaosblink.clients.spec import Spec
from chaosblink.platforms import Target
from chaosblink.system.redaction import redacted_values

FOLDER = "scratch"
PLACE = ("namespace", "selector", "containers", "machines", "processes", "ssh", "endpoint")
"""The keys of a platform file's entry that decide which servers have the data. Accounts and bounds may change."""


@dataclass(frozen=True, slots=True)
class Note:
    """The data of one client process in one store; `platform` is the content of the platform file."""

    store: str
    run: str
    paths: list[str]
    platform: dict[str, Any]

    @property
    def kind(self) -> str:
        return self.store.partition("-")[0]

    @property
    def place_keys(self) -> tuple[str, ...]:
        """The keys of the store's entry that decide where the data is."""
        return (*PLACE, *(stores.kind(self.kind) or stores.Store).place_keys)

    def is_on(self, target: Target) -> bool:
        """Return whether the target's file describes the place of this data."""
        then, now = self.platform[self.kind], target.settings.get(self.kind, {})
        return all(then.get(key) == now.get(key) for key in self.place_keys)


def notes_of(target: Target, spec: Spec) -> list[Note]:
    """Return a note for each store from which these clients' data must be removed."""
    paths = [each.path for each in spec.paths]
    notes = [Note(store, spec.run, paths, redacted_values(target.settings)) for store in stores.written_to(spec)]
    return [note for note in notes if not spec.states(note.kind, "data_may_stay")]


def add(target: Target, spec: Spec, only: str = "") -> None:
    """Note that these clients are about to write to every store, or `only` to one."""
    for note in notes_of(target, spec):
        if only in ("", note.store):
            _write(_file(target, note), note)


def _write(file: Path, note: Note) -> None:
    """Write a note completely or not at all, even if the node crashes."""
    file.parent.mkdir(exist_ok=True)
    with file.with_suffix(".part").open("w", encoding="utf-8") as part:
        json.dump(asdict(note), part)
        part.flush()
        os.fsync(part.fileno())
    file.with_suffix(".part").replace(file)


def strike(target: Target, note: Note) -> None:
    """Delete the note about data that was removed."""
    _file(target, note).unlink(missing_ok=True)


def read(state: Path) -> list[Note]:
    """Return a note for all data that may still exist."""
    return [Note(**json.loads(file.read_text(encoding="utf-8"))) for file in sorted((state / FOLDER).glob("*.json"))]


def _file(target: Target, note: Note) -> Path:
    return target.state / FOLDER / f"{hashlib.sha256(f'{note.store} {note.run}'.encode()).hexdigest()[:16]}.json"
