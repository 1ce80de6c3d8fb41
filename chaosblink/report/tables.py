"""Builds the tables of an experiment's section. Each row is written as `{heading: cell}`; an empty cell is None."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from chaosblink.judgement.checkers.facts import seconds
from chaosblink.judgement.impact.measured import PathFigures, total
from chaosblink.judgement.impact.stages import NO_LEADER, STAGES
from chaosblink.report.rounds.figures import RoundFigures
from chaosblink.report.rounds.outages import ServiceOutage, figure
from chaosblink.report.rounds.staged import Hit
from chaosblink.report.wording import amount

EVIDENCE = 300
"""Characters of a log line that the page shows; the timeline has all of it."""
_STEPS = dict(zip(STAGES, ("Loss noticed", "New leader", "Proxy followed"), strict=True))
Cells = dict[str | tuple[str, str], Any]
"""A heading is a name or, above numbers, a name and a unit."""


class Table(list[list[Any]]):
    """Rows of cells, with the first row's headings."""

    def __init__(self, rows: Iterable[Cells]) -> None:
        every = list(rows)
        self.headings = list(every[0]) if every else []
        super().__init__([row.get(heading) for heading in self.headings] for row in every)


def _flaw(one: RoundFigures) -> str:
    return ", incomplete" if "own_trouble" in one.recorded.settings else ", late clients" if one.disturbed else ""


def by_round(rounds: list[RoundFigures], outages: list[ServiceOutage]) -> Table:
    """Return each round's outages and the steps of its recovery, without the columns that are empty."""
    shown = {(each.service, each.round.name): figure(each.outage) for each in outages}
    services = dict.fromkeys(each.service for each in outages)
    rows: list[Cells] = [
        {
            "Round": one.name + _flaw(one),
            **{(f"{name[0].upper()}{name[1:]} down", "for"): shown.get((name, one.name)) for name in services},
            **{(_STEPS[name], "after"): _step(one, name) for name in STAGES},
            ("All servers back", "after"): None if one.redundant_ms is None else seconds(one.redundant_ms),
            "Leadership": one.recovery.kind if one.recovery and one.recovery.kind != NO_LEADER else None,
        }
        for one in rounds
    ]
    filled = {heading for row in rows for heading, cell in row.items() if cell}
    return Table({heading: cell for heading, cell in row.items() if heading in filled} for row in rows)


def _step(one: RoundFigures, name: str) -> str | None:
    ms = one.recovery.stage(name).ms if one.recovery else None
    return None if ms is None else seconds(ms)


def by_machine(rounds: list[RoundFigures]) -> Table:
    """Return the load on the machine in each round that measured it."""
    machines = {one.name: one.machine for one in rounds if one.machine}
    others = "Other programs" if all(each.sees_others for each in machines.values()) else "A hypervisor withheld"
    return Table(
        {
            "Round": name,
            (others, "% of the CPU"): _percent(machine.others),
            ("Work took", "% of the reference"): _percent(machine.pace),
        }
        for name, machine in machines.items()
    )


def by_stage(rounds: list[RoundFigures]) -> Table:
    """Return the stages of the failover at which each round hit; nothing if no round hit one."""
    if not any(one.hits for one in rounds):
        return Table([])
    return Table(_stage(one.name, hit) for one in rounds for hit in one.hits or (None,))


def _stage(name: str, hit: Hit | None) -> Cells:
    victims = f" ({', '.join(hit.victims)})" if hit and hit.victims else ""
    return {
        "Round": name,
        "When": hit.moment if hit else "no stage was reached",
        ("Seen after", "ms"): hit and hit.ms,
        "What happened then": hit and hit.action + victims,
        ("Reaction", "ms"): hit and hit.reaction_ms,
        "Seen on": hit and hit.instance,
        "Evidence": hit and hit.evidence[:EVIDENCE],
    }


def by_store(rounds: list[RoundFigures]) -> Table:
    """Return what each store holds afterwards, summed over all rounds."""
    return Table(_store(name, rounds) for name in dict.fromkeys(each.store for one in rounds for each in one.stores))


def _store(name: str, rounds: list[RoundFigures]) -> Cells:
    by_round = [(one.name, store) for one in rounds for store in one.stores if store.store == name]
    sums, read = total([store for _, store in by_round]), sum(store.lost is not None for _, store in by_round)

    def at_least(count: int) -> str:
        return "not read" if not read else amount(count) if read == len(by_round) else f"{amount(count)} or more"

    return {
        "Store": name,
        ("Acknowledged", ""): sums.acknowledged,
        ("Lost", ""): at_least(sums.lost),
        ("Refused but stored", ""): at_least(sums.phantom),
        ("Stored twice", ""): at_least(sums.duplicate),
        "Rounds that could not be read": "; ".join(f"{at}: {store.why}" for at, store in by_round if store.why)
        or "none",
    }


def by_path(rounds: list[RoundFigures]) -> Table:
    """Return every prober in every round."""
    names = dict.fromkeys(path.path for one in rounds for path in one.paths)
    return Table(_path(one.name, path) for name in names for one in rounds for path in one.paths if path.path == name)


def _path(name: str, path: PathFigures) -> Cells:
    return {
        "Client": path.path,
        "Round": name,
        ("Down", "for"): path.outage and figure(path.outage),
        ("Operations", ""): path.total,
        ("Succeeded", ""): path.acknowledged,
        ("Failed", ""): path.failed,
        ("Unknown", ""): path.unknown,
        ("Tried every", "ms"): path.interval_ms,
    }


def _percent(share: float | None) -> int | None:
    return None if share is None else round(100 * share)
