"""A run's outcome, from its folder alone. The exit code and every report show what `decide` returns.

`_deciding.outcome_facts` reads the run, `judgement._outcome_rules` decides, and this module words the decision.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from chaosblink.judgement.checkers.facts import names
from chaosblink.judgement.deciding import outcome_facts, outcome_rules
from chaosblink.judgement.deciding.ceilings import harm_of, is_duration
from chaosblink.judgement.deciding.known import Known, _counts_clients
from chaosblink.judgement.deciding.known_failures import about
from chaosblink.judgement.deciding.outcome_facts import Facts
from chaosblink.judgement.deciding.outcome_rules import FAILING, Decision, Rule
from chaosblink.judgement.impact.rulings import AMISS, FAIL, NOT_RUN, NOT_TIMED, PASS, UNKNOWN, key, word_of
from chaosblink.judgement.unbegun import EVERY_ROUND
from chaosblink.recording.circumstances import Failure
from chaosblink.recording.own_tests import TESTS
from chaosblink.report import suggestions
from chaosblink.report.suggestions import Suggestion
from chaosblink.report.verdict_view import WORDS, Row, _is_conformance, counted, counts
from chaosblink.signoff.signature import Waiver

BROKEN, NOT_POSSIBLE, INTERRUPTED = outcome_rules.BROKEN, outcome_rules.NOT_POSSIBLE, outcome_rules.INTERRUPTED
JUDGED = "run-is-judged"
_KINDS = ("promises", "conformance tests", "failover tests")
"""What the headline counts separately."""
_EXCUSES = {
    Rule.LATE_TIME_ACCEPTED: "--slow-machine ignores it",
    Rule.PASSED_AGAIN: "--confirm ran it again, and the second run passed",
    Rule.EXCUSED_WITH_ITS_PROMISE: "Its promise is excused",
}


@dataclass(frozen=True, slots=True)
class Outcome:
    """How a run ended. Its rows are named by `key`; `code` is 0 exactly if none is `failing`."""

    code: int
    word: str
    sentence: str
    rows: list[Row]
    """The verdicts, followed by the failures of the run itself."""
    failing: list[str]
    let_pass: dict[str, str]
    """Why each of the other broken rows does not fail the run."""
    known: dict[str, Waiver]
    """Those of them that the list of known failures covers."""
    notes: list[str]
    """Sentences on what was let pass, and on the entries of that list that can go. They begin with `warnings`."""
    warnings: list[str] = field(default_factory=list)
    """Sentences on why the run may look better than it was."""
    beyond: dict[str, str] = field(default_factory=dict)
    """How each known failure exceeds its ceiling. No option lets these pass."""
    overruled: list[Row] = field(default_factory=list)
    """What the run's own promises found, if it is judged by others. A signature needs waivers for these too."""
    entries: list[str] = field(default_factory=list)
    """Lines for the list of known failures that would cover the broken promises."""
    suggestions: list[Suggestion] = field(default_factory=list)
    """What the reports offer: `may_lose` where it applies, and otherwise those lines."""


def decide(folder: Path, verdicts: list[Row] | None = None) -> Outcome:
    """Return the outcome of a run. Pass its `verdicts` if they have been read already."""
    facts = outcome_facts.read(folder, verdicts)
    decision = outcome_rules.decide(
        facts.cases(), facts.run_failures(), slow_machine=bool(facts.options.get("slow_machine"))
    )
    return _worded(facts, decision)


def not_confirmed(first: Outcome, second: Outcome, repeated: Collection[str]) -> list[str]:
    """Return the failures in the `repeated` experiments that the second run of `--confirm` has seen to be kept."""
    kept = {key(row) for row in second.rows if word_of(row) == PASS} | {f"{name}/{EVERY_ROUND}" for name in repeated}
    return [name for name in first.failing if not second.code and name in kept and name.split("/")[0] in repeated]


def tally(verdicts: list[Row], left_out: Collection[str] = ()) -> str:
    """Count the verdicts in words. The experiments in `left_out` are counted as faults, not by their promises."""
    if all(word_of(each) in (NOT_RUN, NOT_TIMED) for each in verdicts):
        return "nothing was judged"
    promised, conformance, failover = ([each for each in verdicts if _kind(each) == kind] for kind in _KINDS)
    parts = [_tally_promises(promised, left_out)] if promised else []
    return "; ".join([*parts, *(_tally_tests(tests) for tests in (conformance, failover) if tests)])


def _kind(row: Row) -> str:
    promise, conformance, failover = _KINDS
    return conformance if _is_conformance(row) else failover if row.get("component") == TESTS else promise


def _tally_tests(tests: list[Row]) -> str:
    found, words = Counter(map(word_of, tests)), WORDS | {FAIL: "failed"}
    others = [f"{count} {words.get(word, word)}" for word, count in counts(tests) if word != PASS]
    return ", ".join([f"{found[PASS]} of {len(tests) - found[NOT_RUN]} {_kind(tests[0])} passed", *others])


def _tally_promises(verdicts: list[Row], left_out: Collection[str]) -> str:
    found = Counter(map(word_of, verdicts))
    others = [f"{found[word]} {WORDS[word]}" for word in AMISS if found[word]]
    untested = sum(word_of(each) == NOT_RUN and each.get("experiment") not in left_out for each in verdicts)
    tallies = {"fault": len(left_out), "promise": untested}
    parts = [counted(count, noun) for noun, count in tallies.items() if count] if left_out else [f"{untested}"]
    if found[NOT_RUN]:
        others.append(f"{' and '.join(parts)} not run")
    return ", ".join([f"{found[PASS]} of {len(verdicts) - found[NOT_RUN]} promises kept", *others])


def _worded(facts: Facts, decision: Decision) -> Outcome:
    ruled = list(zip(facts.verdicts, decision.rules, strict=True))
    failing = [row for row, rule in ruled if rule in FAILING]
    let_pass = {key(row): why for excuse, why in _EXCUSES.items() for row, rule in ruled if rule is excuse}
    let_pass |= {name: _as_known(waiver) for name, waiver in facts.known.covered.items()}
    own = [_row(each) for each in (*facts.failures, *_unjudged(facts, decision))]
    warnings = [*_about_second_thoughts(facts), *_without_ceiling(facts.entries, facts.verdicts)]
    return Outcome(
        code=decision.code,
        word=decision.word,
        sentence=_sentence(facts, decision),
        rows=[*facts.verdicts, *own],
        failing=[key(row) for row in (*failing, *own)],
        let_pass=let_pass,
        known=facts.known.covered,
        notes=[
            *warnings,
            *(f"Worse than the known failure: {name} {how}." for name, how in facts.known.above_ceiling.items()),
            *_about_let_pass(let_pass, failing),
            *_about_entries(facts.stored.known, [*facts.verdicts, *facts.overruled]),
        ],
        warnings=warnings,
        beyond=facts.known.above_ceiling,
        overruled=facts.overruled,
        entries=[*suggestions.entries(facts, failing).values()],
        suggestions=suggestions.suggestions(facts, failing),
    )


def _sentence(facts: Facts, decision: Decision) -> str:
    said = tally(facts.verdicts, facts.left_out)
    if decision.too_slow and decision.nothing_judged:
        said = "the machine was too slow to judge anything"
    elif decision.too_slow:
        said += "; the machine was too slow for this platform"
    elif decision.word == "INCONCLUSIVE" and facts.known.above_ceiling:
        said += ", and a time is above its ceiling"
    if facts.known.covered:
        said += f"; {counted(len(facts.known.covered), 'known failure')}"
    if unmet := [each.sentence[:1].lower() + each.sentence[1:] for each in facts.failures if each.id != JUDGED]:
        said += f"; not met: {names(list(dict.fromkeys(unmet)))}"
    return said


def _unjudged(facts: Facts, decision: Decision) -> Iterator[Failure]:
    if decision.nothing_judged and not decision.too_slow:
        yield Failure(JUDGED, "The run was judged", "; ".join(facts.missing) or "no promise was kept or broken")


def _row(each: Failure) -> Row:
    return {"experiment": "", "promise": each.id, "sentence": each.sentence, "verdict": each.verdict, "why": each.why}


def _as_known(waiver: Waiver) -> str:
    ceiling = f", up to {waiver.ceiling}" if waiver.ceiling else ""
    return f"Known until {waiver.until}{ceiling} ({waiver.reason})"


def _without_ceiling(entries: list[Known], verdicts: list[Row]) -> Iterator[str]:
    measured = [row for row in verdicts if row["unit"] and word_of(row) not in (UNKNOWN, NOT_RUN)]
    if found := [key(row) for row in measured if any(each.ceiling is None for each in about(row, entries))]:
        yield f"Warning: without a ceiling, these known failures pass however bad they get: {names(found)}."
    slow = [row for row in measured if _counts_clients(row) and harm_of(row).get("ms")]
    if found := [
        key(row) for row in slow if any(each.ceiling and not is_duration(each.ceiling) for each in about(row, entries))
    ]:
        yield f"Warning: a count of clients passes however slow they get. Use a time as the ceiling of {names(found)}."


def _about_second_thoughts(facts: Facts) -> Iterator[str]:
    """Say which other promises, other baseline or second try the outcome rests on."""
    if source := facts.other_promises:
        yield f"Judged by other promises than the run's own: {source}."
    if facts.overruled:
        found = names([f"{key(row)} ({WORDS[word_of(row)]})" for row in facts.overruled])
        yield f"The run's own promises were not all kept, and a signature needs waivers for these: {found}."
    yield from (f"An earlier comparison with a baseline failed. {why}" for why in facts.stored.was_worse)
    if first := facts.options.get("second_try_after_failed_run"):
        yield f"This is a second try, after the run {first} failed."


def _about_let_pass(let_pass: Mapping[str, str], failing: list[Row]) -> Iterator[str]:
    for why in dict.fromkeys(let_pass.values()):
        yield f"{why}, so this does not fail the run: {', '.join(name for name in let_pass if let_pass[name] == why)}."
    if let_pass and failing:
        yield f"The run still fails because of {names([key(row).lstrip('/') for row in failing])}."


def _about_entries(entries: list[Known], verdicts: list[Row]) -> Iterator[str]:
    """Name the entries whose promise was kept, and those whose promise the run does not have."""
    found = {
        waiver.promise: {word_of(row) for row in verdicts if waiver.covers(key(row))}
        for entry in entries
        for waiver in entry.waivers
    }
    if kept := [name for name, words in found.items() if words - {NOT_RUN} == {PASS}]:
        yield f"Listed as known, but kept in this run: {', '.join(kept)}. Remove what is no longer needed."
    if absent := [name for name, words in found.items() if not words]:
        yield f"Listed as known, but not part of this run: {names(absent)}."
