"""Measures one round (one injected fault) for the report: each client's outage, the losses, and how users were served.

The fault took effect at `t0` (ns). A client is known by its path, such as `postgresql/fresh` or `login`; those of the
user's own applications begin with USER_PATH_PREFIX. Locust makes the background load. A stock client is a client
library with its default settings, and its operations are in `recorded.applications`.

`recorded` is the round as it was read from its folder, and `recorded.settings` is its round.json. The report first
calls `readable_parts`, and passes its result to `measure_round`. That only gathers figures: other modules compute most.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import KW_ONLY, dataclass, field, replace
from typing import Any, NamedTuple

from chaosblink.history import LOCUST_PATH, USER_LOCUSTFILE_PATH, USER_PATH_PREFIX, Operation, store_of
from chaosblink.judgement.checkers import maintenance
from chaosblink.judgement.checkers.client_outage import Outage, outage_of
from chaosblink.judgement.checkers.failover import leader_only_restarted
from chaosblink.judgement.checkers.late_clients import describe_client_lateness
from chaosblink.judgement.checkers.leaders import all_two_leader_periods
from chaosblink.judgement.checkers.logins import LoginCounts, count_logins
from chaosblink.judgement.checkers.machine import MachineState, machine_state
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.server_copies import WriteTally
from chaosblink.judgement.checkers.two_leader_period import TwoLeaderPeriod
from chaosblink.judgement.impact.served import (
    LockedOut,
    ServiceFigures,
    count_people_by_outcome,
    locked_out_visits,
    measure_service,
)
from chaosblink.judgement.impact.stages import Recovery, has_leader, recovery_of
from chaosblink.judgement.impact.store_figures import StoreFigures, figures_of_stores
from chaosblink.recording.clients import build_clients
from chaosblink.recording.computed_once import computed_once
from chaosblink.recording.files import JOURNAL, LOCUST_REQUESTS, read_object
from chaosblink.recording.stock_writes import count_unverifiable_writes

KindsOfWrites = Callable[[Round], tuple[dict[str, WriteTally], bool]]
"""A product's function that returns a round's `kinds_of_writes` and `only_confirmed`; see `MeasuredRound`."""


@dataclass(frozen=True, slots=True)
class PathFigures:
    """The operations of one path in one round, counted by outcome."""

    path: str
    focus: bool
    """Whether the experiment is mainly about this path. By default, these are the store under fault and the logins."""
    interval_ms: float | None
    total: int
    acknowledged: int
    failed: int
    unknown: int
    outage: Outage | None
    """None if the round has no t0, because no fault was seen to take effect."""
    writes: bool = True
    """Whether it wrote anything."""


class PathError(NamedTuple):
    """How many operations of a path went wrong alike."""

    path: str
    outcome: str
    reason: str
    operations: int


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
    """The acknowledged, lost and wrong writes of each store (a replicated database)."""
    recovery: Recovery | None
    """The stages of the failover; None without a t0, and for a user's maintenance."""
    logins: LoginCounts | None
    redundant_ms: float | None
    """How long it took until every server was back."""
    errors: list[PathError]
    """The most frequent comes first."""
    disturbed: str
    """How our own clients fell behind; empty if they did not."""
    residue: list[str]
    """What the fault left behind after its undo."""
    machine: MachineState | None = None
    only_restarted: bool = False
    """Whether the old leader came back before any other took over."""
    _: KW_ONLY
    kinds_of_writes: dict[str, WriteTally] = field(default_factory=dict)
    """Counts for each kind of write that the product tells apart."""
    only_confirmed: bool = False
    """Whether the promises cover only the writes that a replica confirmed."""
    served: ServiceFigures = field(default_factory=ServiceFigures)
    """How well clients were served apart from their outage, such as whether they stayed slow."""
    overlaps: list[TwoLeaderPeriod] = field(default_factory=list)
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
        """Return the longest outage of the paths in focus, for sorting: infinite if it never ended, -1 if none."""
        outages = [path.outage for path in self.paths if path.focus and path.outage]
        return max((outage.ms if outage.ended else float("inf") for outage in outages), default=-1.0)


def wrote_to_a_store(rounds: Sequence[MeasuredRound]) -> bool:
    """Return whether we wrote to a store ourselves. Its figures then stand apart from those of the application."""
    return any(not each.store.startswith(USER_PATH_PREFIX) for one in rounds for each in one.stores)


def sent_rates(recorded: Round) -> dict[str, float]:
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


def measure_round(
    recorded: Round, journal: dict[str, Any], missing: list[str], count_kinds_of_writes: KindsOfWrites
) -> MeasuredRound:
    """Return the figures of a round from `readable_parts`. Without a t0, none is about the fault."""
    # Operations are counted in `shown`, which lacks each client's start-up. All other figures use the whole recording.
    shown = since_first_success(recorded)
    locust = recorded.clients.get(LOCUST_PATH)
    paths = [_path_figures(recorded, path, shown.operations_on(path)) for path in shown.recorded_paths]
    operations = [*shown.operations, *(locust.operations if locust else ())]
    # `said` is the server's own error message, and `reason` is our word for the error.
    errors = Counter((op.path, op.outcome, op.said or op.reason) for op in operations if op.outcome != "ok")
    redundant_ms = recorded.settings.get("redundant_ms")
    kinds_of_writes, only_confirmed = count_kinds_of_writes(recorded)
    without_fault = MeasuredRound(
        recorded=shown,
        journal=journal,
        missing=missing,
        paths=sorted(paths, key=lambda each: (not each.focus, each.path == "login", each.path)),
        stores=figures_of_stores(recorded),
        recovery=None,
        logins=None,
        redundant_ms=float(redundant_ms) if isinstance(redundant_ms, int | float) else None,
        errors=[PathError(*error, count) for error, count in errors.most_common()],
        disturbed=describe_client_lateness(recorded),
        residue=[str(one) for one in recorded.settings.get("residue") or []],
        kinds_of_writes=kinds_of_writes,
        only_confirmed=only_confirmed,
        overlaps=all_two_leader_periods(recorded),
        sent=sent_rates(recorded),
        not_looked_for=count_unverifiable_writes(recorded.applications),
    )
    if (t0 := recorded.t0) is None:
        return without_fault
    # `recorded.clients` lacks the libraries that the user's applications do not use.
    libraries = {op.path for op in recorded.applications} & recorded.clients.keys()
    is_maintenance = maintenance.maintenance_data(recorded)  # the user's own command, which has no single failover
    return replace(
        without_fault,
        recovery=None if is_maintenance else recovery_of(recorded),
        logins=count_logins(recorded),
        machine=machine_state(recorded),
        only_restarted=has_leader(recorded) and leader_only_restarted(recorded),
        served=measure_service(recorded),
        people=count_people_by_outcome(recorded),
        libraries={path: outage_of(recorded.clients[path], t0).ms for path in libraries},
        locked_out=locked_out_visits(recorded),
    )


def readable_parts(recorded: Round) -> tuple[Round, dict[str, Any], list[str]]:
    """Return the round without Locust's recording if that is damaged, its journal, and which files cannot be used."""
    problems = dict(recorded.problems)
    if recorded.load is None and recorded.with_logins:
        problems[LOCUST_REQUESTS] = f"{LOCUST_REQUESTS} is missing"
    try:
        recorded.clients.get(LOCUST_PATH)  # the first access parses Locust's recording
    except (KeyError, TypeError) as error:
        problems[LOCUST_REQUESTS] = f"{LOCUST_REQUESTS} has an unexpected format: {error!r}"
        recorded = replace(recorded, load=None)
    ran_in_toolkit = recorded.settings.get("toolkit", True)
    journal = read_object(recorded.folder / JOURNAL, problems) if ran_in_toolkit else {}
    missing = list(problems.values())
    if not recorded.folder.is_dir():
        missing = [f"{recorded.experiment}/{recorded.folder.name} was planned and is missing"]
    return recorded, journal, missing


@computed_once
def since_first_success(recorded: Round) -> Round:
    """Return the round without what each client did before its first success, if that came before the fault.

    Until then, the client was signing in or making its table, which says nothing about the platform.
    """
    # `build_clients` groups the operations by path, as the checkers see them: one that was too slow is no success.
    clients = build_clients(recorded.settings.get("paths", {}), recorded.operations, stock=(), requests=())
    operations: list[Operation] = []
    shown_clients = dict(recorded.clients)
    for path, client in clients.items():
        successes_before_fault = (
            op.start for op in client.operations if op.outcome == "ok" and op.start < (recorded.t0 or 0)
        )
        first_success = next(successes_before_fault, 0)
        operations += _since(client.operations, first_success)
        whole = shown_clients[path]
        if whole.operations and whole.operations[0].start < first_success:
            shown_clients[path] = replace(whole, operations=_since(whole.operations, first_success))
    shown = replace(recorded, operations=operations)
    shown.clients = shown_clients  # most are the same, and keep the outages that have been computed
    return shown


def _since(operations: Sequence[Operation], start: int) -> list[Operation]:
    return [op for op in operations if op.start >= start]


def _path_figures(recorded: Round, path: str, operations: list[Operation]) -> PathFigures:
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
