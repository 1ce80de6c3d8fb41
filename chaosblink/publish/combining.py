"""Combines shards into one run folder, for `chaosblink combine`.

A shard is a run of some of the experiments, such as one job of a CI pipeline. All shards must have tested the same
thing by the same promises, and no two may have run the same experiment. Their own folders are not changed.
"""

from __future__ import annotations

import json
import shlex
import shutil
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from itertools import pairwise
from pathlib import Path
from typing import Any, cast

from chaosblink.history import HistoryError, read_events
from chaosblink.instances import PlatformError
from chaosblink.judgement import promises
from chaosblink.judgement.verdicts import check_whole
from chaosblink.recording import circumstances, inventory, own_tests, plan_facts, run_facts, stored_promises
from chaosblink.recording.files import ASKED_PROMISES, CONFORMANCE, LEFT_BEHIND, PLAN, PROMISES, TIMELINE, VERDICTS
from chaosblink.recording.plan_facts import PlanFacts
from chaosblink.recording.recorded_run import Run, check_folder, read_run
from chaosblink.recording.run_facts import SHARDS, RunFacts
from chaosblink.recording.snapshot import GENERATED_VALUES, NO_VERSION, started
from chaosblink.recording.verdicts import SUITES, concatenate, keys_in, merge_tests
from chaosblink.recording.waivers import KnownFailure
from chaosblink.report.conditions import left_behind, pairs, warnings
from chaosblink.system import text_files

ALIKE = ("subject", "commit", "target", "chaosblink", "records", "values", "versions", "stand_ins", "chart")
"""Keys of run.json that say what was tested, and so must be the same in all shards."""
GENERATED = tuple(f"values.{name}" for name in GENERATED_VALUES)
OWN = ("seed", "wall", "monotonic_ns", "machine", "options", SHARDS)
"""Keys of run.json that stay with their shard even if all shards agree."""
PLATFORM_OPTIONS = ("--target", "--context", "--name", "--platform")


@dataclass(frozen=True, slots=True)
class Shard:
    """A run that is to be combined; `ran` names the experiments that it planned or recorded."""

    run: Run
    ran: list[str]
    conformance: list[str]
    """The ids of its conformance tests."""


def read_shards(folders: Sequence[Path]) -> list[Shard]:
    """Return the runs in the order in which they began; PlatformError unless they belong together."""
    shards = sorted(map(_read, folders), key=lambda shard: started(str(shard.run.facts.get("wall"))))
    seen: dict[str, Shard] = {}
    for number, shard in enumerate(shards):
        for other in shards[:number]:
            check_alike(other.run, shard.run)
        for name in shard.ran or {f"the test {test}" for test in shard.conformance}:
            if seen.setdefault(name, shard) is not shard:
                both = f"{seen[name].run.folder} and {shard.run.folder}"
                raise PlatformError(f"{both} both have {name}: leave out one of them")
    return shards


def missing(shards: Sequence[Shard], expected: Iterable[str]) -> list[str]:
    """Return the expected experiments that no shard has run, unless `--if-possible` or a slow machine explains that."""
    accounted_for = {name for shard in shards for name in shard.ran}
    for run in (shard.run for shard in shards):
        if (run.facts.get("options") or {}).get("if_possible") or run.plan.get("stopped"):
            accounted_for |= {each.name for each in run.experiments}
    accounted_for |= {SUITES for shard in shards if shard.conformance}
    return [name for name in dict.fromkeys(expected) if name not in accounted_for]


def write(shards: Sequence[Shard], absent: Sequence[str], folder: Path) -> None:
    """Fill an empty folder with copies of the recordings; an `absent` experiment gets a round without data."""
    for shard in shards:
        for name in shard.ran:
            _copy(shard.run.folder / name, folder / name)
    if SUITES in absent or any(shard.conformance for shard in shards):  # several may have run the same suites
        merge_tests([shard.run.folder / CONFORMANCE for shard in shards], into=folder / CONFORMANCE)
    if left := [each for shard in shards for each in left_behind(shard.run)]:
        text_files.write_text(folder / LEFT_BEHIND, json.dumps(left, indent=1) + "\n")
    if (shards[0].run.folder / PROMISES).exists():
        promises.store(folder, _all_promises(shards))
    else:  # the first release stored its bounds only with its verdicts
        concatenate([shard.run.folder / VERDICTS for shard in shards], into=folder / VERDICTS)
    if source := stored_promises.asked_from(shards[0].run.folder):
        asked = _all_promises(shards, ASKED_PROMISES)
        stored_promises.write_asked(folder, [*map(asdict, asked)], Path(source))
    plan_facts.write(folder, _plan(shards, [name for name in absent if name != SUITES]))
    run_facts.write(folder, cast(RunFacts, _facts(shards)))
    if tests := [test for shard in shards for test in own_tests.read(shard.run.folder)]:
        own_tests.replace_all(folder, tests)
    _join_circumstances(shards, folder)
    inventory.replace(folder)


def _join_circumstances(shards: Sequence[Shard], folder: Path) -> None:
    """Keep every shard's failures. A known failure that only some shards list covers only their experiments."""
    every = [circumstances.read(shard.run.folder) for shard in shards]
    with circumstances.changed(folder) as joined:
        for shard, own in zip(shards, every, strict=True):
            name = shard.run.folder.resolve().name
            joined.failures += [replace(each, why=f"{name}: {each.why}") for each in own.failures]
            joined.passed_again += own.passed_again
            joined.was_worse += own.was_worse
            for entry in own.known:
                joined.known.append(entry if all(entry in other.known for other in every) else _narrowed(entry, shard))
        joined.known = list(dict.fromkeys(joined.known))


def _narrowed(entry: KnownFailure, shard: Shard) -> KnownFailure:
    """Return the entry for only those promises of this shard that it covers."""
    covered = tuple(filter(entry.covers, keys_in(shard.run.folder / VERDICTS)))
    return KnownFailure(covered, entry.until, entry.reason, entry.verdict, entry.ceiling)


def is_name(name: str) -> bool:
    """Return whether a text can be the name of an experiment's folder inside a run."""
    return name not in ("", "..") and Path(name).name == name


def _read(folder: Path) -> Shard:
    """Return a shard; PlatformError if its folder is incomplete or damaged."""
    check_folder(folder)
    run, step = read_run(folder), "run that shard again"
    if run.problems:
        raise PlatformError(f"{folder}: {'; '.join(run.problems.values())}; {step}")
    for entry in run.plan["rounds"]:
        place = Path(str(entry["folder"]))
        if not (
            is_name(str(entry["experiment"])) and is_name(place.name) and place.parent == Path(entry["experiment"])
        ):
            raise PlatformError(f"{folder / PLAN} names a round outside its experiment's folder, {place}; {step}")
    conformance = [key.partition("/")[2] for key in keys_in(folder / CONFORMANCE)]
    if not conformance and ((folder / CONFORMANCE).exists() or not run.experiments):
        raise PlatformError(f"{folder} ended before it had a result; {step}")
    check_whole(folder)
    return Shard(run, [each.name for each in run.experiments if each.rounds], conformance)


def check_alike(one: Run, other: Run) -> None:
    """Raise PlatformError unless two runs tested the same thing by the same promises."""
    step = "combine only runs of one commit, target and configuration"
    first, second = what_was_tested(one), what_was_tested(other)
    for name in first | second:
        both = [each.get(name, NO_VERSION if name.startswith("versions.") else "nothing") for each in (first, second)]
        if both[0] != both[1] and NO_VERSION not in both:
            values = f"{both[0][:60]!r} and {both[1][:60]!r}"
            raise PlatformError(f"{one.folder} and {other.folder} differ in {name} ({values}): {step}")
    if not _agree(_promises(one), _promises(other)):
        raise PlatformError(f"{one.folder} and {other.folder} differ in their promises ({PROMISES}): {step}")
    if not _agree(_promises(one, ASKED_PROMISES), _promises(other, ASKED_PROMISES)):
        step = "run `chaosblink report` on both with the same --promises, or without"
        raise PlatformError(f"{one.folder} and {other.folder} were judged by different promises: {step}")


def what_was_tested(run: Run) -> dict[str, str]:
    """Return the facts of run.json that must be the same in all shards, by their dotted names."""
    facts = pairs({key: run.facts.get(key) for key in ALIKE if key in run.facts})
    return {name: value for name, value in facts if name not in GENERATED}


def _promises(run: Run, file: str = PROMISES) -> list[promises.Promise]:
    return promises.read(run.folder / file) if (run.folder / file).exists() else []


def _agree(ones: list[promises.Promise], others: list[promises.Promise]) -> bool:
    """Return whether two runs promise the same. A run of a platform file has only the promises of its experiments."""
    both = _named(ones) & _named(others)

    def about_both(own: list[promises.Promise]) -> set[tuple[str, str]]:
        return {(each.id, name) for each in own for name in both.intersection(each.experiments)}

    terms = {each.id: replace(each, experiments=[]) for each in ones}
    same_terms = all(replace(each, experiments=[]) == terms[each.id] for each in others if each.id in terms)
    return bool(ones) == bool(others) and same_terms and about_both(ones) == about_both(others)


def _named(own: list[promises.Promise]) -> set[str]:
    return {name for each in own for name in each.experiments}


def _all_promises(shards: Sequence[Shard], file: str = PROMISES) -> list[promises.Promise]:
    """Return each promise once, with its experiments in all shards."""
    by_id: dict[str, promises.Promise] = {}
    for promise in (each for shard in shards for each in _promises(shard.run, file)):
        experiments = by_id.setdefault(promise.id, promise).experiments
        experiments += [name for name in promise.experiments if name not in experiments]
    return list(by_id.values())


def _plan(shards: Sequence[Shard], absent: Sequence[str]) -> PlanFacts:
    """Return one plan with all rounds. An absent experiment gets a planned round, which is then judged as missing."""
    rounds = [entry for shard in shards for entry in shard.run.plan["rounds"]]
    where = _platform_options(str(rounds[0].get("command", ""))) if rounds else []
    for name in absent:
        command = shlex.join(["chaosblink", "run", name, *where])
        rounds.append({"experiment": name, "round": 1, "folder": f"{name}/round-01", "command": command})
    ran = {*absent, *(name for shard in shards for name in shard.ran)}
    left_out = {each.name: each.not_run for shard in shards for each in shard.run.experiments if each.name not in ran}
    plan: PlanFacts = {"seed": None, "rounds": rounds, "not_run": left_out}
    if stopped := [why for shard in shards if (why := shard.run.plan.get("stopped"))]:
        plan["stopped"] = stopped[0]
    return plan


def _platform_options(command: str) -> list[str]:
    """Return the words of a round's command that name its platform."""
    with suppress(ValueError):  # a quote is not closed
        return [word for pair in pairwise(shlex.split(command)) if pair[0] in PLATFORM_OPTIONS for word in pair]
    return []


def _facts(shards: Sequence[Shard]) -> dict[str, Any]:
    """Return run.json: what all shards have in common, and the rest under `shards`."""
    every = [shard.run.facts for shard in shards]
    common = {
        key: value
        for key, value in every[0].items()
        if key in ALIKE or (key not in OWN and all(facts.get(key) == value for facts in every))
    }
    options = [facts.get("options") or {} for facts in every]
    slow_machine = [own.get("slow_machine") for own, shard in zip(options, shards, strict=True) if shard.ran]
    by_shard = {
        str(number): {"folder": shard.run.folder.resolve().name, "experiments": shard.ran}
        | {key: value for key, value in shard.run.facts.items() if key not in common}
        for number, shard in enumerate(shards, 1)
    }
    return common | {
        "wall": every[0].get("wall"),
        "seed": [facts.get("seed") for facts in every],
        "duration_s": round(sum(_seconds(shard.run) for shard in shards), 1),
        "options": _joined(options)
        | ({"slow_machine": all(slow_machine)} if any(slow_machine) else {})
        | {flag: any(own.get(flag) for own in options) for flag in ("strict", "weakened")},
        "versions": _joined([facts.get("versions") or {} for facts in every], ignored=NO_VERSION),
        "machine": _joined([facts.get("machine") or {} for facts in every]),
        "warnings": list(dict.fromkeys(warning for shard in shards for warning in warnings(shard.run))),
        SHARDS: by_shard,
    }


def _joined(tables: Sequence[dict[str, Any]], ignored: Any = None) -> dict[str, Any]:
    """Return one table with the value on which all agree, or else a list of the different values."""
    joined = {}
    for key in dict.fromkeys(key for table in tables for key in table):
        values = [table[key] for table in tables if table.get(key, ignored) != ignored] or [ignored]
        items = [item for value in values for item in (value if isinstance(value, list) else [value])]
        different = [item for number, item in enumerate(items) if item not in items[:number]]
        joined[key] = values[0] if all(value == values[0] for value in values) else different
    return joined


def _seconds(run: Run) -> float:
    """Return how long a shard took by its own clock, which cannot be compared with that of another shard."""
    duration_s, began = run.facts.get("duration_s"), run.facts.get("monotonic_ns")
    if isinstance(duration_s, int | float):
        return duration_s
    if not isinstance(began, int):
        return 0
    ended = began
    for file in run.folder.glob(f"*/round-*/{TIMELINE}"):
        with suppress(HistoryError, OSError):  # the round's verdicts report it
            ended = max([ended, *(event.at for event in read_events(file))])
    return (ended - began) / 1e9


def _copy(source: Path, copy: Path) -> None:
    """Copy a folder without its permissions, which may be read-only; links inside it stay links."""
    if not source.is_dir():
        return
    copy.mkdir(exist_ok=True)
    for entry in source.iterdir():
        if entry.is_dir() and not entry.is_symlink():
            _copy(entry, copy / entry.name)
        else:
            shutil.copyfile(entry, copy / entry.name, follow_symlinks=False)
