"""Writes what people and CI read from a run's folder: index.html, summary.*, junit.xml and the figures for later runs.

`publish` judges the run first, and `render` uses its stored verdicts. `Earlier` holds the baseline and the trend with
which the run is compared.
"""

from __future__ import annotations

import gc
import os
import shutil
import tempfile
import textwrap
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import click

from chaosblink.judgement.deciding.outcome import Outcome, decide
from chaosblink.judgement.verdicts import verdicts_of, write_verdicts
from chaosblink.publish.earlier import Earlier, answer_of, comparison_of, with_comparison
from chaosblink.publish.snapshots import without_headline
from chaosblink.recording import snapshot, summary_file
from chaosblink.recording.files import FIGURES, SIGNATURE, STATEMENT, SUMMARY, SUMMARY_MARKDOWN, TREND
from chaosblink.recording.recorded_run import Run, read_run
from chaosblink.report import comparison_view, conditions
from chaosblink.report.experiment_view import experiment_view
from chaosblink.report.junit import junit
from chaosblink.report.overview import first_page
from chaosblink.report.overview.judged_run import JudgedRun, judged_run
from chaosblink.report.overview.strip import strip
from chaosblink.report.overview.summary import headline, read, summary_of
from chaosblink.report.page import write_page
from chaosblink.report.rounds.figures import measure_run, measured_in_passing
from chaosblink.report.suggestions import suggestions
from chaosblink.report.terminal import WIDTH, markdown, print_summary
from chaosblink.report.trend_view import trend_view
from chaosblink.report.verdict_view import folds
from chaosblink.report.wording import View
from chaosblink.signoff import trend
from chaosblink.signoff.signature import Decision, check_unsigned, covering_signed_folder
from chaosblink.system import text_files

_OFFERED = 8
"""The most lines of a suggestion that the terminal shows."""


def publish(run: Path, earlier: Earlier | None = None) -> Path:
    """Judge the run, rewrite all files and return the page's path.

    With `earlier`, baseline and trend are looked up; without, the page shows those that the folder holds.
    """
    check_unsigned(run)
    with _rare_collections():
        recorded = measured_in_passing(read_run(run))  # so that each round is read only once
        write_verdicts(run, recorded)
        return _render(recorded, earlier)


@contextmanager
def _rare_collections() -> Iterator[None]:
    """Let Python look for reference cycles less often: a round is thousands of records without any."""
    usual = gc.get_threshold()
    gc.set_threshold(200_000)
    try:
        yield
    finally:
        gc.set_threshold(*usual)


def writable(run: Path) -> Path:
    """Return the folder or, if it is read-only or signed, a new one with the same recording."""
    if os.access(run, os.W_OK | os.X_OK) and not covering_signed_folder(run):
        return run
    return mirror(run, Path(tempfile.mkdtemp(prefix="chaosblink-report-")))


def mirror(run: Path, parent: Path) -> Path:
    """Return a new, unsigned folder in `parent` with copies of a run's files and links to its recordings."""
    place = parent / (run.resolve().name or "run")
    place.mkdir()
    for entry in run.resolve().iterdir():
        if entry.is_dir():
            (place / entry.name).symlink_to(entry)
        elif entry.name not in (STATEMENT, SIGNATURE):
            shutil.copyfile(entry, place / entry.name)
    return place


def print_table(run: Path) -> None:
    """Print what the report's first page shows; a run that has no summary yet is rendered first."""
    if not (run / SUMMARY).exists():
        render(run)
    print_summary(read(run))
    for each in suggestions(decide(run)):
        more = [f"# The report has {len(each.lines) - _OFFERED} more."] if each.lines[_OFFERED:] else []
        sentence = textwrap.fill(each.sentence, WIDTH, break_long_words=False, break_on_hyphens=False)
        click.echo("\n".join(["", sentence, *each.lines[:_OFFERED], *more]))


def render(run: Path, earlier: Earlier | None = None, decision: Decision | None = None) -> Path:
    """Write index.html, its summary and junit.xml, and return the page; NotADirectoryError without a folder.

    Judges the run again when verdicts.json is missing. Files that are missing are named on the page.
    """
    if not run.is_dir():
        raise NotADirectoryError(f"{run}: no such run folder")
    check_unsigned(run)
    return _render(read_run(run), earlier, decision)


def _render(run: Run, earlier: Earlier | None = None, decision: Decision | None = None) -> Path:
    """Write every output. `decision` is that of a signature, which the page then shows."""
    folder, missing = run.folder, [*run.problems.values()]

    # 1. Gather the judgement's result.
    verdicts = verdicts_of(folder, missing)
    run, experiments = measure_run(run)
    judged = judged_run(run, verdicts, experiments)

    # 2. Compare it with a named baseline, which may fail the run.
    figures_of_run = without_headline(run, verdicts, experiments, judged.faults)
    if earlier:
        earlier = earlier.for_run(folder, figures_of_run)
        earlier.judge(folder, figures_of_run)

    # 3. Decide the outcome. Nothing below changes it.
    outcome = decide(folder, verdicts or None)  # without verdicts, it finds out why
    figures_of_run = replace(figures_of_run, verdict=outcome.word)

    # 4. Write what CI and later runs read.
    junit(folder, outcome)
    snapshot.write(folder / FIGURES, figures_of_run)
    if earlier:
        earlier.attach(folder, figures_of_run)
    runs = trend.latest_up_to(trend.entry_of(figures_of_run), trend.read(folder / TREND))
    trend.write(folder / TREND, runs)

    # 5. Write what people read.
    summary = summary_of(judged, outcome)
    answer = None
    if compared := comparison_of(folder, figures_of_run):
        answer = answer_of(folder, compared)
        summary = with_comparison(summary, compared, answer)
    summary_file.write(folder, summary)
    text_files.write_text(folder / SUMMARY_MARKDOWN, "\n".join(markdown(summary, conditions.warnings(run))) + "\n")
    return write_page(
        folder,
        "report.html.j2",
        **_details(judged, outcome),
        summary=summary,
        headline=headline(summary),
        missing=missing,
        compared=compared,
        answer=answer,
        comparison=comparison_view,
        trend=trend_view(figures_of_run, runs),
        decision=decision,
        first=first_page.view(summary, figures_of_run, compared, decision),
    )


def _details(judged: JudgedRun, outcome: Outcome) -> View:
    """Return what the page shows besides the summary and earlier runs."""
    run, verdicts, experiments = judged.run, judged.verdicts, judged.experiments
    recoveries = [one.recovery for experiment in experiments for one in experiment.rounds if one.recovery]
    return {
        "folder": run.folder.resolve().name,
        "own_words": conditions.words(run),
        "warnings": conditions.warnings(run),
        "folds": folds(outcome.verdicts, {experiment.name: experiment.title for experiment in experiments}),
        "experiments": [experiment_view(experiment, verdicts) for experiment in experiments],
        "bracket": max((stage.bracket_ms for recovery in recoveries for stage in recovery.stages), default=0),
        "bounds": conditions.bounds(run),
        "conditions": conditions.tables(run),
        "commands": conditions.commands(run),
        "suggestions": suggestions(outcome),
        "strips": {name: strip(impact.downtime) for name, impact in judged.impacts.items()},
    }
