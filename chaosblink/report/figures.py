"""The figures of an experiment and its rounds, as the page shows them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any

from chaosblink.history import LOCUST, Operation
from chaosblink.judgement.checkers.clients import gathered
from chaosblink.judgement.checkers.coverage import _lateness
from chaosblink.judgement.checkers.durability import DIRECTLY, LEADERS, Tally, durability
from chaosblink.judgement.checkers.failover import only_restarted
from chaosblink.judgement.checkers.leaders import TwoLeaders, two_leaders
from chaosblink.judgement.checkers.logins import Logins, logins
from chaosblink.judgement.checkers.outage import Outage, outage_of
from chaosblink.judgement.checkers.rounds import LOAD, Round, store_of
from chaosblink.judgement.machine import Machine, measured
from chaosblink.judgement.recorded_run import Run, RunExperiment, StoredRounds, outline, read_object
from chaosblink.report._overview.maintenance import Watched, watched
from chaosblink.report._overview.stated_load import sent
from chaosblink.report.evidence import Evidence, evidence
from chaosblink.report.offered import _locked_out, _LockedOut, people
from chaosblink.report.recovery import Blame, Course, blame, course, has_leader
from chaosblink.report.served import Served, served
from chaosblink.report.staged import Hit, hits
from chaosblink.report.verdict_view import class_of, title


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


@dataclass(frozen=True, slots=True)
class StoreFigures:
    """One store after recovery: the most any server lacks or has too much; None if no leader was read fully."""

    store: str
    acknowledged: int
    lost: int | None
    phantom: int | None
    duplicate: int | None
    why: str = ""
    lost_directly: int = 0
    """How many of the lost writes were those of our direct writer."""


@dataclass(frozen=True, slots=True)
class RoundFigures:
    """Everything the page shows of one round; `errors` are (path, outcome, reason, count), most frequent first.

    `recorded` begins with each client's first success, `journal` is the Chaos Toolkit's journal.json, and `missing`
    says which files cannot be used.
    """

    recorded: Round
    journal: dict[str, Any]
    missing: list[str]
    paths: list[PathFigures]
    stores: list[StoreFigures]
    blame: Blame | None
    logins: Logins | None
    redundant_ms: float | None
    errors: list[tuple[str, str, str, int]]
    disturbed: str
    residue: list[str]
    machine: Machine | None = None
    only_restarted: bool = False
    hits: list[Hit] = field(default_factory=list)
    kinds_of_writes: dict[str, Tally] = field(default_factory=dict)
    only_confirmed: bool = False
    """Whether the promises cover only the writes that a replica confirmed."""
    served: Served = field(default_factory=Served)
    overlaps: list[TwoLeaders] = field(default_factory=list)
    course: Course = field(default_factory=Course)
    evidence: Evidence = field(default_factory=Evidence)
    people: Counter[str] = field(default_factory=Counter)
    """Locust's arriving people, by what became of them."""
    maintenance: Watched | None = None
    sent: dict[str, float] = field(default_factory=dict)
    """The requests a second that each source of load really sent."""
    libraries: dict[str, float] = field(default_factory=dict)
    """The ms without service of each stock client."""
    locked_out: _LockedOut = field(default_factory=_LockedOut)

    @property
    def name(self) -> str:
        """Return `round 04 (repeats 2)`, from the folder's name, without a break before the number."""
        repeats = f" (repeats {self.recorded.repeats})" if self.recorded.repeats else ""
        return self.recorded.folder.name.replace("round-", "round\u00a0") + repeats

    @property
    def false_starts(self) -> list[str]:
        """Return why earlier starts of this round ended before their fault."""
        return [str(why) for why in self.recorded.settings.get("false_starts") or ()]

    def worst_ms(self) -> float:
        """Return the longest outage of the paths in focus, ms; a path that never came back is longest of all."""
        outages = [one.outage for one in self.paths if one.focus and one.outage]
        return max((float("inf") if found.whole_ms is None else found.whole_ms for found in outages), default=-1.0)


@dataclass(frozen=True, slots=True)
class ExperimentFigures:
    """An experiment's rounds in order; `title` and `description` are those of its Chaos Toolkit file."""

    name: str
    title: str
    description: str
    rounds: list[RoundFigures]


@dataclass(frozen=True, slots=True)
class _MeasuredRounds(StoredRounds):
    """Rounds that keep their figures once they were read, by their position."""

    found: dict[int, RoundFigures] = field(default_factory=dict)

    def __iter__(self) -> Iterator[Round]:
        for position, recorded in enumerate(StoredRounds.__iter__(self)):
            yield recorded
            if position not in self.found:
                with suppress(Exception):  # it must not stop the judgement, and `measure` raises it again
                    self.found[position] = _without_recordings(figures(recorded))


def measured_in_passing(run: Run) -> Run:
    """Return the same run, whose rounds `measure_run` need not read again once they were judged."""
    experiments = [
        replace(each, rounds=_MeasuredRounds(each.rounds.places)) if isinstance(each.rounds, StoredRounds) else each
        for each in run.experiments
    ]
    return replace(run, experiments=experiments)


def measure_run(run: Run) -> tuple[Run, list[ExperimentFigures]]:
    """Read every round once; return the run with the outlines of its rounds, and each experiment's figures."""
    experiments = [measure(experiment) for experiment in run.experiments if experiment.rounds]
    outlines = [RunExperiment(each.name, [one.recorded for one in each.rounds]) for each in experiments]
    return replace(run, experiments=outlines), experiments


def measure(experiment: RunExperiment) -> ExperimentFigures:
    """Return the figures of every round without its recordings, and the title and description that it ran with."""
    stored = experiment.rounds
    known = stored.found if isinstance(stored, _MeasuredRounds) else {}
    rounds = [known.get(at) or _without_recordings(figures(stored[at])) for at in range(len(stored))]
    ran = [one.journal.get("experiment") or {} for one in rounds]
    titles = [str(each["title"]) for each in ran if each.get("title")]
    named = titles[0] if titles else title(experiment.name)
    texts = [text for each in ran if (text := str(each.get("description") or "").strip()) not in ("", named)]
    return ExperimentFigures(experiment.name, named, texts[0] if texts else "", rounds)


def _without_recordings(one: RoundFigures) -> RoundFigures:
    journal = one.journal
    if journal.get("status") == "completed":  # its steps only explain why a round stopped
        ran = journal.get("experiment") or {}
        journal = {"experiment": {key: ran.get(key) for key in ("title", "description")}}
    return replace(one, recorded=outline(one.recorded), journal=journal)


def figures(recorded: Round) -> RoundFigures:
    """Return the figures of a round, as far as its files allow."""
    recorded, journal, missing = _readable(recorded)
    shown, t0, load = since_first_success(recorded), recorded.t0, recorded.clients.get(LOCUST)
    paths = [_path(recorded, path, shown.on(path)) for path in shown.recorded_paths]
    paths.sort(key=lambda one: (not one.focus, one.path == "login", one.path))
    redundant = recorded.settings.get("redundant_ms")
    up = next((one.outage.recovered_at for one in paths if one.path == "login" and one.outage), None)
    operations = [*shown.operations, *(load.operations if load else ())]
    errors = Counter((one.path, one.outcome, one.said or one.reason) for one in operations if one.outcome != "ok")
    maintenance = watched(recorded)  # which has no single failover to explain
    stages = None if maintenance else blame(recorded, None if up is None or t0 is None else (up - t0) / 1e6)
    way_back = course(recorded, stages)
    return RoundFigures(
        shown,
        journal,
        missing,
        paths,
        _stores(recorded),
        stages,
        None if t0 is None else logins(recorded),
        float(redundant) if isinstance(redundant, int | float) else None,
        [(*kind, count) for kind, count in errors.most_common()],
        _lateness(recorded),
        [str(one) for one in recorded.settings.get("residue") or []],
        measured(recorded),
        t0 is not None and has_leader(recorded) and only_restarted(recorded),
        hits(recorded),
        *class_of(recorded.led).kinds_of_writes(recorded),
        served(recorded),
        two_leaders(recorded),
        way_back,
        evidence(recorded, way_back),
        Counter() if t0 is None else people(recorded),
        maintenance=maintenance,
        sent=sent(recorded),
        libraries={} if t0 is None else _libraries(recorded),
        locked_out=_LockedOut() if t0 is None else _locked_out(recorded),
    )


def _libraries(recorded: Round) -> dict[str, float]:
    paths = {op.path for op in recorded.applications} & recorded.clients.keys()
    return {path: outage_of(recorded.clients[path], recorded.hit_at).whole_at_least_ms for path in paths}


def _readable(recorded: Round) -> tuple[Round, dict[str, Any], list[str]]:
    """Return the round without a damaged load, its journal, and which files cannot be used."""
    problems = dict(recorded.problems)
    if recorded.load is None and recorded.with_logins:
        problems[LOAD] = f"{LOAD} is missing"
    try:
        recorded.clients.get(LOCUST)
    except (KeyError, TypeError) as error:
        problems[LOAD] = f"{LOAD} has an unexpected format: {error!r}"
        recorded = replace(recorded, load=None)
    journal = read_object(recorded.folder / "journal.json", problems) if recorded.settings.get("toolkit", True) else {}
    missing = list(problems.values())
    if not recorded.folder.is_dir():
        missing = [f"{recorded.experiment}/{recorded.folder.name} was planned and is missing"]
    return recorded, journal, missing


def since_first_success(recorded: Round) -> Round:
    """Return the round with its operations as they are judged, so that one that was too slow is no success.

    What a client did before it had signed in or made its table is left out: it says nothing about the platform.
    """
    clients = gathered(recorded.settings.get("paths", {}), recorded.operations, (), ())
    shown: list[Operation] = []
    for client in clients.values():
        good = (one.start for one in client.operations if one.outcome == "ok" and one.start < (recorded.t0 or 0))
        first = next(good, 0)
        shown += [one for one in client.operations if one.start >= first]
    return replace(recorded, operations=shown)


def _path(recorded: Round, path: str, operations: list[Operation]) -> PathFigures:
    settings = recorded.settings.get("paths", {}).get(path, {})
    counts = Counter(operation.outcome for operation in operations)
    interval = settings.get("interval_ms")
    return PathFigures(
        path,
        bool(settings.get("focus", store_of(path) in (recorded.store, "login"))),
        float(interval) if isinstance(interval, int | float) else None,
        len(operations),
        counts["ok"],
        counts["fail"],
        counts["unknown"],
        None if recorded.t0 is None else outage_of(recorded.clients[path], recorded.t0),
        any(operation.writes for operation in operations),
    )


def _stores(recorded: Round) -> list[StoreFigures]:
    written = {store_of(one.path) for one in recorded.operations if one.writes and "/" in one.path}
    stores = written | {read.store for read in recorded.final_reads}
    writes: dict[str, list[Operation]] = {store: [] for store in sorted(stores)}
    for one in recorded.written:
        writes.get(store_of(one.path), []).append(one)
    return [_store(recorded, store, mine) for store, mine in writes.items()]


def _store(recorded: Round, store: str, mine: list[Operation]) -> StoreFigures:
    acknowledged = sum(one.outcome == "ok" for one in mine)
    reads = [read for read in recorded.final_reads if read.store == store]
    copies = durability(mine, reads, store)
    if not any(copy.role in LEADERS for copy in copies):
        reasons = [read.why or "incomplete" for read in reads if not read.complete]
        return StoreFigures(store, acknowledged, None, None, None, "; ".join(reasons) or "no final read of a leader")
    counts = [
        (len(copy.lost + copy.lost_plain), len(copy.phantoms + copy.unwritten), len(copy.duplicates)) for copy in copies
    ]
    lost, phantom, duplicate = (max(column) for column in zip(*counts, strict=True))
    wrong = [f"{read.instance}: {read.why or 'incomplete'}" for read in reads if not read.complete]
    directly = max(copy.ways.get(DIRECTLY, 0) for copy in copies)
    return StoreFigures(store, acknowledged, lost, phantom, duplicate, "; ".join(wrong), directly)
