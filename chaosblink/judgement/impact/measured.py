"""Measures one round for the report: the outage of each path, the losses of each store, and how users were served.

A round is one injection of a fault, which took effect at `t0` (ns). A store is one replicated database. A path is one
measuring client, such as `postgresql/fresh` or `login`; those of the user's own applications begin with
USER_PATH_PREFIX. A stock client is a client library with its default settings, and its operations are in
`recorded.applications`. Locust makes the background load. After the round, we read each server's data once more: these
are the final reads.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Sequence
from dataclasses import KW_ONLY, dataclass, field, replace
from typing import Any, NamedTuple

from chaosblink.history import LOCUST_PATH, USER_LOCUSTFILE_PATH, USER_PATH_PREFIX, Operation, store_of
from chaosblink.judgement.checkers import maintenance
from chaosblink.judgement.checkers.coverage import lateness
from chaosblink.judgement.checkers.durability import DIRECTLY, LEADERS, Tally, durability
from chaosblink.judgement.checkers.failover import only_restarted
from chaosblink.judgement.checkers.leaders import TwoLeaders, two_leaders
from chaosblink.judgement.checkers.logins import Logins, logins
from chaosblink.judgement.checkers.machine import Machine, measured
from chaosblink.judgement.checkers.outage import Outage, outage_of
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.impact.served import LockedOut, Served, locked_out, people, served
from chaosblink.judgement.impact.stages import Recovery, has_leader, recovery_of
from chaosblink.recording.clients import gathered
from chaosblink.recording.files import JOURNAL, LOAD, read_object
from chaosblink.recording.stock_writes import not_looked_for

KindsOfWrites = Callable[[Round], tuple[dict[str, Tally], bool]]
"""A product's function that returns a round's `kinds_of_writes` and `only_confirmed`; see `MeasuredRound`."""


@dataclass(frozen=True, slots=True)
class PathFigures:
    """One path in one round; `outage` is None without t0, `focus` means the store under fault or the logins."""

    path: str
    focus: bool
    interval_ms: float | None
    total: int
    acknowledged: int
    failed: int
    unknown: int
    outage: Outage | None
    writes: bool = True
    """Whether it wrote anything."""


@dataclass(frozen=True, slots=True)
class StoreFigures:
    """One store after recovery: the most any server lacks or has too much; None if no leader was read fully."""

    store: str
    acknowledged: int
    lost: int | None
    phantom: int | None
    """Writes that are stored although they were refused or never sent."""
    duplicate: int | None
    why: str = ""
    """Why a server could not be read fully."""
    lost_directly: int = 0
    """How many of the lost writes went straight to the leader, past any proxy."""


class PathError(NamedTuple):
    """How many operations of a path went wrong alike."""

    path: str
    outcome: str
    reason: str
    operations: int


class Total(NamedTuple):
    """The sum of several `StoreFigures`. A store that was not read adds only to `acknowledged`."""

    acknowledged: int
    lost: int
    phantom: int
    duplicate: int


def total(stores: Collection[StoreFigures]) -> Total:
    """Add up stores, or the rounds of one store."""
    return Total(
        acknowledged=sum(store.acknowledged for store in stores),
        lost=sum(store.lost or 0 for store in stores),
        phantom=sum(store.phantom or 0 for store in stores),
        duplicate=sum(store.duplicate or 0 for store in stores),
    )


@dataclass(frozen=True)
class MeasuredRound:
    """The figures of one round. In `recorded`, each client begins with its first success."""

    recorded: Round
    journal: dict[str, Any]
    """The Chaos Toolkit's journal.json."""
    missing: list[str]
    """Which files cannot be used."""
    paths: list[PathFigures]
    stores: list[StoreFigures]
    recovery: Recovery | None
    logins: Logins | None
    redundant_ms: float | None
    """How long it took until every server was back."""
    errors: list[PathError]
    """The most frequent comes first."""
    disturbed: str
    """How our own clients fell behind; empty if they did not."""
    residue: list[str]
    """What the fault left behind after its undo."""
    machine: Machine | None = None
    only_restarted: bool = False
    """Whether the old leader came back before any other took over."""
    _: KW_ONLY
    kinds_of_writes: dict[str, Tally] = field(default_factory=dict)
    """Counts for each kind of write that the product tells apart."""
    only_confirmed: bool = False
    """Whether the promises cover only the writes that a replica confirmed."""
    served: Served = field(default_factory=Served)
    overlaps: list[TwoLeaders] = field(default_factory=list)
    """The times in which two servers led at once."""
    people: Counter[str] = field(default_factory=Counter)
    """Locust's arriving people, by what became of them."""
    libraries: dict[str, float] = field(default_factory=dict)
    """The ms without service of each stock client."""
    locked_out: LockedOut = field(default_factory=LockedOut)
    sent: dict[str, float] = field(default_factory=dict)
    """The requests a second that each source of load really sent."""
    not_looked_for: Counter[str] = field(default_factory=Counter)
    """The acknowledged writes that `stores` does not cover, by their client's path."""

    def worst_ms(self) -> float:
        """Return the longest outage of the paths in focus, ms; a path that never came back is longest of all."""
        outages = [path.outage for path in self.paths if path.focus and path.outage]
        return max((outage.ms if outage.ended else float("inf") for outage in outages), default=-1.0)


def has_a_store(rounds: Sequence[MeasuredRound]) -> bool:
    """Return whether we wrote to a store ourselves. Its figures then stand apart from those of the application."""
    return any(not each.store.startswith(USER_PATH_PREFIX) for one in rounds for each in one.stores)


def sent(recorded: Round) -> dict[str, float]:
    """Return the requests a second of Locust, of the user's paths together, and of the user's locustfile."""
    rates: dict[str, float] = {}
    for path, client in recorded.clients.items():
        source = _source_of_load(path)
        starts = [op.start for op in client.operations if not op.reason.startswith("not-sent")]
        if source and starts and starts[-1] > starts[0]:
            per_second = (len(starts) - 1) / (starts[-1] - starts[0]) * 1e9
            rates[source] = rates.get(source, 0) + per_second
    return rates


def _source_of_load(path: str) -> str:
    """Return the report's words for a source of load; empty for a path that only probes."""
    if path == LOCUST_PATH:
        return "by Locust"
    if path == USER_LOCUSTFILE_PATH:
        return "by your locustfile"
    return "to your paths" if path.startswith(USER_PATH_PREFIX) else ""


def measured_round(recorded: Round, journal: dict[str, Any], missing: list[str], kinds: KindsOfWrites) -> MeasuredRound:
    """Return the figures of a round that is `readable`. Without a t0, it has none about the time after the fault."""
    shown = since_first_success(recorded)
    load = recorded.clients.get(LOCUST_PATH)
    paths = [_path(recorded, path, shown.on(path)) for path in shown.recorded_paths]
    operations = [*shown.operations, *(load.operations if load else ())]
    errors = Counter((op.path, op.outcome, op.said or op.reason) for op in operations if op.outcome != "ok")
    redundant_ms = recorded.settings.get("redundant_ms")
    kinds_of_writes, only_confirmed = kinds(recorded)
    without_fault = MeasuredRound(
        recorded=shown,
        journal=journal,
        missing=missing,
        paths=sorted(paths, key=lambda one: (not one.focus, one.path == "login", one.path)),
        stores=_stores(recorded),
        recovery=None,
        logins=None,
        redundant_ms=float(redundant_ms) if isinstance(redundant_ms, int | float) else None,
        errors=[PathError(*error, count) for error, count in errors.most_common()],
        disturbed=lateness(recorded),
        residue=[str(one) for one in recorded.settings.get("residue") or []],
        kinds_of_writes=kinds_of_writes,
        only_confirmed=only_confirmed,
        overlaps=two_leaders(recorded),
        sent=sent(recorded),
        not_looked_for=not_looked_for(recorded.applications),
    )
    if (t0 := recorded.t0) is None:
        return without_fault
    libraries = {op.path for op in recorded.applications} & recorded.clients.keys()
    is_maintenance = maintenance.facts(recorded)  # the user's own command, which has no single failover
    return replace(
        without_fault,
        recovery=None if is_maintenance else recovery_of(recorded),
        logins=logins(recorded),
        machine=measured(recorded),
        only_restarted=has_leader(recorded) and only_restarted(recorded),
        served=served(recorded),
        people=people(recorded),
        libraries={path: outage_of(recorded.clients[path], t0).ms for path in libraries},
        locked_out=locked_out(recorded),
    )


def readable(recorded: Round) -> tuple[Round, dict[str, Any], list[str]]:
    """Return the round without Locust's recording if that is damaged, its journal, and which files cannot be used."""
    problems = dict(recorded.problems)
    if recorded.load is None and recorded.with_logins:
        problems[LOAD] = f"{LOAD} is missing"
    try:
        recorded.clients.get(LOCUST_PATH)  # the first access parses Locust's recording
    except (KeyError, TypeError) as error:
        problems[LOAD] = f"{LOAD} has an unexpected format: {error!r}"
        recorded = replace(recorded, load=None)
    ran_in_toolkit = recorded.settings.get("toolkit", True)
    journal = read_object(recorded.folder / JOURNAL, problems) if ran_in_toolkit else {}
    missing = list(problems.values())
    if not recorded.folder.is_dir():
        missing = [f"{recorded.experiment}/{recorded.folder.name} was planned and is missing"]
    return recorded, journal, missing


def since_first_success(recorded: Round) -> Round:
    """Return the round with its operations as they are judged, so that one that was too slow is no success.

    What a client did before it had signed in or made its table is left out: it says nothing about the platform.
    """
    clients = gathered(recorded.settings.get("paths", {}), recorded.operations, stock=(), requests=())
    shown: list[Operation] = []
    for client in clients.values():
        successes_before_fault = (
            op.start for op in client.operations if op.outcome == "ok" and op.start < (recorded.t0 or 0)
        )
        first_success = next(successes_before_fault, 0)
        shown += [op for op in client.operations if op.start >= first_success]
    return replace(recorded, operations=shown)


def _path(recorded: Round, path: str, operations: list[Operation]) -> PathFigures:
    settings = recorded.settings.get("paths", {}).get(path, {})
    counts = Counter(operation.outcome for operation in operations)
    interval = settings.get("interval_ms")
    return PathFigures(
        path=path,
        focus=bool(settings.get("focus", store_of(path) in (recorded.store, "login"))),
        interval_ms=float(interval) if isinstance(interval, int | float) else None,
        total=len(operations),
        acknowledged=counts["ok"],
        failed=counts["fail"],
        unknown=counts["unknown"],
        outage=None if recorded.t0 is None else outage_of(recorded.clients[path], recorded.t0),
        writes=any(operation.writes for operation in operations),
    )


def _stores(recorded: Round) -> list[StoreFigures]:
    """Return the figures of each store that was written to or read at the end."""
    # Only a path of the form `store/client` names a store.
    written_to = {store_of(op.path) for op in recorded.operations if op.writes and "/" in op.path}
    stores = written_to | {read.store for read in recorded.final_reads}
    writes_by_store: dict[str, list[Operation]] = {store: [] for store in sorted(stores)}
    for op in recorded.written:
        if (store := store_of(op.path)) in writes_by_store:
            writes_by_store[store].append(op)
    return [_store(recorded, store, writes) for store, writes in writes_by_store.items()]


def _store(recorded: Round, store: str, writes: list[Operation]) -> StoreFigures:
    """Compare a store's writes with the final read of each of its servers, and return the worst counts."""
    acknowledged = sum(op.outcome == "ok" for op in writes)
    reads = [read for read in recorded.final_reads if read.store == store]
    incomplete = [read for read in reads if not read.complete]
    copies = durability(writes, reads, store)  # one for each server that was read fully
    if not any(copy.role in LEADERS for copy in copies):
        why = "; ".join(read.why or "incomplete" for read in incomplete) or "no final read of a leader"
        return StoreFigures(store, acknowledged, lost=None, phantom=None, duplicate=None, why=why)
    return StoreFigures(
        store,
        acknowledged,
        lost=max(len(copy.lost + copy.lost_plain) for copy in copies),
        phantom=max(len(copy.phantoms + copy.unwritten) for copy in copies),
        duplicate=max(len(copy.duplicates) for copy in copies),
        why="; ".join(f"{read.instance}: {read.why or 'incomplete'}" for read in incomplete),
        lost_directly=max(copy.ways.get(DIRECTLY, 0) for copy in copies),
    )
