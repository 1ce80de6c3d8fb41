"""The figures of an experiment and its rounds, and the blame timeline of a round: from the fault to the next login."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Any

from chaosblink.components import LEADING
from chaosblink.history import Event, Operation
from chaosblink.judgement.checkers.coverage import disturbance
from chaosblink.judgement.checkers.durability import LEADERS, durability
from chaosblink.judgement.checkers.failover import failover, roles_under_fault
from chaosblink.judgement.checkers.logins import Logins, logins
from chaosblink.judgement.checkers.outage import Outage, outage
from chaosblink.judgement.checkers.rounds import LOAD, Round, store_of
from chaosblink.judgement.machine import Machine, measured
from chaosblink.judgement.recorded_run import Run, RunExperiment, outline, read_object
from chaosblink.report.verdict_view import title

STAGES = ("noticed", "new leader", "proxy follows", "login succeeds")
NO_LEADER = "no leader"
MEANINGS = {
    "noticed": "a peer, Sentinel or proxy first stops treating the victim as leader",
    "new leader": "an instance first says that it leads",
    "proxy follows": "the first fresh connection after that succeeds",
    "login succeeds": "the first login invoked after the fault from which logins stay up",
}


@dataclass(frozen=True, slots=True)
class Stage:
    """One step of a recovery: milliseconds after t0 (None = not seen), who did it, and the bracket's width in ms."""

    name: str
    ms: float | None
    who: str = ""
    bracket_ms: float = 0.0


@dataclass(frozen=True, slots=True)
class Blame:
    """The four stages of one round, and the leadership's outcome: a word of checkers/failover.py, or NO_LEADER."""

    stages: tuple[Stage, ...]
    kind: str = ""

    def stage(self, name: str) -> Stage:
        """Return the stage by name."""
        return next(stage for stage in self.stages if stage.name == name)

    def expects(self, stage: Stage) -> bool:
        """Whether the stage can happen: without leadership there is only the login."""
        return self.kind != NO_LEADER or stage.name == STAGES[-1]

    def text(self, stage: Stage) -> str:
        """Return its milliseconds after t0, or why it has none."""
        if stage.ms is not None:
            return f"{stage.ms:,.0f}"
        return "not seen" if self.expects(stage) else NO_LEADER


def blame(recorded: Round, login_ms: float | None) -> Blame | None:
    """Return a round's stages; None without a t0. `login_ms` is the time from t0 until logins stay up.

    Stages follow docs/measuring.md rule 6; a bracketed answer counts from its earlier bound (rule 1).
    """
    t0 = recorded.t0
    if t0 is None:
        return None
    leader = _new_leader(recorded, t0)
    noticed = _noticed(recorded, t0)
    if leader and (noticed is None or _when(leader) < _when(noticed)):
        noticed = leader
    follows = _first_fresh_success(recorded, _when(leader)) if leader else None
    return Blame(
        (
            _from_event("noticed", noticed, t0),
            _from_event("new leader", leader, t0),
            Stage("proxy follows", _ms(follows.end, t0), follows.server) if follows else Stage("proxy follows", None),
            Stage("login succeeds", login_ms),
        ),
        _kind(recorded, t0),
    )


def _kind(recorded: Round, t0: int) -> str:
    """Return the failover checker's word for it; empty if the component has no leader."""
    roles = list(_roles(recorded))
    return failover(roles, t0).kind if any(_leads(event) for event in roles) else NO_LEADER


def _new_leader(recorded: Round, t0: int) -> Event | None:
    """Return the first "I lead" after t0 from another instance, or from a victim that had stepped down."""
    led_before = {_instance(event) for event in _roles(recorded) if _when(event) < t0 and _leads(event)}
    stepped_down: set[str] = set()
    for event in _roles(recorded):
        if _when(event) < t0:
            continue
        name = _instance(event)
        if not _leads(event):
            stepped_down.add(name)
        elif name not in led_before or name in stepped_down:
            return event
    return None


def _noticed(recorded: Round, t0: int) -> Event | None:
    """Return the first view after t0 in which an instance no longer sees a victim as leader."""
    victims = set(victims_of(recorded))
    believers: set[tuple[str, str, str]] = set()
    for event in recorded.events:
        if event.kind != "view" or _instance(event) in victims:
            continue
        viewer = (str(event.data.get("component")), _instance(event), str(event.data.get("of")))
        sees_victim = event.data.get("sees") in victims
        if event.at < t0 and sees_victim:
            believers.add(viewer)
        elif event.at < t0:
            believers.discard(viewer)
        elif viewer in believers and not sees_victim:
            return event
    return None


def _first_fresh_success(recorded: Round, after: int) -> Operation | None:
    successes = (
        operation for operation in recorded.operations if operation.outcome == "ok" and operation.start >= after
    )
    fresh = [operation for operation in successes if operation.path == f"{recorded.store}/fresh"]
    return min(fresh, key=lambda operation: operation.end, default=None)


def _roles(recorded: Round) -> Iterator[Event]:
    """Yield role events of the group under fault (for Redis: the set) by earlier bound."""
    return iter(sorted(roles_under_fault(recorded), key=_when))


def _instance(event: Event) -> str:
    return str(event.data.get("instance", ""))


def _leads(event: Event) -> bool:
    return event.data.get("role") in LEADING


def _when(event: Event) -> int:
    """Return the earlier bound: when the question was sent, if known."""
    asked = event.data.get("asked")
    return int(asked) if isinstance(asked, int) and asked <= event.at else event.at


def _from_event(name: str, event: Event | None, t0: int) -> Stage:
    if event is None:
        return Stage(name, None)
    return Stage(name, _ms(max(_when(event), t0), t0), _instance(event), (event.at - _when(event)) / 1e6)


def _ms(at: int, t0: int) -> float:
    return (at - t0) / 1e6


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


@dataclass(frozen=True, slots=True)
class StoreFigures:
    """One store after recovery: the most any server lacks or has too much; None if no leader was read fully."""

    store: str
    acknowledged: int
    lost: int | None
    phantom: int | None
    duplicate: int | None
    why: str = ""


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
        return max((float("inf") if found.ms is None else found.ms for found in outages), default=-1.0)


@dataclass(frozen=True, slots=True)
class ExperimentFigures:
    """An experiment's rounds in order; `title` and `description` are those of its Chaos Toolkit file."""

    name: str
    title: str
    description: str
    rounds: list[RoundFigures]


def measure_run(run: Run) -> tuple[Run, list[ExperimentFigures]]:
    """Read every round once; return the run with the outlines of its rounds, and each experiment's figures."""
    experiments = [measure(experiment) for experiment in run.experiments if experiment.rounds]
    outlines = [RunExperiment(each.name, [one.recorded for one in each.rounds]) for each in experiments]
    return replace(run, experiments=outlines), experiments


def measure(experiment: RunExperiment) -> ExperimentFigures:
    """Return the figures of every round without its recordings, and how the experiment was described when it ran."""
    rounds = [_without_recordings(figures(recorded)) for recorded in experiment.rounds]
    ran = [one.journal.get("experiment") or {} for one in rounds]
    titles = [str(each["title"]) for each in ran if each.get("title")]
    named = titles[0] if titles else title(experiment.name)
    described = [text for each in ran if (text := str(each.get("description") or "").strip()) not in ("", named)]
    return ExperimentFigures(experiment.name, named, described[0] if described else "", rounds)


def _without_recordings(one: RoundFigures) -> RoundFigures:
    journal = one.journal
    if journal.get("status") == "completed":  # its steps only explain why a round stopped
        ran = journal.get("experiment") or {}
        journal = {"experiment": {key: ran.get(key) for key in ("title", "description")}}
    return replace(one, recorded=outline(one.recorded), journal=journal)


def figures(recorded: Round) -> RoundFigures:
    """Return the figures of a round, as far as its files allow."""
    problems = dict(recorded.problems)
    if recorded.load is None and not recorded.described:
        problems[LOAD] = f"{LOAD} is missing"
    journal = {} if recorded.described else read_object(recorded.folder / "journal.json", problems)
    missing = list(problems.values())
    if not recorded.folder.is_dir():
        missing = [f"{recorded.experiment}/{recorded.folder.name} was planned and is missing"]
    shown, t0 = _since_first_success(recorded), recorded.t0
    paths = [_path(shown, path) for path in shown.recorded_paths]
    paths.sort(key=lambda one: (not one.focus, one.path == "login", one.path))
    redundant = recorded.settings.get("redundant_ms")
    up = next((one.outage.recovered_at for one in paths if one.path == "login" and one.outage), None)
    errors = Counter((one.path, one.outcome, one.reason) for one in shown.operations if one.outcome != "ok")
    return RoundFigures(
        shown,
        journal,
        missing,
        paths,
        _stores(recorded),
        blame(recorded, None if up is None or t0 is None else (up - t0) / 1e6),
        None if t0 is None else logins(recorded),
        float(redundant) if isinstance(redundant, int | float) else None,
        [(*kind, count) for kind, count in errors.most_common()],
        disturbance(recorded).removeprefix("disturbed: "),
        [str(one) for one in recorded.settings.get("residue") or []],
        measured(recorded),
    )


def _since_first_success(recorded: Round) -> Round:
    """Leave out what each client did before it had signed in or made its table: it says nothing about the platform."""
    first: dict[str, int] = {}
    for one in recorded.operations:
        if one.outcome == "ok" and one.start < (recorded.t0 or 0):
            first[one.path] = min(one.start, first.get(one.path, one.start))
    return replace(recorded, operations=[one for one in recorded.operations if one.start >= first.get(one.path, 0)])


def victims_of(recorded: Round) -> list[str]:
    """Return the fault's victims, from round.json or else from the timeline."""
    bitten = recorded.faults("bitten")
    named = recorded.settings.get("victims") or (bitten[0].data.get("victims") if bitten else None)
    return [str(victim) for victim in named or []]


def _path(recorded: Round, path: str) -> PathFigures:
    operations, settings = recorded.on(path), recorded.settings.get("paths", {}).get(path, {})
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
        None if recorded.t0 is None else outage(operations, recorded.t0, path),
    )


def _stores(recorded: Round) -> list[StoreFigures]:
    written = {store_of(one.path) for one in recorded.operations if one.writes and "/" in one.path}
    stores = written | {read.store for read in recorded.final_reads}
    return [_store(recorded, store) for store in sorted(stores)]


def _store(recorded: Round, store: str) -> StoreFigures:
    mine = [one for one in recorded.written if store_of(one.path) == store]
    acknowledged = sum(one.outcome == "ok" for one in mine)
    reads = [read for read in recorded.final_reads if read.store == store]
    copies = durability(mine, reads, store)
    if not any(copy.role in LEADERS for copy in copies):
        reasons = [read.why or "incomplete" for read in reads if not read.complete]
        return StoreFigures(store, acknowledged, None, None, None, "; ".join(reasons) or "no final read of a leader")
    counts = [(len(copy.lost), len(copy.phantoms + copy.unwritten), len(copy.duplicates)) for copy in copies]
    lost, phantom, duplicate = (max(column) for column in zip(*counts, strict=True))
    wrong = [f"{read.instance}: {read.why or 'incomplete'}" for read in reads if not read.complete]
    return StoreFigures(store, acknowledged, lost, phantom, duplicate, "; ".join(wrong))
