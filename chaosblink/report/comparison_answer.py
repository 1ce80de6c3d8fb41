"""Answers in one line whether a run is worse than its baseline: WORSE, CANNOT TELL or NOT WORSE, and why.

`signoff.comparison` has already given each figure a word, such as `worse` or `too few rounds`. A figure is one
promise's value in the rounds of one experiment.
"""

from __future__ import annotations

from dataclasses import dataclass

from chaosblink.recording.snapshot import started
from chaosblink.recording.verdicts import FAIL, PASS, UNKNOWN
from chaosblink.report.conditions import moment
from chaosblink.report.wording import counted
from chaosblink.signoff import comparison
from chaosblink.signoff.comparison import BETTER, BROKEN, LOAD, NO_FIGURE, TOO_FEW, UNCLEAR, Comparison, good_rounds

WORSE, CANNOT_TELL, NOT_WORSE = "WORSE", "CANNOT TELL", "NOT WORSE"


@dataclass(frozen=True, slots=True)
class ComparisonAnswer:
    """The result of a comparison."""

    word: str
    reason: str
    """One or two sentences, which name the baseline."""
    step: str = ""
    """What the user can do to get an answer, if we cannot tell."""

    @property
    def line(self) -> str:
        """The word with its reason."""
        return f"{self.word}: {self.reason}"

    @property
    def exit_code(self) -> int:
        """The exit code of `chaosblink compare`."""
        return {NOT_WORSE: 0, WORSE: 1, CANNOT_TELL: 2}[self.word]

    @property
    def look(self) -> str:
        """The verdict whose colour it takes."""
        return {NOT_WORSE: PASS, WORSE: FAIL, CANNOT_TELL: UNKNOWN}[self.word]


def answer(compared: Comparison, *, partial: bool = False, few_rounds: bool = False) -> ComparisonAnswer:
    """Return the answer. `partial` accepts that experiments were left out, and `few_rounds` too few rounds."""
    if compared.of(BROKEN, comparison.WORSE):
        return ComparisonAnswer(WORSE, regressions(compared))
    if unsure := doubt(compared, partial=partial, few_rounds=few_rounds):
        return unsure
    reason = f"no figure got worse {_since(compared)}"
    if compared.of(TOO_FEW):
        reason += ", as far as so few rounds can show"
    if better := compared.of(BETTER):
        reason += f". {counted(len(better), 'figure')} got better"
    return ComparisonAnswer(NOT_WORSE, f"{reason}.")


def regressions(compared: Comparison) -> str:
    """Count what is worse, in one sentence."""
    broken, worse = compared.of(BROKEN), compared.of(comparison.WORSE)
    figures = sum(change.new is not None for change in worse)
    clauses = [
        f"{counted(count, noun)} {verb}"
        for count, noun, verb in (
            (len(broken), "promise", "broke"),
            (figures, "figure", "got worse"),
            (len(worse) - figures, "check", "stopped passing"),  # a test or a rule, which has no figure
        )
        if count
    ]
    listed = " and ".join(filter(None, [", ".join(clauses[:-1]), clauses[-1]]))
    return f"{listed} {_since(compared)}."


def doubt(compared: Comparison, *, partial: bool, few_rounds: bool) -> ComparisonAnswer | None:
    """Return CANNOT TELL if a regression may have been missed; None if it would have shown."""
    baseline = baseline_name(compared)
    if compared.refused:
        reason = f"this run cannot be compared with {baseline}, because {compared.refused}."
        return ComparisonAnswer(CANNOT_TELL, reason, "Choose another baseline.")
    if unclear := compared.of(UNCLEAR):
        reason = f"{counted(len(unclear), 'figure')} cannot be compared with {baseline}."
        return ComparisonAnswer(CANNOT_TELL, reason, _how_to_compare(compared))
    if compared.left_out and not partial:
        reason = f"this run lacks {', '.join(compared.left_out)}, which {baseline} has."
        step = "Run all of them, or accept the gap by naming the run's experiments or with `compare --partial`."
        return ComparisonAnswer(CANNOT_TELL, reason, step)
    return _too_few_rounds(compared) if compared.of(TOO_FEW) and not few_rounds else None


def _how_to_compare(compared: Comparison) -> str:
    """Return the step that makes the first incomparable figure comparable. The load always comes first."""
    unclear = compared.of(UNCLEAR)
    if any(change.key == LOAD for change in unclear):
        return "Repeat this run with the baseline's load: use --load, or set `rates`."
    first = unclear[0]
    if first.new and first.new.verdict in NO_FIGURE:
        return "Repeat this run to its end, on a quiet machine."
    if first.old and first.old.verdict in NO_FIGURE:
        return "Repeat the old run to its end, on a quiet machine."
    if first.has_two_rules:
        return "Make a new baseline with this release of BlinkChaos."
    if compared.other_rates:
        return "Give both runs the same `rates`, in the values or the platform file."
    return "Repeat both runs in the same way, on one quiet machine."


def _too_few_rounds(compared: Comparison) -> ComparisonAnswer:
    short = compared.of(TOO_FEW)
    old = min(len(change.old.known) for change in short if change.old)
    new = min(len(change.new.known) for change in short if change.new)
    needed = max(compared.needed, good_rounds(compared.old))
    which = "this run" if old >= needed else "the old run" if new >= needed else "both runs"
    reason = f"there are too few rounds to rule out a slowdown {_since(compared)}."
    if suspects := sum(change.suspect for change in short):
        reason += f" {counted(suspects, 'figure')} {'is' if suspects == 1 else 'are'} suspect."
    return ComparisonAnswer(
        CANNOT_TELL, reason, f"Repeat {which} with --rounds {needed}, or pass --few-rounds to accept the doubt."
    )


def baseline_name(compared: Comparison) -> str:
    """Return words such as `the signed run of 5 January 2027, 18:13 UTC`."""
    which = "signed" if compared.old.signed_by else "earlier"
    return f"the {'later' if _is_later(compared) else which} run of {moment(compared.old.wall)}"


def _since(compared: Comparison) -> str:
    return f"{'compared with' if _is_later(compared) else 'since'} {baseline_name(compared)}"


def _is_later(compared: Comparison) -> bool:
    """Return whether the baseline ran after the run that is compared with it."""
    return started(compared.old.wall) > started(compared.new.wall) > 0
