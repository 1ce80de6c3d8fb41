"""A recorded run, read from its folder: the one model that checkers, verdicts and report share."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, overload

from chaosblink.instances import PlatformError
from chaosblink.judgement.checkers import rounds
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.system import plugins, text_files
from chaosblink.system.redaction import redacted_values

RUN, PLAN = "run.json", "plan.json"
SHARDS = "shards"
"""In the run.json of a combined run: the experiments, seed and machine of each shard."""
CHART, IMAGES = "chart", "images"
"""The keys of run.json with the user's chart that the run installed, and with the digests of each image that ran."""
ASKED_FOR = "asked_for"
"""The key of run.json's `options` with the experiments that the user named, and without which the run cannot pass."""
WORDS = "words"
"""The key of run.json with the report's wording for the `platform`, `load`, `stand_ins` and what was `tested`."""


@dataclass(frozen=True, slots=True)
class StoredRounds(Sequence[Round]):
    """Rounds that are read from disk at every access, so that only one is in memory; `list()` keeps them all."""

    places: list[tuple[Path, str, int]]
    """Folder, experiment and number of each."""

    def __len__(self) -> int:
        return len(self.places)

    def __iter__(self) -> Iterator[Round]:
        return (rounds.load(*place) for place in self.places)

    @overload
    def __getitem__(self, index: int) -> Round: ...
    @overload
    def __getitem__(self, index: slice) -> StoredRounds: ...
    def __getitem__(self, index: int | slice) -> Round | StoredRounds:
        return StoredRounds(self.places[index]) if isinstance(index, slice) else rounds.load(*self.places[index])


def outline(recorded: Round) -> Round:
    """Return a round without its recordings: only its settings, its faults, and its first and last event."""
    ends = (0, len(recorded.events) - 1)
    events = [event for index, event in enumerate(recorded.events) if event.kind == "fault" or index in ends]
    return Round(
        recorded.experiment,
        recorded.number,
        recorded.folder,
        recorded.settings,
        events=events,
        problems=recorded.problems,
    )


@dataclass(slots=True)
class RunExperiment:
    """One experiment's rounds in order, with retries last. `not_run` names the capability that was missing."""

    name: str
    rounds: Sequence[Round] = field(default_factory=list)
    not_run: str = ""


@dataclass(slots=True)
class Run:
    """A run's folder. `facts` is run.json and `plan` is plan.json; `problems` says why either cannot be used."""

    folder: Path
    facts: dict[str, Any] = field(default_factory=dict)
    plan: dict[str, Any] = field(default_factory=dict)
    experiments: list[RunExperiment] = field(default_factory=list)
    problems: dict[str, str] = field(default_factory=dict)

    @property
    def target(self) -> str:
        """Return the kind of target; `local`, which has the narrower bounds, if run.json does not say."""
        return str(self.facts.get("target") or "local")

    @property
    def facts_with_shards(self) -> list[dict[str, Any]]:
        """Return `facts`, followed by those of each shard if the run was combined."""
        return [self.facts, *(self.facts.get(SHARDS) or {}).values()]

    def command(self, recorded: Round) -> str:
        """Return the command that reproduces a round. A retry has the command of its original round."""
        number = recorded.number if recorded.repeats is None else recorded.repeats
        for entry in self.plan.get("rounds", []):
            if (entry["experiment"], int(entry["round"])) == (recorded.experiment, number):
                return str(entry.get("command", ""))
        return str(recorded.settings.get("command", ""))


def read_run(folder: Path, only: str | None = None) -> Run:
    """Return a run with all its rounds, including planned rounds without a folder and unplanned retries.

    `only` names the one experiment to load.

    plan.json is `{"seed", "rounds": [{"experiment", "round", "folder", "command"}]}`, and may also have `"not_run":
    {experiment: why}`.
    """
    problems: dict[str, str] = {}
    facts, plan = _facts(folder, problems), _plan(folder, problems)
    not_run = {name: str(why) for name, why in plan.get("not_run", {}).items()}
    places: dict[str, list[tuple[Path, str, int]]] = {name: [] for name in not_run}
    for place, name, number in _rounds(folder, plan):
        places.setdefault(name, []).append((place, name, number))
    chosen = [name for name in places if only in (None, name)]
    experiments = [RunExperiment(name, StoredRounds(places[name]), not_run.get(name, "")) for name in chosen]
    return Run(folder, facts, plan, experiments, problems)


def _rounds(folder: Path, plan: dict[str, Any]) -> list[tuple[Path, str, int]]:
    """Return the folder, experiment and number of every planned round, followed by the retries without copies.

    A retry has the number 0, which tells `rounds.load` to take the number from the folder's name.
    """
    planned = [
        (folder / str(entry["folder"]), str(entry["experiment"]), int(entry["round"]))
        for entry in plan.get("rounds", [])
    ]
    known = {place for place, _, _ in planned}
    there = [place for place in sorted(folder.glob("*/round-*")) if place.is_dir() and place not in known]
    there = [place for place in there if not rounds._original_of(place, read_object(place / "round.json", {}))]
    return [*planned, *((place, place.parent.name, 0) for place in there)]


def check_folder(folder: Path) -> None:
    """Raise PlatformError unless the folder is that of a run which this version can read."""
    if not any((folder / name).exists() for name in (RUN, PLAN)) and not [*folder.glob("*/round-*")]:
        above = [parent for parent in folder.resolve().parents[:2] if (parent / RUN).exists()]
        below = sorted(file.parent for depth in ("*", "*/*") for file in folder.glob(f"{depth}/{RUN}"))
        hint = f"; did you mean {(above or below)[-1]}?" if above or below else f": it has no {RUN}"
        raise PlatformError(f"{folder} is not a run's folder{hint}")
    _facts(folder, {})


def is_strict(folder: Path) -> bool:
    """Return whether a run fails if its machine was too slow to measure a time."""
    return bool((_facts(folder, {}).get("options") or {}).get("strict"))


def _facts(folder: Path, problems: dict[str, str]) -> dict[str, Any]:
    """Return run.json; FileError if the folder has a newer format."""
    facts = read_object(folder / RUN, problems)
    text_files.check_format(facts, folder / RUN)
    for platform in plugins.every("promises").values():  # a plug-in may fill in facts that its earlier releases lack
        facts = getattr(platform, "completed", dict)(facts)
    return facts | {key: redacted_values(facts[key]) for key in ("values",) if key in facts}  # 0.7.0 stored secrets


def _plan(folder: Path, problems: dict[str, str]) -> dict[str, Any]:
    """Return plan.json; empty if it is unreadable or a round lacks its experiment, folder or number."""
    plan = read_object(folder / PLAN, problems)
    try:
        for entry in plan["rounds"]:
            entry["experiment"], entry["folder"], int(entry["round"])
    except (KeyError, TypeError, ValueError) as error:
        problems.setdefault(PLAN, f"{PLAN} cannot be read: {error!r}")
        return {}
    return plan


def read_object(file: Path, problems: dict[str, str]) -> dict[str, Any]:
    """Return what a JSON file holds; empty, with the reason in `problems`, if it cannot be used."""
    try:
        content = json.loads(file.read_text(encoding="utf-8"))
    except FileNotFoundError:
        problems[file.name] = f"{file.name} is missing"
    except (OSError, ValueError) as error:
        problems[file.name] = f"{file.name} cannot be read: {error}"
    else:
        if isinstance(content, dict):
            return content
        problems[file.name] = f"{file.name} cannot be read: it is not a JSON object"
    return {}
