"""One recorded round, loaded from its folder: the input of every checker."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path
from typing import Any

from chaosblink.history import (
    APPLICATIONS,
    ARRIVALS,
    BEHIND,
    CACHE_USE,
    CONFIRMED,
    FORM_LOGINS,
    HOLD,
    IN_SETS,
    LOCUST,
    METRICS,
    OWN_PATH,
    PATIENT,
    PLAIN,
    RESTORED,
    SESSIONS,
    STOCK_READS,
    TRANSFERS,
    Arrival,
    Event,
    EventRead,
    FinalRead,
    HistoryError,
    Operation,
    Transfer,
    read_arrivals,
    read_event_reads,
    read_events,
    read_final_reads,
    read_operations,
    read_requests,
    read_transfers,
    store_of,
)
from chaosblink.judgement.checkers.clients import Client, by_path, gathered
from chaosblink.judgement.checkers.stock_writes import looked_for, merged
from chaosblink.judgement.checkers.unseen import locked_out, without_bypasses
from chaosblink.recording.releases import implied
from chaosblink.recording.round_facts import RoundFacts

HISTORY, TIMELINE = "history.jsonl", "timeline.jsonl"
FINAL_READS, EVENT_READS, LOAD = "final_reads.jsonl", "event_reads.jsonl", "logins.jsonl"
JOURNAL, READINESS = "journal.json", "readiness.json"
ADDED = (APPLICATIONS, SESSIONS, METRICS, TRANSFERS, JOURNAL, CACHE_USE, FORM_LOGINS, HOLD, STOCK_READS, READINESS)
"""Files that early releases did not record or judge. `records` in run.json lists those that a run has."""
T0 = "t0"
"""What a checker may need: files of the round, and the moment at which the fault hit."""


@dataclass
class Round:
    """A round as its files record it; `problems` maps a file's name to why it cannot be used."""

    experiment: str
    number: int
    folder: Path
    settings: RoundFacts = field(default_factory=lambda: RoundFacts())
    operations: list[Operation] = field(default_factory=list)
    events: list[Event] = field(default_factory=list)
    final_reads: list[FinalRead] = field(default_factory=list)
    event_reads: list[EventRead] = field(default_factory=list)
    applications: list[Operation] = field(default_factory=list)
    sessions: list[Operation] = field(default_factory=list)
    metrics: list[Event] = field(default_factory=list)
    restored: list[FinalRead] = field(default_factory=list)
    transfers: list[Transfer] = field(default_factory=list)
    load: list[dict[str, Any]] | None = None
    """The load generator's requests; None if its file is missing, as it may be in a copy of a run."""
    problems: dict[str, str] = field(default_factory=dict)
    patient: list[Operation] = field(default_factory=list)
    """The writes of the patient paths. They are not timed, so `operations` and `paths` leave them out."""
    excused: frozenset[str] = frozenset()
    """The ids of operations to count as good when testing whether a slow machine explains a broken promise."""
    stock_written: list[Operation] = field(default_factory=list)
    """The stock clients' acknowledged writes that we looked for on the servers. `final_reads` has those found."""
    arrivals: list[Arrival] = field(default_factory=list)
    """Locust's people, if they arrived at a rate."""

    @property
    def written(self) -> list[Operation]:
        """Every write that the final reads are compared with, whichever client made it."""
        return [*self.probed, *map(self.as_promised, self.stock_written)]

    @property
    def probed(self) -> list[Operation]:
        """Every write of the round's own writers, timed or patient."""
        return [op for op in (*map(self.as_promised, self.operations), *self.patient) if op.writes]

    def as_promised(self, timed: Operation) -> Operation:
        """Return a timed client's write, moved to the path of plain writes if only confirmed writes are promised."""
        store = store_of(timed.path)
        is_plain = f"{store}/{CONFIRMED}" in self.settings.get("patient_paths", ())
        return replace(timed, path=f"{store}/{PLAIN}") if is_plain else timed

    @property
    def component(self) -> str:
        """The component under fault."""
        return str(self.settings.get("component", ""))

    @property
    def one_set(self) -> bool:
        """Whether no store has a second set."""
        return bool(self.settings.get("one_set"))

    @property
    def with_logins(self) -> bool:
        """Whether users logged in during the round."""
        return bool(self.settings.get("under_load", True))

    @property
    def repeats(self) -> int | None:
        """The number of the round that this one repeats; None for a planned round."""
        return self.settings.get("repeats")

    @cached_property
    def t0(self) -> int | None:
        """When the fault took effect (ns), None if the timeline has no such event."""
        return next((event.at for event in self.faults("bitten")), None)

    @property
    def journal(self) -> dict[str, Any]:
        """The Chaos Toolkit's journal, read on demand; empty if there is none."""
        return _object(self.folder / JOURNAL) if (self.folder / JOURNAL).is_file() else {}

    @property
    def hit_at(self) -> int:
        """`t0` as an int, for checkers that list T0 among their needs."""
        assert self.t0 is not None
        return self.t0

    def killed_at(self, instance: str) -> int:
        """Return when the first fault killed this instance (ns), or t0 if it did not. Victims die one by one."""
        deaths = {victim["instance"]: victim.get("gone_at") for victim in self.proof.get("victims", [])}
        return deaths.get(instance) or self.hit_at

    @property
    def unsure(self) -> int:
        """How much later than recorded the first fault may have hit (ns), as an agent's clock is only known roughly."""
        bracket = self.proof.get("bracket") or {"earliest": 0, "latest": 0}
        return int(bracket["latest"] - bracket["earliest"])

    @property
    def proof(self) -> dict[str, Any]:
        """The proof that the first fault hit; empty if the timeline has none."""
        return next((event.data.get("proof") for event in self.faults("bitten")), None) or {}

    @property
    def set_number(self) -> str:
        """The set under fault: `2` for the selector `cache/master@2`. Without `@`, it is the round's `set`, or 1."""
        named = str(self.settings.get("selector", "")).partition("@")[2].partition(":")[0]
        return named or str(self.settings.get("set", "1"))

    @property
    def led(self) -> str:
        """The component whose leaders the fault may change: for a pooler or an elector, the store behind it."""
        return str(self.settings.get("led") or BEHIND.get(self.component, self.component))

    @property
    def store(self) -> str:
        """The store under fault as paths and final reads call it, with the number of its set if it has sets."""
        return f"{self.led}-{self.set_number}" if self.led == IN_SETS else self.led

    @property
    def reverted(self) -> int | None:
        """When the last of the round's faults was reverted (ns), None if the timeline has no such event."""
        return max((event.at for event in self.faults("reverted")), default=None)

    @property
    def undone_at(self) -> int | None:
        """When we began to undo a fault that was held until the clients were served (ns); None for any other fault.

        If the fault's time to live expired first, this is the time of that revert.
        """
        if (until := self.settings.get("held_until")) is None:
            return None
        return min([int(until), *(event.at for event in self.faults("reverted"))])

    def faults(self, event: str) -> list[Event]:
        """Return fault events by name, in order of time."""
        return [known for known in self.events if known.kind == "fault" and known.data.get("event") == event]

    def paths(self, focus: bool | None = None) -> list[str]:
        """Return the paths of round.json. With `focus`, return only those in focus (True) or out of focus (False)."""
        known = self.settings.get("paths", {})
        return [name for name, path in known.items() if focus is None or bool(path.get("focus")) is focus]

    def stores(self, which: str) -> list[str]:
        """Return the stores that this round's clients write to, selected by `which`.

        `which` is `under-fault`, `bystanders`, `all`, or a list of kinds such as `a,b`. The user's own application is
        selected only by its name, such as `http-orders`.
        """
        if which.startswith(OWN_PATH):
            return [which] if which in map(store_of, self.paths()) else []
        written = sorted({store_of(path) for path in self.paths() if path != "login" and not path.startswith(OWN_PATH)})
        if which not in ("under-fault", "bystanders", "all"):
            return [store for store in written if store.partition("-")[0] in which.split(",")]
        return [store for store in written if which == "all" or (store == self.store) == (which == "under-fault")]

    def named(self, template: str) -> str:
        """Fill in `{store}`, `{component}` and `{set}` in a path of promises.yaml."""
        return template.format(store=self.store, component=self.component, set=self.set_number)

    @property
    def recorded_paths(self) -> list[str]:
        """Return the paths with at least one recorded operation."""
        return list(self._by_path)

    def on(self, path: str) -> list[Operation]:
        """Return a path's operations in the order of their start."""
        return self._by_path.get(path, [])

    @cached_property
    def _by_path(self) -> dict[str, list[Operation]]:
        return by_path(self.operations)

    @cached_property
    def clients(self) -> dict[str, Client]:
        """The probers, stock clients and Locust by path. They decide availability, while `written` decides loss."""
        paths = self.settings.get("paths", {})
        return gathered(paths, self.operations, self.applications, self.load or (), self.excused, bool(self.arrivals))

    def users_of(self, path: str) -> list[Client]:
        """Return the clients that a promise about this path covers; for logins, that includes Locust."""
        own = self.clients.get(path, Client(path, []))
        return [own, self.clients[LOCUST]] if path == "login" and LOCUST in self.clients else [own]

    def lacks(self, *needs: str) -> str:
        """Return why the round cannot be judged: a needed file is unusable, or t0 is unknown. Empty if it can."""
        found = dict.fromkeys(self.problems[name] for name in ("round.json", *needs) if name in self.problems)
        return "; ".join(found) or ("it was not recorded when the fault hit" if T0 in needs and self.t0 is None else "")


def load(folder: Path, experiment: str = "", number: int = 0) -> Round:
    """Read a round's folder. A missing or unreadable file is noted in `problems` and raises no error."""
    recorded = Round(experiment or folder.parent.name, number or _number(folder), folder)
    recorded.settings = _read(recorded, "round.json", _object, {})
    if original := _original_of(folder, recorded.settings):
        why = f"{folder.name} is a copy of {original}, so this round is missing"
        return replace(recorded, settings={}, problems={"round.json": why})
    recorded.settings = implied(recorded.settings) | recorded.settings
    if (folder / HOLD).exists():
        recorded.settings["held_until"] = _read(recorded, HOLD, _object, {}).get("until")
    if (folder / READINESS).exists():
        recorded.settings["readiness"] = _read(recorded, READINESS, _object, {})
    recorded.operations = _read(recorded, "history.jsonl", read_operations, [])
    recorded.events = _read(recorded, "timeline.jsonl", read_events, [])
    recorded.final_reads = _read(recorded, "final_reads.jsonl", read_final_reads, [])
    recorded.arrivals = _added(recorded, ARRIVALS, read_arrivals)
    recorded.load = _read(recorded, LOAD, read_requests, []) if (folder / LOAD).exists() else None
    recorded.applications = _added(recorded, APPLICATIONS, read_operations)
    stock_reads = _added(recorded, STOCK_READS, read_final_reads)
    recorded.stock_written = looked_for(recorded.applications, stock_reads)
    recorded.final_reads = merged(recorded.final_reads, stock_reads, recorded.stock_written)
    recorded.sessions = _added(recorded, SESSIONS, read_operations)
    recorded.metrics = _added(recorded, METRICS, read_events)
    recorded.event_reads = _added(recorded, EVENT_READS, read_event_reads)
    recorded.restored = _added(recorded, RESTORED, read_final_reads)
    recorded.transfers = _added(recorded, TRANSFERS, read_transfers)
    if recorded.settings.get("patient_paths") or (folder / PATIENT).exists():
        recorded.patient = _read(recorded, PATIENT, read_operations, [])
    if unseen := recorded.settings.get("unseen"):
        recorded.excused = locked_out([*recorded.operations, *recorded.applications], unseen)
        recorded.patient = without_bypasses(recorded.patient, unseen, recorded.t0 or 0)
    if recorded.settings.get("own_trouble") or _is_cut_short(recorded):  # an unrecorded id may still be ours
        known = {op.id for op in recorded.written}
        recorded.final_reads = [replace(one, ids=[x for x in one.ids if x in known]) for one in recorded.final_reads]
    return recorded


def _is_cut_short(recorded: Round) -> bool:
    """Return whether a recording of writes has fewer lines than when the round ended."""
    ends, held = recorded.settings.get("ends", {}), {HISTORY: recorded.operations, PATIENT: recorded.patient}
    return any(name in ends and len(operations) < ends[name][0] for name, operations in held.items())


def superseded(attempts: Iterable[Round]) -> set[int]:
    """Return the numbers of an experiment's rounds whose times say nothing about the platform.

    Our own trouble has spoilt them, or they were untimed and have a sound repeat.
    """
    found: set[int] = set()
    earlier: dict[int, list[int]] = {}
    for each in attempts:
        numbers = earlier.setdefault(each.repeats or each.number, [])
        if each.settings.get("own_trouble"):
            found.add(each.number)
        elif each.settings.get("retimes"):
            found.update(numbers)
        numbers.append(each.number)
    return found


def _original_of(folder: Path, settings: Mapping[str, Any]) -> str:
    """Return the folder of the run whose round this one is a copy of; empty if it is no copy.

    No two rounds begin in the same nanosecond. If both name their own folder, the first is taken for the original.
    """
    named, began = Path(str(settings.get("folder", ""))), settings.get("monotonic_ns")
    if began is None or not named.parts:
        return ""
    earlier = (Path(*each.parts[-2:]) for each in sorted(folder.parent.glob("round-*")) if each.name < folder.name)
    for original in (*([] if named.parts == folder.parts[-2:] else [named]), *earlier):
        with suppress(HistoryError, OSError, ValueError):
            its = _object(folder.parent.parent / original / "round.json")
            if (its.get("monotonic_ns"), its.get("folder")) == (began, str(original)):
                return str(original)
    return ""


def _number(folder: Path) -> int:
    digits = folder.name.rpartition("-")[2]
    return int(digits) if digits.isdigit() else 0


def _read(recorded: Round, name: str, reader: Callable[[Path], Any], nothing: Any) -> Any:
    file = recorded.folder / name
    if not file.is_file():
        gone = name if recorded.folder.is_dir() else "the round's folder"
        recorded.problems[name] = f"{gone} is missing"
        return nothing
    try:
        return reader(file)
    except (HistoryError, OSError, ValueError) as error:
        recorded.problems[name] = f"{name} cannot be read: {error}"
        return nothing


def _added(recorded: Round, name: str, reader: Callable[[Path], list[Any]]) -> list[Any]:
    """Return the content of an optional file. A missing file gives an empty list and is not a problem."""
    return _read(recorded, name, reader, []) if (recorded.folder / name).exists() else []


def _object(file: Path) -> dict[str, Any]:
    content = json.loads(file.read_text(encoding="utf-8"))
    if not isinstance(content, dict):
        raise HistoryError(f"{file.name} is not a JSON object")
    return content
