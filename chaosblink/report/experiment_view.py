"""The section of one experiment: what was done, all rounds in figures, the longest outage in full."""

from __future__ import annotations

from dataclasses import asdict
from typing import Any

from chaosblink import plugins
from chaosblink.judgement.checkers.coverage import LOGIN
from chaosblink.judgement.checkers.outage import configured_ms
from chaosblink.judgement.checkers.rounds import load
from chaosblink.judgement.own_tests import TESTS
from chaosblink.report import chart_round, chart_rounds, offered, served
from chaosblink.report.figures import ExperimentFigures, PathFigures, RoundFigures, since_first_success
from chaosblink.report.recovery import STAGES, victims_of
from chaosblink.report.verdict_view import Row, amount, anchor, counts

View = dict[str, Any]
EVIDENCE = 300
"""Characters of a log line that the page shows; the timeline has all of it."""


def experiment_view(experiment: ExperimentFigures, verdicts: list[Row]) -> View:
    """Return everything the template shows of one experiment; `verdicts` are those of the run."""
    rounds = experiment.rounds
    longest = max(rounds, key=RoundFigures.worst_ms, default=None)
    paths = dict.fromkeys(_label(one, path.path) for one in rounds for path in one.paths if path.focus)
    every = dict.fromkeys(path.path for one in rounds for path in one.paths)
    blames = {one.name: one.blame for one in rounds if one.blame}
    hits = {one.name: one.hits for one in rounds}
    outages = {path: [_outage_ms(one, path) for one in rounds] for path in paths}
    mine = [verdict for verdict in verdicts if verdict.get("experiment") == experiment.name]
    charts = [chart_rounds.blame_bars(blames, hits), chart_rounds.outage_strip(outages, _bounds(rounds, mine))]
    sees_others = all(one.machine.sees_others for one in rounds if one.machine)
    return {
        "anchor": anchor(experiment.name),
        "title": experiment.title,
        "done": _done(experiment),
        "maintenance": longest and longest.maintenance,
        "counts": counts([verdict for verdict in mine if verdict.get("component") != TESTS]),
        "problems": [f"{one.name}: {problem}" for one in rounds for problem in _problems(one)],
        "charts": [chart for chart in charts if chart],
        "columns": [
            "Round",
            *((path, "outage") for path in paths),
            *((stage.capitalize(), "") for stage in STAGES),
            ("All back", ""),
            "Failover",
            ("Other programs" if sees_others else "A hypervisor withheld", "% of the CPU"),
            ("Work took", "% of the reference"),
        ],
        "rounds": [_round(one, list(paths)) for one in rounds],
        "paths": [_path(one, path) for name in every for one in rounds for path in one.paths if path.path == name],
        "service": served.rows((one.name, served.over_rounds([one.served])) for one in rounds),
        "stages": _stages(rounds),
        "stores": _stores(rounds),
        "folder": f"{experiment.name}/",
        "longest": _in_full(longest) if longest and longest.paths else None,
    }


def _done(experiment: ExperimentFigures) -> str:
    """Return the experiment's own description and its victims."""
    if any(one.maintenance for one in experiment.rounds):
        return experiment.description
    victims = [", ".join(hit) for one in experiment.rounds if (hit := victims_of(one.recorded))]
    times = "once" if len(victims) == 1 else f"{len(victims)} times"
    done = f"Done {times}, to {', then '.join(victims)}." if victims else "It hit nothing."
    return f"{experiment.description} {done}"


def _problems(one: RoundFigures) -> list[str]:
    """List what is missing from a round, or does not count."""
    told = {
        "{}. What it would tell is unknown.": ", ".join(one.missing),
        "started again, because of the machine: {}.": "; ".join(one.false_starts),
        "ended early: {}.": one.recorded.settings.get("ended_early") or _why_stopped(one.journal),
        "{}. Its results count, unless the clients could have missed a breach.": one.disturbed,
        "left behind by the fault: {}.": "; ".join(one.residue),
    }
    problems = [text.format(what) for text, what in told.items() if what]
    problems += [f"{each}." for each in one.overlaps]
    if one.recorded.events and one.recorded.t0 is None:
        problems.append("the timeline does not say when the fault hit, so nothing is timed.")
    return problems


def _why_stopped(journal: dict[str, Any]) -> str:
    """Return why the Chaos Toolkit did not run to its end; empty if it did."""
    if journal.get("status", "completed") == "completed":
        return ""
    before = (journal.get("steady_states") or {}).get("before") or {}
    steps = [*(before.get("probes") or []), *(journal.get("run") or [])]
    failed = [step for step in steps if step.get("status") == "failed" or step.get("tolerance_met") is False]
    reasons = [f"{(step.get('activity') or {}).get('name')}: {_last_line(step.get('exception'))}" for step in failed]
    return "; ".join([f"the Chaos Toolkit ended with the status {journal['status']}", *reasons])


def _last_line(exception: Any) -> str:
    """Return the last line of an exception or its traceback."""
    lines = exception if isinstance(exception, list) else str(exception or "not as it should be").splitlines()
    return str(next((line for line in reversed(lines) if str(line).strip()), "")).strip()


def _bounds(rounds: list[RoundFigures], verdicts: list[Row]) -> dict[str, float]:
    """Return the promised longest outage of the component under fault, and the one its live settings allow."""
    component = next((one.recorded.component for one in rounds if one.recorded.component), "")
    found = {
        "promised": [each.get("bound") for each in verdicts if each.get("promise") == f"{component}-writes-back"],
        "live settings allow": [configured_ms(one.recorded) for one in rounds],
    }
    numbers = {name: [ms for ms in each if isinstance(ms, int | float)] for name, each in found.items()}
    return {name: float(max(each)) for name, each in numbers.items() if each}


def _round(one: RoundFigures, paths: list[str]) -> list[Any]:
    """Return a row: outage of each path, stages of the recovery, full redundancy, leadership, and the machine."""
    outages = {_label(one, path.path): path for path in one.paths}
    stages = [one.blame.text(stage) for stage in one.blame.stages] if one.blame else [None] * len(STAGES)
    name = f"{one.name}, late clients" if one.disturbed else one.name
    kind = one.blame.kind if one.blame else None
    whole = None if one.redundant_ms is None else round(one.redundant_ms)
    machine = one.machine
    signals = (machine.others, machine.pace) if machine else (None, None)
    busy = [None if signal is None else round(100 * signal) for signal in signals]
    return [name, *(_outage(outages.get(path)) for path in paths), *stages, whole, kind, *busy]


def _stages(rounds: list[RoundFigures]) -> list[list[Any]]:
    """Return a row for each stage that a round hit, and one for a round that hit none; nothing if no round did."""
    rows: list[list[Any]] = []
    for one in rounds:
        for hit in one.hits:
            then = f"{hit.action} ({', '.join(hit.victims)})" if hit.victims else hit.action
            rows.append([one.name, hit.moment, hit.ms, then, hit.reaction_ms, hit.instance, hit.evidence[:EVIDENCE]])
        if not one.hits:
            rows.append([one.name, "no stage was reached", *[None] * 5])
    return rows if any(one.hits for one in rounds) else []


def _path(one: RoundFigures, path: PathFigures) -> list[Any]:
    """Return a row: one path in one round."""
    found = path.outage
    times: list[Any] = [None] * 4
    if found:
        share = None if found.availability is None else f"{100 * found.availability:.2f}"
        times = [_outage(path), round(found.downtime_ms), round(found.longest_gap_ms), share]
    tallies = [path.total, path.acknowledged, path.failed, path.unknown, path.interval_ms]
    return [path.path, one.name, *times, *tallies]


def _stores(rounds: list[RoundFigures]) -> list[list[Any]]:
    """Return a row per store: sums over all rounds, and the rounds that could not be read."""
    rows = []
    for name in dict.fromkeys(store.store for one in rounds for store in one.stores):
        mine = [(one.name, store) for one in rounds for store in one.stores if store.store == name]
        whole = [store for _, store in mine if store.lost is not None]
        more = " or more" if len(whole) < len(mine) else ""
        sums = [sum(asdict(store)[word] for store in whole) for word in ("lost", "phantom", "duplicate")]
        unread = "; ".join(f"{which}: {store.why}" for which, store in mine if store.why)
        read = [amount(count) + more if whole else "not read" for count in sums]
        rows.append([name, sum(store.acknowledged for _, store in mine), *read, unread or "none"])
    return rows


def _in_full(one: RoundFigures) -> View:
    """Read the round with the longest outage again, and draw it over time."""
    recorded = since_first_success(load(one.recorded.folder))
    view = chart_round.window(recorded, one.redundant_ms)
    charts = view and [
        chart_round.lanes(recorded, view, [path.path for path in one.paths]),
        *(chart_round.latency(recorded, view, path.path) for path in one.paths if path.focus or path.path == LOGIN),
        chart_round.logins(recorded, view),
        offered.requests(recorded, view),
        *(draw(recorded, view) for draw in plugins.every("charts").values()),
        chart_round.cpu(recorded, view),
        chart_round.machine(recorded, view),
    ]
    return {
        "round": one.name,
        "under_way": view and sum(each.start <= view.t0 < each.end for each in recorded.operations),
        "redundant": one.redundant_ms is not None,
        "charts": [chart for chart in charts or [] if chart],
        "errors": one.errors,
    }


def _label(one: RoundFigures, path: str) -> str:
    """Return a path without the number of its store's set, which differs from round to round."""
    store, _, kind = path.partition("/")
    return f"{one.recorded.led}/{kind}" if kind and store == one.recorded.store else path


def _outage_ms(one: RoundFigures, label: str) -> float | None:
    outages = (path.outage for path in one.paths if path.outage and _label(one, path.path) == label)
    return next((outage.whole_ms for outage in outages), None)


def _outage(path: PathFigures | None) -> int | str | None:
    """Return the milliseconds; `over 12,000` where the path was not back when the recording ended."""
    if path is None or path.outage is None:
        return None
    if path.outage.whole_ms is None and path.outage.failed:
        return f"over {amount(round(path.outage.whole_at_least_ms))}"
    return round(path.outage.whole_ms or 0)
