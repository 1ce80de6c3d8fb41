"""Decides a run's outcome from its folder alone. The exit code and every report show what `decide` returns."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, replace
from datetime import UTC, date, datetime
from pathlib import Path

from chaosblink.judgement import promises, reruns
from chaosblink.judgement.checkers.durability import LOSSES
from chaosblink.judgement.checkers.finding import names
from chaosblink.judgement.own_tests import TESTS
from chaosblink.judgement.recorded_run import Run, read_run
from chaosblink.judgement.verdicts import MACHINE_CARRIES
from chaosblink.report import circumstances
from chaosblink.report.circumstances import ENDS, Failure
from chaosblink.report.known import Known
from chaosblink.report.verdict_view import (
    FAIL,
    NOT_RUN,
    NOT_TIMED,
    PASS,
    UNKNOWN,
    WORDS,
    Row,
    counted,
    read_rows,
    word_of,
)
from chaosblink.signoff.signature import Waiver

BROKEN, NOT_POSSIBLE, INTERRUPTED = 1, 2, 130
JUDGED = "run-is-judged"
_PROOF = "proof"
"""The checker that shows that the fault took effect."""
_AMISS = (FAIL, UNKNOWN, NOT_TIMED)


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
    """Sentences on what was let pass, and on the entries of that list that can go."""


def key(row: Row) -> str:
    """Return `experiment/promise`."""
    return f"{row.get('experiment')}/{row.get('promise')}"


def decide(folder: Path, verdicts: list[Row] | None = None) -> Outcome:
    """Return the outcome of a run. Pass its `verdicts` if they have been read already."""
    missing: list[str] = []
    verdicts = read_rows(folder, missing) if verdicts is None else verdicts
    run, stored = read_run(folder), circumstances.read(folder)
    options, day = run.facts.get("options") or {}, _day(run)
    checkers = {promise.id: promise.checker for promise in promises.of_run(folder)}

    known = _known(verdicts, [entry for entry in stored.known if entry.until >= day], checkers)
    late = [row for row in verdicts if reruns.is_late(row["verdict"], row["measured"], checkers.get(row["promise"]))]
    again = [row for row in verdicts if word_of(row) in (FAIL, UNKNOWN) and key(row) in stored.passed_again]
    let_pass = {key(row): "--slow-machine ignores it" for row in late if options.get("slow_machine")}
    let_pass |= {key(row): "--confirm ran it again, and the second run passed" for row in again}
    let_pass |= {name: f"Known until {waiver.until} ({waiver.reason})" for name, waiver in known.items()}

    counts = _AMISS if options.get("strict") else (FAIL, UNKNOWN)
    too_slow = [row for row in verdicts if _too_slow(row, checkers, bool(options.get("slow_machine")))]
    failing = [row for row in verdicts if (word_of(row) in counts or row in too_slow) and key(row) not in let_pass]
    others = [*stored.failures, *_expired(stored.known, day), *([] if too_slow else _unjudged(verdicts, missing))]
    own = [_row(each) for each in others]
    code = _code(failing, others, bool(too_slow))

    said = tally(verdicts, run.plan.get("not_run") or {})
    word = headline([*verdicts, *own], bool(too_slow))
    if too_slow and not _judged(verdicts):
        said = "the machine was too slow to judge anything"
    elif too_slow:
        said += "; the machine was too slow for this platform"
    elif word == "INCONCLUSIVE" and failing:
        said += ", and a strict run needs every time"
    if known:
        said += f"; {counted(len(known), 'known failure')}"
    if unmet := [each.sentence[:1].lower() + each.sentence[1:] for each in others if each.id != JUDGED]:
        said += f"; not met: {names(list(dict.fromkeys(unmet)))}"
    notes = [*_about_let_pass(let_pass, failing), *_about_entries(stored.known, verdicts)]
    return Outcome(code, word, said, [*verdicts, *own], [*map(key, failing + own)], let_pass, known, notes)


def headline(rows: list[Row], too_slow: bool = False) -> str:
    """Return one word for these rows. What a machine that gave up left unknown is not the platform's fault."""
    found = {*map(word_of, rows)}
    if FAIL in found:
        return "BROKEN"
    if not too_slow and (UNKNOWN in found or PASS not in found):
        return "UNKNOWN"
    return "INCONCLUSIVE" if NOT_TIMED in found else "KEPT"


def tally(verdicts: list[Row], left_out: Collection[str] = ()) -> str:
    """Count the verdicts in words. The experiments in `left_out` are counted as faults, not by their promises."""
    found = Counter(map(word_of, verdicts))
    if found[NOT_RUN] + found[NOT_TIMED] == len(verdicts):
        return "nothing was judged"
    others = [f"{found[word]} {WORDS[word]}" for word in _AMISS if found[word]]
    untested = sum(word_of(each) == NOT_RUN and each.get("experiment") not in left_out for each in verdicts)
    tallies = {"fault": len(left_out), "promise": untested}
    parts = [counted(count, noun) for noun, count in tallies.items() if count] if left_out else [f"{untested}"]
    if found[NOT_RUN]:
        others.append(f"{' and '.join(parts)} not run")
    return ", ".join([f"{found[PASS]} of {len(verdicts) - found[NOT_RUN]} promises kept", *others])


def _code(failing: list[Row], others: list[Failure], too_slow: bool) -> int:
    """Return the exit code: an early end comes first, then what is broken, then the machine."""
    if ended := [each.code for each in others if each.id == ENDS or each.code == INTERRUPTED]:
        return max(ended)
    if FAIL in (*map(word_of, failing), *(each.verdict for each in others)):
        return BROKEN
    if too_slow:
        return NOT_POSSIBLE
    return BROKEN if failing else min((each.code for each in others), default=0)


def _too_slow(row: Row, checkers: Mapping[str, str], late_may_pass: bool) -> bool:
    """Return whether the machine was too small to judge a time, to reach a fault, or to check the data."""
    if word_of(row) == NOT_TIMED and row["measured"].get("too_small"):
        return not (late_may_pass and reruns.is_late(FAIL, row["measured"], checkers.get(row["promise"])))
    needed = row["promise"] == MACHINE_CARRIES or checkers.get(row["promise"]) in (_PROOF, *LOSSES)
    return needed and word_of(row) == NOT_TIMED


def _day(run: Run) -> date:
    """Return the day on which the run began, in UTC, so that its outcome does not change later."""
    try:
        return datetime.fromisoformat(str(run.facts.get("wall"))).astimezone(UTC).date()
    except ValueError:
        return datetime.now(UTC).date()


def _known(verdicts: list[Row], entries: list[Known], checkers: Mapping[str, str]) -> dict[str, Waiver]:
    """Return the rows that an entry covers. None covers a fault that did not happen, or data that was not read."""
    never = {FAIL: (_PROOF,), UNKNOWN: (None, _PROOF, *LOSSES)}
    return {
        key(row): replace(waiver, promise=key(row))
        for entry in entries
        for waiver in entry.waivers
        for row in verdicts
        if waiver.covers(key(row)) and word_of(row) == entry.verdict
        if checkers.get(row["promise"]) not in never[entry.verdict]
    }


def _expired(entries: list[Known], day: date) -> Iterator[Failure]:
    ended = [f"{each.until} ({each.reason})" for each in entries if each.until < day]
    if ended:
        why = f"an entry ended on {', and one on '.join(ended)}; remove it, or give it a later date"
        yield Failure("no-entry-has-expired", "No known failure has expired", why, verdict="fail")


def _judged(verdicts: list[Row]) -> bool:
    return any(word_of(row) not in (NOT_RUN, NOT_TIMED) for row in verdicts if row["component"] != TESTS)


def _unjudged(verdicts: list[Row], missing: list[str]) -> Iterator[Failure]:
    if not _judged(verdicts):
        yield Failure(JUDGED, "The run was judged", "; ".join(missing) or "no promise was kept or broken")


def _row(each: Failure) -> Row:
    return {"experiment": "", "promise": each.id, "sentence": each.sentence, "verdict": each.verdict, "why": each.why}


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
