"""Builds the tables of an experiment's section. Each row is written as `{heading: cell}`; an empty cell is None."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from chaosblink.judgement.checkers.outage import Outage
from chaosblink.judgement.impact.measured import PathFigures, total
from chaosblink.judgement.impact.stages import STAGES
from chaosblink.report.rounds.figures import RoundFigures
from chaosblink.report.rounds.staged import Hit
from chaosblink.report.wording import amount

EVIDENCE = 300
"""Characters of a log line that the page shows; the timeline has all of it."""
Cells = dict[str | tuple[str, str], Any]
"""A heading is a name or, above numbers, a name and a unit."""


class Table(list[list[Any]]):
    """Rows of cells, with the first row's headings."""

    def __init__(self, rows: Iterable[Cells]) -> None:
        every = list(rows)
        self.headings = list(every[0]) if every else []
        super().__init__([row.get(heading) for heading in self.headings] for row in every)


def outages_in_focus(rounds: list[RoundFigures]) -> dict[str, list[Outage | None]]:
    """Return each round's outage for each path that measures the fault."""
    paths = [{_label(one, path.path): path for path in one.paths} for one in rounds]
    labels = dict.fromkeys(label for each in paths for label, path in each.items() if path.focus)
    return {label: [each[label].outage if label in each else None for each in paths] for label in labels}


def _label(one: RoundFigures, path: str) -> str:
    """Return a path without the number of its store's set, which differs from round to round."""
    store, _, kind = path.partition("/")
    return f"{one.recorded.led}/{kind}" if kind and store == one.recorded.store else path


def _flaw(one: RoundFigures) -> str:
    return ", incomplete" if "own_trouble" in one.recorded.settings else ", late clients" if one.disturbed else ""


def by_round(rounds: list[RoundFigures]) -> Table:
    """Return each round's outages, its steps of recovery, and the load on its machine."""
    outages = outages_in_focus(rounds)
    sees_others = all(one.machine.sees_others for one in rounds if one.machine)
    others = "Other programs" if sees_others else "A hypervisor withheld"
    return Table(
        {
            "Round": one.name + _flaw(one),
            **{(label, "outage"): _whole(each[position]) for label, each in outages.items()},
            **{
                (name.capitalize(), ""): one.recovery and one.recovery.text(one.recovery.stage(name)) for name in STAGES
            },
            ("All back", ""): None if one.redundant_ms is None else round(one.redundant_ms),
            "Failover": one.recovery and one.recovery.kind,
            (others, "% of the CPU"): _percent(one.machine.others) if one.machine else None,
            ("Work took", "% of the reference"): _percent(one.machine.pace) if one.machine else None,
        }
        for position, one in enumerate(rounds)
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
    """Return every path in every round."""
    names = dict.fromkeys(path.path for one in rounds for path in one.paths)
    return Table(_path(one.name, path) for name in names for one in rounds for path in one.paths if path.path == name)


def _path(name: str, path: PathFigures) -> Cells:
    return {
        "Path": path.path,
        "Round": name,
        ("Outage", "ms"): _whole(path.outage),
        ("Operations", ""): path.total,
        ("Succeeded", ""): path.acknowledged,
        ("Failed", ""): path.failed,
        ("Unknown", ""): path.unknown,
        ("Tried every", "ms"): path.interval_ms,
    }


def _whole(outage: Outage | None) -> int | str | None:
    """Return the milliseconds; `over 12,000` where the path was not back when the recording ended."""
    if outage and not outage.ended and outage.failed:
        return f"over {amount(round(outage.ms))}"
    return round(outage.ms) if outage else None


def _percent(share: float | None) -> int | None:
    return None if share is None else round(100 * share)
