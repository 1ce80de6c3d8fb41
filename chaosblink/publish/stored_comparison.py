"""Compares a run with the baseline that is stored in its folder, and puts the result into its summary.

The baseline is an earlier run, and a `Snapshot` has a run's figures. `earlier` has stored the baseline and, if the
comparison failed the run, a failure with the id NOT_WORSE_ID in circumstances.json. This module only reads both.
"""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from chaosblink.publish.older_outages import with_baseline_outage_rule
from chaosblink.recording import circumstances, snapshot
from chaosblink.recording.circumstances import NOT_WORSE_ID
from chaosblink.recording.files import BASELINE, RUN, read_object
from chaosblink.recording.run_facts import ASKED_FOR, SHARDS
from chaosblink.recording.snapshot import Snapshot
from chaosblink.recording.verdicts import FAIL
from chaosblink.report import comparison_answer, comparison_view
from chaosblink.report.comparison_answer import ComparisonAnswer
from chaosblink.report.overview.summary import Summary
from chaosblink.report.wording import RUN_VERDICT_STYLE
from chaosblink.signoff.comparison import Comparison, compare


def compare_with_stored_baseline(folder: Path, own: Snapshot) -> Comparison | None:
    """Compare a run with the baseline that is stored in its folder; None if it has none."""
    if not (folder / BASELINE).exists():
        return None
    baseline = snapshot.read(folder / BASELINE, Snapshot)
    return compare(baseline, with_baseline_outage_rule(baseline, own, folder))


def answer_for_report(folder: Path, compared: Comparison) -> ComparisonAnswer:
    """Return the answer for a run's report. If the comparison has failed the run, that is the answer.

    A gate knows more than the two runs show: it also looks for a drift, and accepts fewer gaps.
    """
    plain_answer = comparison_answer.answer_comparison(compared, partial=user_chose_experiments(folder))
    for failure in circumstances.read(folder).failures:
        if failure.id != NOT_WORSE_ID:
            continue
        if failure.verdict == FAIL:
            return ComparisonAnswer(comparison_answer.WORSE, failure.why)
        if plain_answer.word != comparison_answer.WORSE:
            return ComparisonAnswer(comparison_answer.CANNOT_TELL, failure.why)
    return plain_answer


def with_comparison(summary: Summary, compared: Comparison, answer: ComparisonAnswer) -> Summary:
    """Add the answer and the worst changes to a run's summary.

    The summary's list of failures would now repeat the failed comparison. It keeps that entry only if the reader needs
    it: the run is not BROKEN, and the answer gives another reason.
    """
    run_is_broken = RUN_VERDICT_STYLE[summary.verdict] == FAIL
    broken = []
    for failure in summary.broken:
        is_redundant = failure.promise == NOT_WORSE_ID and (run_is_broken or failure.why == answer.reason)
        if not is_redundant:
            broken.append(failure)
    changes = [*comparison_view.summary_lines(compared), *comparison_view.explanatory_notes(compared)]
    return replace(summary, comparison=answer.line, changed_figures=changes, broken=broken)


def user_chose_experiments(folder: Path) -> bool:
    """Return whether the user chose a run's experiments, and so left out the baseline's other ones on purpose."""
    facts = read_object(folder / RUN, {})
    is_combined = SHARDS in facts
    if is_combined:
        return False
    options = facts.get("options") or ()
    return ASKED_FOR in options or "if_possible" in options
