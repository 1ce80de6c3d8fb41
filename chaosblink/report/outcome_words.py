"""Words a run's outcome: the sentence beside its verdict, and the notes on what was let pass and why."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator
from dataclasses import replace

from chaosblink.judgement import run_promises
from chaosblink.judgement.checkers.facts import join_names
from chaosblink.judgement.deciding.ceilings import CeilingComparison, Excess, counts_clients, is_duration
from chaosblink.judgement.deciding.known import Match, entries_about
from chaosblink.judgement.deciding.outcome import RUN_IS_JUDGED_ID, Grounds, Outcome
from chaosblink.judgement.deciding.outcome_rules import Consequence
from chaosblink.recording.circumstances import NOT_WORSE_ID
from chaosblink.recording.recorded_run import Run
from chaosblink.recording.verdicts import FAIL, NOT_KEPT, NOT_RUN, NOT_TIMED, OWN_TESTS_LABEL, PASS, UNKNOWN, Verdict
from chaosblink.recording.waivers import Waiver
from chaosblink.report.wording import (
    KNOWN_DEFECT,
    VERDICT_WORDS,
    counted,
    displayed_verdict,
    format_amount,
)

_EXCUSES = {
    Consequence.LATE_TIME_ACCEPTED: "--slow-machine ignores it",
    Consequence.PASSED_AGAIN: "--confirm ran it again, and the second run passed",
    Consequence.EXCUSED_WITH_ITS_PROMISE: "Its promise is excused",
}


def headline_sentence(outcome: Outcome) -> str:
    """Return the sentence that follows the run's verdict, such as `38 of 40 promises kept, 2 broken`."""
    grounds, decision = outcome.grounds, outcome.decision
    text = count_verdicts(grounds.verdicts, grounds.left_out)
    if decision.too_slow and decision.nothing_judged:
        text = "the machine was too slow to judge anything"
    elif decision.too_slow:
        text += "; the machine was too slow for this platform"
    elif decision.word == "INCONCLUSIVE" and grounds.known.above_ceiling:
        text += ", and a time is above its ceiling"
    if outcome.known:
        text += f"; {counted(len(outcome.known), 'known failure')}"
    # `grounds.failures` are those of the run as a whole, such as its comparison with a baseline.
    if comparisons := [each.verdict for each in grounds.failures if each.id == NOT_WORSE_ID]:
        text += "; worse than the baseline" if FAIL in comparisons else "; cannot tell if it is worse than the baseline"
    others = [each.sentence for each in grounds.failures if each.id not in (RUN_IS_JUDGED_ID, NOT_WORSE_ID)]
    if unmet := [sentence[:1].lower() + sentence[1:] for sentence in others]:
        text += f"; not met: {join_names(list(dict.fromkeys(unmet)))}"
    return text


def count_verdicts(verdicts: list[Verdict], left_out: Collection[str] = ()) -> str:
    """Count the verdicts in words. The experiments in `left_out` are counted as faults, not by their promises."""
    if all(each.verdict in (NOT_RUN, NOT_TIMED) for each in verdicts):
        return "nothing was judged"
    conformance = [each for each in verdicts if each.is_conformance]
    own_tests = [each for each in verdicts if not each.is_conformance and each.component == OWN_TESTS_LABEL]
    promises = [each for each in verdicts if not each.is_conformance and each.component != OWN_TESTS_LABEL]
    parts = [_count_promises(promises, left_out)] if promises else []
    parts += [_count_tests(conformance, "conformance tests")] if conformance else []
    parts += [_count_tests(own_tests, "failover tests")] if own_tests else []
    return "; ".join(parts)


def _count_tests(tests: list[Verdict], noun: str) -> str:
    """Count the tests, except those that do not apply. One that confirms a defect has neither passed nor failed."""
    counts = Counter(map(displayed_verdict, tests))
    words = VERDICT_WORDS | {FAIL: "failed"}
    judged = sum(counts[result] for result in (PASS, *NOT_KEPT))
    clauses = [f"{counts[PASS]} of {judged} {noun} passed"]
    clauses += [f"{counts[result]} {words[result]}" for result in NOT_KEPT if counts[result]]
    if counts[NOT_RUN]:
        clauses.append(f"{counts[NOT_RUN]} more not run")
    if counts[KNOWN_DEFECT]:
        clauses.append(f"{counts[KNOWN_DEFECT]} more confirmed a known defect")
    return ", ".join(clauses)


def _count_promises(verdicts: list[Verdict], left_out: Collection[str]) -> str:
    counts = Counter(each.verdict for each in verdicts)
    clauses = [f"{counts[PASS]} of {len(verdicts) - counts[NOT_RUN]} promises kept"]
    clauses += [f"{counts[result]} {VERDICT_WORDS[result]}" for result in NOT_KEPT if counts[result]]
    if counts[NOT_RUN] and left_out:
        not_run = counted(len(left_out), "fault")
        if other_promises := sum(each.verdict == NOT_RUN and each.experiment not in left_out for each in verdicts):
            not_run += f" and {counted(other_promises, 'promise')}"
        clauses.append(f"{not_run} not run")
    elif counts[NOT_RUN]:
        clauses.append(f"{counts[NOT_RUN]} more not run")
    return ", ".join(clauses)


def excuses_by_promise(outcome: Outcome) -> dict[str, str]:
    """Say for each `experiment/promise` that was let pass why it does not fail the run."""
    known = waivers_for_known_failures(outcome)
    return {
        key: _known_failure_excuse(known[key]) if key in known else _EXCUSES[why]
        for key, why in outcome.let_pass.items()
    }


def waivers_for_known_failures(outcome: Outcome) -> dict[str, Waiver]:
    """Return the waiver that a signature gets for each known failure, by `experiment/promise`."""
    return {key: _waiver(key, match) for key, match in outcome.known.items()}


def _waiver(key: str, match: Match) -> Waiver:
    """Narrow the entry of `--known` that matches a failure to that one promise, with the ceiling that applied."""
    ceiling = "" if match.entry.ceiling is None else format_amount(match.compared.limit, match.compared.unit)
    return replace(match.entry.waivers[0], promise=key, ceiling=ceiling)


def _known_failure_excuse(waiver: Waiver) -> str:
    ceiling = f", up to {waiver.ceiling}" if waiver.ceiling else ""
    return f"Known until {waiver.until}{ceiling} ({waiver.reason})"


def outcome_warnings(outcome: Outcome) -> list[str]:
    """Return sentences on why the run may look better than it was."""
    return [*_about_second_chances(outcome.grounds), *_about_weak_ceilings(outcome.grounds)]


def outcome_notes(outcome: Outcome) -> list[str]:
    """Return the warnings, then sentences on what was let pass, and on the entries of `--known` that can go."""
    exceeded = outcome.grounds.known.above_ceiling
    return [
        *outcome_warnings(outcome),
        *(f"Worse than the known failure: {key} {describe_excess(match.compared)}." for key, match in exceeded.items()),
        *_about_let_pass(outcome),
        *_about_needless_entries(outcome.grounds),
    ]


def describe_excess(compared: CeilingComparison) -> str:
    """Say how a failure exceeds its ceiling; empty if it does not."""
    worst, limit = format_amount(compared.worst, compared.unit), format_amount(compared.limit, compared.unit)
    return {
        None: "",
        Excess.TOTAL_LOSS: "lost even the oldest writes, and no time covers that",
        Excess.NO_FIGURE: "has a round that no figure describes, so no ceiling covers it",
        Excess.WRONG_UNIT: f"counts {compared.unit}, but its ceiling is a time",
        Excess.ABOVE: f"reached {worst}, and its ceiling is {limit}",
    }[compared.excess]


def _about_second_chances(grounds: Grounds) -> Iterator[str]:
    """Say which other promises, other baseline or second try the outcome rests on."""
    if grounds.other_promises:
        yield f"Judged by other promises than the run's own: {grounds.other_promises}."
    if grounds.overruled:
        listed = join_names([f"{each.key} ({VERDICT_WORDS[each.verdict]})" for each in grounds.overruled])
        yield f"The run's own promises were not all kept, and a signature needs waivers for these: {listed}."
    yield from (f"An earlier comparison with a baseline failed. {why}" for why in grounds.circumstances.was_worse)
    if grounds.failed_first_run:
        yield f"This is a second try, after the run {grounds.failed_first_run} failed."


def _about_weak_ceilings(grounds: Grounds) -> Iterator[str]:
    """Name the entries of `--known` that would let a failure get worse unnoticed."""
    unlimited = []
    limited_by_count = []
    with_figures = [each for each in grounds.verdicts if each.unit and each.verdict not in (UNKNOWN, NOT_RUN)]
    for verdict in with_figures:
        ceilings = [entry.ceiling for entry in entries_about(verdict, grounds.entries)]
        if None in ceilings:
            unlimited.append(verdict.key)
        # The figure is a number of slow clients, and we also know how slow they were, which a count does not limit.
        could_use_a_time = counts_clients(verdict) and verdict.measured.harm and verdict.measured.harm.ms
        if could_use_a_time and any(ceiling and not is_duration(ceiling) for ceiling in ceilings):
            limited_by_count.append(verdict.key)
    if unlimited:
        yield f"Warning: without a ceiling, these known failures pass however bad they get: {join_names(unlimited)}."
    if limited_by_count:
        yield (
            "Warning: a count of clients passes however slow they get. "
            f"Use a time as the ceiling of {join_names(limited_by_count)}."
        )


def _about_let_pass(outcome: Outcome) -> Iterator[str]:
    """Yield a sentence for each excuse, and then one on what fails the run all the same."""
    excused = excuses_by_promise(outcome)
    for why in dict.fromkeys(excused.values()):
        yield f"{why}, so this does not fail the run: {', '.join(key for key in excused if excused[key] == why)}."
    if excused and (failing := outcome.failing_promises):
        yield f"The run still fails because of {join_names([each.key.lstrip('/') for each in failing])}."


def _about_needless_entries(grounds: Grounds) -> Iterator[str]:
    """Name the entries of `--known` whose promise was kept, and those whose promise the run does not have."""
    verdicts = [*grounds.verdicts, *grounds.overruled]
    words_by_entry = {
        waiver.promise: {each.verdict for each in verdicts if waiver.covers(each.key)}
        for entry in grounds.circumstances.known
        for waiver in entry.waivers
    }
    if kept := [name for name, words in words_by_entry.items() if words - {NOT_RUN} == {PASS}]:
        yield f"Listed as known, but kept in this run: {', '.join(kept)}. Remove what is no longer needed."
    if absent := [name for name, words in words_by_entry.items() if not words]:
        yield f"Listed as known, but not part of this run: {join_names(absent)}."


def advice_if_not_timed(run: Run, verdicts: list[Verdict]) -> str:
    """Return what to do about the promises that were not timed."""
    if run.plan.get("stopped"):
        return "Next, leave out parts of the platform, end other programs, or use a faster machine."
    not_timed = [verdict for verdict in verdicts if verdict.verdict == NOT_TIMED]
    again = list(dict.fromkeys(verdict.experiment for verdict in not_timed))
    step = f"To time the rest, run {join_names(again)} again with more CPU to spare, or with a lower load"
    step += "; a slow or full machine can hide a real delay."
    late = {verdict.promise for verdict in not_timed}
    if any(each.id in late and each.checker == "redundancy" for each in run_promises.promises_in_force(run.folder)):
        return f"{step} A server may also rejoin late because it has a lot of data to load."
    return step
