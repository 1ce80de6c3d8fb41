"""Works out what a run did not try: a grid of components and kinds of fault, and the tests that it skipped.

The grid rests on the faults that took effect in the rounds, so it also covers a user's own experiments.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field

from chaosblink.history import Event
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.recording.recorded_run import Run
from chaosblink.recording.run_facts import is_cluster
from chaosblink.recording.traits import traits_in_event
from chaosblink.recording.verdicts import NOT_RUN, Verdict, worst_judgement
from chaosblink.report import conditions
from chaosblink.report.wording import component_class, counted, disabled_protection, prose_list

CRASH, HAND_OVER, RESTART, FREEZE, PARTITION = "crash", "hand-over", "restart", "freeze", "partition"
SLOW_NETWORK, DISK, OTHER = "slow network", "disk fault", "other"
_KINDS = (CRASH, HAND_OVER, RESTART, FREEZE, PARTITION, SLOW_NETWORK, DISK, OTHER)
_BY_NAME = {
    "isolate": PARTITION,
    "pause": FREEZE,
    "disk": DISK,
    "delay|packet-loss": SLOW_NETWORK,
    "stop|delete|drain|restart": RESTART,
}
"""The kind of a fault by a pattern of its name, where its recorded traits do not tell."""
_ONLY_PREPARES = "lag"
"""This fault holds a replica back for the crash that follows, and is no trial of its own."""
_NAMED = 7
"""The most components without a fault that are named."""
_NODE = "node"
_IDENTITY = "identity"
_TITLES = {_NODE: "a whole node", _IDENTITY: "identity server"}


@dataclass(frozen=True, slots=True)
class Coverage:
    """What a run tried, and what it left alone. The summary of an earlier release has none of it."""

    kinds: list[str] = field(default_factory=list)
    """The grid's columns."""
    grid: dict[str, dict[str, str]] = field(default_factory=dict)
    """The worst verdict by component and kind. It is `not run` if not tried, and absent if the kind does not apply."""
    never_hit: list[str] = field(default_factory=list)
    """The components without a row."""
    switched_off: dict[str, int] = field(default_factory=dict)
    """The number of skipped tests, by the setting that would turn their protection on."""
    for_other_platforms: int = 0
    is_maintenance: bool = False

    def gaps(self) -> str:
        """Return the grid's empty cells as a sentence: first the kinds that were never tried, then single cells."""
        cells = {kind: {part: row[kind] for part, row in self.grid.items() if kind in row} for kind in self.kinds}
        untried = {kind: [part for part, word in column.items() if word == NOT_RUN] for kind, column in cells.items()}
        never = [kind for kind, parts in untried.items() if parts and len(parts) == len(cells[kind])]
        gaps = [f"any {prose_list(never, 'or')}"] if never else []
        gaps += [
            f"{kind} of {prose_list(parts, 'or')}" for kind, parts in untried.items() if parts and kind not in never
        ]
        return f"Not tried: {'; '.join(gaps)}." if gaps else ""

    def not_applicable(self) -> str:
        """Count the tests that are for other platforms."""
        count = self.for_other_platforms
        return f"This platform lacks the parts for {counted(count, 'test')}." if count else ""

    def sentences(self) -> Iterator[str]:
        """Yield what the grid does not show."""
        if self.is_maintenance:
            yield "No fault was injected: the run only watched your maintenance."
        if len(self.never_hit) > _NAMED:
            yield f"No fault was aimed at the other {len(self.never_hit)} components."
        elif self.never_hit:
            yield f"No fault was aimed at {prose_list(self.never_hit, 'or')}."
        for setting, count in self.switched_off.items():
            yield f"The protection `{setting}` is off, so {counted(count, 'test')} did not run."


def coverage_of(
    run: Run, rounds: Iterable[tuple[Round, str]], verdicts: Sequence[Verdict], is_maintenance: bool
) -> Coverage:
    """Return the coverage of a run, given each round with the verdict on its experiment."""
    off = Counter(setting for each in verdicts if (setting := disabled_protection(each)))
    elsewhere = sum(each.is_for_other_platforms for each in verdicts) - off.total()
    if is_maintenance:
        return Coverage(switched_off=dict(off), for_other_platforms=elsewhere, is_maintenance=True)
    tried = _tried(rounds)
    if tried and run.target == "kubernetes":  # a platform file's pods give no access to their nodes
        tried.setdefault(_NODE, {})
    hidden = {OTHER} if is_cluster(run.target) else {OTHER, RESTART}
    kinds = [kind for kind in _KINDS if kind not in hidden or any(kind in row for row in tried.values())]
    grid = {
        _title(part): {kind: row.get(kind, NOT_RUN) for kind in kinds if kind in row or _applies(kind, part)}
        for part, row in sorted(tried.items(), key=lambda each: (each[0] == _NODE, each[0]))
    }
    never_hit = [
        _title(part) for part in conditions.deployed_versions(run) if tried and part not in (*tried, "kubernetes")
    ]
    return Coverage(kinds if grid else [], grid, never_hit, dict(off), elsewhere)


def _tried(rounds: Iterable[tuple[Round, str]]) -> dict[str, dict[str, str]]:
    """Return the worst verdict by component and kind of fault. A store that no fault hit has an empty row."""
    tried: dict[str, dict[str, str]] = {}
    for recorded, verdict in rounds:
        for store in recorded.stores("all"):
            tried.setdefault(store.partition("-")[0], {})
        for bitten in recorded.fault_events("bitten"):
            if bitten.data.get("fault") != _ONLY_PREPARES:
                row, kind = tried.setdefault(_component(bitten, recorded), {}), _kind(bitten)
                row[kind] = worst_judgement(verdict, row.get(kind, NOT_RUN))
    return {component: row for component, row in tried.items() if component}


def _component(bitten: Event, recorded: Round) -> str:
    """Return what a fault hit. Its selector reads `component/role`, or names an instance."""
    if traits_in_event(bitten).removes == _NODE:
        return _NODE
    selected = re.match(r"(\w+)/", str(bitten.data.get("selector")))
    return selected[1] if selected else recorded.component


def _kind(bitten: Event) -> str:
    traits, fault = traits_in_event(bitten), str(bitten.data.get("fault"))
    if traits.planned:
        return HAND_OVER
    by_name = (kind for pattern, kind in _BY_NAME.items() if re.search(pattern, fault))
    return next(by_name, FREEZE if traits.freezes else CRASH if traits.sudden and not traits.hangs else OTHER)


def _applies(kind: str, component: str) -> bool:
    if component == _NODE:
        return kind in (CRASH, FREEZE, PARTITION)
    server = component_class(component)
    is_store = bool(server.leading or server.all_write)
    return {OTHER: False, HAND_OVER: bool(server.leading), DISK: is_store}.get(kind, True)


def _title(component: str) -> str:
    return _TITLES.get(component) or component_class(component).title or component
