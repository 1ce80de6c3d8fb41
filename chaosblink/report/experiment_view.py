"""Fills the page's section about one experiment: what was done, its rounds, and its longest outage in full."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from chaosblink.judgement.checkers.coverage import LOGIN
from chaosblink.judgement.impact.fault import impact_of
from chaosblink.judgement.impact.measured import since_first_success
from chaosblink.judgement.impact.stages import victims_of
from chaosblink.judgement.verdicts import by_experiment
from chaosblink.recording.round_folder import load
from chaosblink.recording.verdicts import TESTS, Verdict
from chaosblink.report import offered, served, tables
from chaosblink.report.graphs import chart_round, chart_rounds
from chaosblink.report.rounds.figures import ExperimentFigures, RoundFigures
from chaosblink.report.rounds.outages import service_outages
from chaosblink.report.wording import View, anchor, counts
from chaosblink.system import plugins


def experiment_view(experiment: ExperimentFigures, verdicts: list[Verdict]) -> View:
    """Return the values of `experiment.html.j2`, in the order of the page; `verdicts` are those of the whole run."""
    rounds, own = experiment.rounds, [each for each in verdicts if each.experiment == experiment.name]
    outages = service_outages(impact_of(by_experiment(own).get(experiment.name, []), rounds), rounds)
    worst = max(outages, key=lambda each: (each.outage.down_at_end, each.outage.ms), default=None)
    longest = worst.round if worst else max(rounds, key=RoundFigures.worst_ms, default=None)
    return {
        "anchor": anchor(experiment.name),
        "title": experiment.title,
        "counts": counts([each for each in own if each.component != TESTS]),
        "done": _done(experiment),
        "maintenance": longest and longest.maintenance,
        "problems": [f"{one.name}: {problem}" for one in rounds for problem in _problems(one)],
        "graph": chart_rounds.outages(outages),
        "stages": tables.by_stage(rounds),
        "rounds": tables.by_round(rounds, outages),
        "machine": tables.by_machine(rounds),
        "folder": f"{experiment.name}/",
        "service": served.rows((one.name, served.over_rounds([one.served])) for one in rounds),
        "stores": tables.by_store(rounds),
        "longest": _in_full(longest) if longest and longest.paths else None,
        "paths": tables.by_path(rounds),
    }


def _done(experiment: ExperimentFigures) -> str:
    """Return the experiment's own description and its victims."""
    if any(one.maintenance for one in experiment.rounds):
        return experiment.description
    victims = [", ".join(hit) for one in experiment.rounds if (hit := victims_of(one.recorded))]
    done = f"It hit {', then '.join(victims)}." if victims else "It hit nothing."
    return f"{experiment.description} {done}"


def _problems(one: RoundFigures) -> Iterator[str]:
    """Yield what is missing from a round, or does not count."""
    if one.missing:
        yield f"{', '.join(one.missing)}."
    if one.false_starts:
        yield f"started again: {'; '.join(one.false_starts)}."
    if why := one.recorded.settings.get("ended_early") or _why_stopped(one.journal):
        yield f"ended early: {why}."
    if trouble := one.recorded.settings.get("own_trouble"):
        yield f"{trouble['why']}. This attempt counts only if it still proves a failure."
    elif one.disturbed:
        yield f"{one.disturbed}. Its results count, unless our clients could have missed a failure."
    if one.recorded.settings.get("retimes"):
        yield "the machine was too slow to time the earlier attempt."
    if one.residue:
        yield f"left behind by the fault: {'; '.join(one.residue)}."
    yield from (f"{two_leaders}." for two_leaders in one.overlaps)
    if one.recorded.events and one.recorded.t0 is None:
        yield "the timeline does not say when the fault hit, so nothing is timed."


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


def _in_full(one: RoundFigures) -> View:
    """Read a round's recordings again, and draw them over time. Without a t0, there are no graphs."""
    recorded = since_first_success(load(one.recorded.folder))
    values = {"round": one.name, "errors": one.errors, "redundant": one.redundant_ms is not None}
    if (window := chart_round.window(recorded, one.redundant_ms)) is None:
        return values | {"graphs": []}
    in_focus = [path.path for path in one.paths if path.focus or path.path == LOGIN]
    graphs = [
        chart_round.lanes(recorded, window, in_focus),
        *(chart_round.latency(recorded, window, path) for path in in_focus),
        offered.requests(recorded, window),
        *(draw(recorded, window) for draw in plugins.every("charts").values()),
        chart_round.cpu(recorded, window),
        chart_round.machine(recorded, window),
    ]
    return values | {"graphs": list(filter(None, graphs))}
