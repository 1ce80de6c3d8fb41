"""Compares a run with the baseline that is stored in its folder, and puts the result into its summary.

The baseline is an earlier run, and a `Snapshot` has a run's figures. Before the report is written, the module `earlier`
has copied the baseline into the run's folder. If its comparison failed the run, it has also stored a failure with the
id NOT_WORSE_ID in circumstances.json. This module only reads both, for the report.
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
    # An older release measured outages differently. For such a baseline, this run's are measured again in that way.
    return compare(baseline, with_baseline_outage_rule(baseline, own, folder))


def answer_for_report(folder: Path, compared: Comparison) -> ComparisonAnswer:
    """Return the report's answer to "is this run worse than its baseline?".

    A stored failure takes precedence over the plain comparison, because `--gate` knows more than the two runs show: it
    also looks for a slow drift over many runs, and is stricter about figures that cannot be compared.
    """
    plain_answer = comparison_answer.answer_comparison(compared, partial=user_chose_experiments(folder))
    for failure in circumstances.read(folder).failures:
        if failure.id != NOT_WORSE_ID:
            continue
        if failure.verdict == FAIL:
            return ComparisonAnswer(comparison_answer.WORSE, failure.why)
        # The run has failed because the comparison could not tell. A proven regression still says more than that.
        if plain_answer.word != comparison_answer.WORSE:
            return ComparisonAnswer(comparison_answer.CANNOT_TELL, failure.why)
    return plain_answer


def with_comparison(summary: Summary, compared: Comparison, answer: ComparisonAnswer) -> Summary:
    """Add the answer and the worst changes to a run's summary.

    If the comparison has failed the run, `summary.broken` lists that too, and would repeat the answer. We remove that
    entry, unless the run is not BROKEN and the entry gives a different reason than the answer.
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
    is_combined = SHARDS in facts  # several partial runs were joined, and together stand for a whole one
    if is_combined:
        return False
    options = facts.get("options") or ()
    # run.json has ASKED_FOR if the user named experiments that must run, and `if_possible` if they may be skipped.
    return ASKED_FOR in options or "if_possible" in options
