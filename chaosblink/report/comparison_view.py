"""Words a comparison of two runs for the page and the terminal, and lays out the small charts of the trend.

`signoff.comparison` has already given each promise a word, such as `worse` or `too few rounds`. A `Figure` is one
promise's value in every round of a run. The trend shows each promise over the last runs.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import pairwise
from statistics import median

from chaosblink.judgement.checkers.facts import names
from chaosblink.recording.snapshot import Figure, Snapshot, started
from chaosblink.recording.verdicts import FAIL, PASS
from chaosblink.report.conditions import moment
from chaosblink.report.wording import NO_FIGURE, View, amount, counted
from chaosblink.signoff.comparison import (
    BETTER,
    BROKEN,
    NEW,
    NOT_RUN,
    SAME,
    TOO_FEW,
    UNCLEAR,
    WORSE,
    Change,
    Comparison,
    good_rounds,
)
from chaosblink.signoff.rank_test import ALPHA
from chaosblink.signoff.slowdown import LEAST_MS, LEAST_SHARE
from chaosblink.signoff.trend import Entry
from chaosblink.system.subject import shortened

WIDTH, HEIGHT, MARGIN = 240, 56, 5
"""Of a trend chart, in SVG units."""
HIGHER = "higher in every round"
LISTED = 25
"""The most differences that a terminal shows without `--all`."""


def sentence(compared: Comparison) -> str:
    """Say in one sentence what is worse, better, new or not run, and how many rounds the test needs."""
    later = started(compared.old.wall) > started(compared.new.wall) > 0
    which = "later" if later else "signed" if compared.old.signed_by else "earlier"
    old = f"the {which} run of {moment(compared.old.wall)}"
    if compared.refused:
        return f"Not compared with {old}: {compared.refused}."
    parts: list[str] = []
    for word in (WORSE, BROKEN, UNCLEAR, BETTER, NEW, NOT_RUN):
        if changes := compared.of(word):
            how_many = len(changes) if parts else counted(len(changes), "promise")
            example = "" if parts else _example(changes)
            if word == NEW and (broken := sum(bool(each.new and each.new.verdict == FAIL) for each in changes)):
                example = f"{broken} broken"
            parts.append(f"{how_many} {word} ({example})" if example else f"{how_many} {word}")
    if few := len(compared.of(TOO_FEW)):
        higher = [change for change in compared.of(TOO_FEW) if change.suspect]
        example = f", {_example(higher)}" if higher and not compared.of(WORSE, BROKEN, UNCLEAR, BETTER) else ""
        hint = f" ({len(higher)} {HIGHER}{example})" if higher else ""
        same = all(each.old and each.new and each.old.verdict == each.new.verdict for each in compared.changes)
        parts += ["the same verdicts"] if same and not parts else []
        parts.append(f"too few rounds to compare {counted(few, 'figure')}{hint}")
    elif not compared.of(WORSE, BROKEN, UNCLEAR):
        parts.append("nothing found worse" if parts else SAME)
    power = f"; ruling out a slowdown takes at least {compared.needed} rounds in each run" if compared.tested else ""
    rates = f"; {compared.other_rates}" if compared.other_rates else ""
    return f"{'Compared with' if later else 'Since'} {old}: {', '.join(parts)}{power}{rates}."


def doubt(compared: Comparison, *, partial: bool, few_rounds: bool) -> str:
    """Say why a regression may have been missed, and what to do; empty if it would have shown.

    `partial` accepts that experiments were left out, and `few_rounds` that the rank test has too few rounds.
    """
    if compared.obstacle:
        step = "choose another baseline" if compared.refused else "repeat that run to its end, on a quiet machine"
        if any(change.key == "load" for change in compared.of(UNCLEAR)):
            step = "set the baseline's load with --load or `rates`"
        return f"{compared.obstacle}; {step}"
    if compared.left_out and not partial:
        step = "run those too, or accept that with `compare --partial` or by naming the run's experiments"
        return f"the new run lacks {', '.join(compared.left_out)}; {step}"
    if (few := compared.of(TOO_FEW)) and not few_rounds:
        old = min(len(each.old.known) for each in few if each.old)
        new = min(len(each.new.known) for each in few if each.new)
        needed = max(compared.needed, good_rounds(compared.old))
        which = "the new run" if old >= needed else "the old run" if new >= needed else "both runs"
        step = f"repeat {which} with --rounds {needed}, or accept that with --few-rounds"
        return f"too few rounds to rule out a slowdown ({old} before, {new} now); {step}"
    return ""


def headlines(compared: Comparison) -> str:
    """Say the word of both runs."""
    return f"That run is {compared.old.word}, this one is {compared.new.word}."


def _example(changes: list[Change]) -> str:
    most = max(changes, key=_share)
    if most.old and most.why and not most.new:
        return f"“{most.old.sentence}”: {most.why}"
    if not most.old or not most.new:
        return ""
    if most.word == UNCLEAR:
        return most.why
    name, figure = ("worst round", _worst) if _by_verdict(most) else ("median", _median)
    figures = f": {name} {figure(most.old)}, now {figure(most.new)}" if most.old.known or most.new.known else ""
    example = f"“{most.new.sentence}”{figures}"
    return f"such as {example}" if len(changes) > 1 else example


def _by_verdict(change: Change) -> bool:
    """Return whether the worst rounds decided a change, by their verdict or as a slow tail, and not the rank test."""
    return change.word == BROKEN or (change.word in (BETTER, WORSE) and bool(change.why))


def _share(change: Change) -> float:
    """Return a figure's shift as a share of its old median, so that times and counts can be ranked together."""
    return abs(change.ranked.shift) / max(median(change.old.known), 1) if change.old and change.ranked else 0


def _median(figure: Figure | None) -> str:
    return amount(median(figure.known), _unit(figure)) if figure and figure.known else NO_FIGURE


def _worst(figure: Figure | None) -> str:
    """Return the worst round; one without a figure, such as a service that never came back, is the worst of all."""
    if not figure or not figure.rounds:
        return NO_FIGURE
    return "not measured" if None in figure.rounds else amount(max(figure.known), _unit(figure))


def _unit(figure: Figure) -> str:
    """Return the short unit; the promise itself says what a count counts."""
    return next((unit for unit in ("ms", "%") if figure.unit.startswith(unit)), "")


def method(compared: Comparison) -> str:
    """Say how the figures were compared."""
    return (
        f"Mann-Whitney rank test on each figure that varies ({compared.tested} here), with Holm's correction. "
        f"A change counts if p is at most {ALPHA} and the shift is at least {LEAST_SHARE:.0%} and, for a time, "
        f"{LEAST_MS:g} ms. Cliff's delta is +1 if every new round is above every old one. "
        "A time is also worse if it has doubled, or if several rounds took over twice as long as the worst old one."
    )


def rows(compared: Comparison) -> Iterator[View]:
    """Yield each figure that was tested or has changed; a whole experiment that is new or not run is one row."""
    experiments = compared.old.experiments | compared.new.experiments
    old, new = ({figure.experiment for figure in run.figures.values()} for run in (compared.old, compared.new))
    seen = set()
    for change in compared.changes:
        figure, test = change.new or change.old, change.ranked
        if not figure or (change.word == SAME and not test) or figure.experiment in seen:
            continue
        name = figure.experiment
        row = dict.fromkeys(("old", "new", "old_worst", "new_worst", "rounds", "shift", "delta", "p"), NO_FIGURE)
        row |= {
            "word": change.word,
            "why": change.why or (HIGHER if change.word == TOO_FEW and change.suspect else ""),
            "fault": experiments[name].title if name in experiments else name,
        }
        if name and name not in old & new:
            seen.add(name)
            broken = sum(each.experiment == name and each.verdict == FAIL for each in compared.new.figures.values())
            yield row | {"key": name, "sentence": "All promises", "why": f"{broken} broken" if broken else ""}
            continue
        row |= {"key": change.key, "sentence": figure.sentence, "old": _median(change.old), "new": _median(change.new)}
        row |= {"old_worst": _worst(change.old), "new_worst": _worst(change.new)}
        if test and change.old and change.new and change.p is not None:
            row["rounds"] = f"{len(change.old.known)} and {len(change.new.known)}"
            shift = amount(test.shift, _unit(figure))
            row["shift"] = f"+{shift}" if test.shift > 0 else shift
            row |= {"delta": f"{test.delta:+.2f}", "p": "< 0.001" if change.p < 0.001 else f"{change.p:.3f}"}
        yield row


def lines(compared: Comparison, everything: bool = False) -> Iterator[str]:
    """Yield a comparison for the terminal."""
    yield from (sentence(compared), headlines(compared))
    word = ""
    for row in rows(compared):
        if row["word"] != word:
            word = row["word"]
            yield from ("", f"{word}:")
        worst, middle = (row["old_worst"], row["new_worst"]), (row["old"], row["new"])
        yield f"  {row['key']}" if {*worst} == {NO_FIGURE} else f"  {row['key']}: worst round {' -> '.join(worst)}"
        if middle != worst:
            yield f"    median {' -> '.join(middle)}"
        if row["p"] != NO_FIGURE:
            yield "    shift {shift}, Cliff's delta {delta}, p {p}, {rounds} rounds".format(**row)
        if row["why"]:
            yield f"    {row['why']}"
    differences = [f"  {name}: {old} -> {new}" for name, old, new in compared.differences()]
    if len(differences) > LISTED and not everything:
        differences[LISTED:] = [f"  and {len(differences) - LISTED} more: --all lists them"]
    yield from ("", "differences:" if differences else _same(compared), *differences)
    if compared.tested:
        yield from ("", method(compared))


def _same(compared: Comparison) -> str:
    if only_one := compared.old.live_settings.keys() ^ compared.new.live_settings.keys():
        return f"No difference was found, but only one run recorded {names(sorted(only_one))}."
    return "Versions and configuration are the same, as far as the runs recorded them."


def trend_view(own: Snapshot, runs: Sequence[Entry]) -> View | None:
    """Return a chart for each promise, by experiment, and the list of runs; None for a run without earlier ones."""
    if len(runs) < 2 or not runs[-1].figures:
        return None
    places = [round(MARGIN + index * (WIDTH - 2 * MARGIN) / (len(runs) - 1), 1) for index in range(len(runs))]
    changed = ["", *("; ".join(after.changed_since(before)) for before, after in pairwise(runs))]
    charts: dict[str, list[View]] = {}
    for key in runs[-1].figures:
        figure = own.figures[key]
        points = {x: run.figures[key] for x, run in zip(places, runs, strict=True) if key in run.figures}
        charts.setdefault(own.experiments[figure.experiment].title, []).append(_chart(figure, points))
    return {
        "box": f"0 0 {WIDTH} {HEIGHT}",
        "marks": "".join(f"M{x} 0v{HEIGHT}" for x, what in zip(places, changed, strict=True) if what),
        "charts": charts,
        "runs": [
            [moment(run.wall), run.name, _tested(run), run.word, what] for run, what in zip(runs, changed, strict=True)
        ],
    }


def _tested(run: Entry) -> str:
    return shortened(run.subject) or f"BlinkChaos {run.commit}"


def _chart(figure: Figure, points: dict[float, tuple[float | None, str]]) -> View:
    """Return the SVG paths of one promise."""
    values = [value for value, _ in points.values()]
    top = max(value or 0 for value in (*values, figure.bound)) or 1

    def y(value: float | None) -> float:
        return MARGIN if value is None else round(HEIGHT - MARGIN - max(value, 0) / top * (HEIGHT - 2 * MARGIN), 1)

    drawn = {x: value for x, (value, _) in points.items() if value is not None}
    return {
        "sentence": figure.sentence,
        "now": amount(values[-1], _unit(figure)),
        "constant": len({*points.values()}) == 1,
        "bound": amount(figure.bound, figure.unit),
        "values": "; ".join(map(amount, values)),
        "limit": "" if figure.bound is None else f"M0 {y(figure.bound)}h{WIDTH}",
        "line": " ".join(f"{x},{y(value)}" for x, value in drawn.items()),
        "dots": "".join(f"M{x} {y(value)}h0" for x, value in drawn.items() if points[x][1] == PASS),
        "crosses": "".join(f"M{x} {y(value)}m-3-3l6 6m0-6l-6 6" for x, (value, word) in points.items() if word != PASS),
    }
