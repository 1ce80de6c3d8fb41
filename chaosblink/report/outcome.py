"""Decides a run's outcome from its folder alone. The exit code and every report show what `decide` returns."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field, replace
from datetime import UTC, date, datetime
from pathlib import Path

from chaosblink import text_files
from chaosblink.judgement import promises, reruns
from chaosblink.judgement.checkers import of_kind
from chaosblink.judgement.checkers.finding import Kind, names
from chaosblink.judgement.own_tests import TESTS
from chaosblink.judgement.recorded_run import Run, read_run
from chaosblink.judgement.unbegun import EVERY_ROUND
from chaosblink.judgement.verdicts import MACHINE_CARRIES, OVERRULED
from chaosblink.report import circumstances
from chaosblink.report.circumstances import ENDS, Failure
from chaosblink.report.known import Known, entry_for
from chaosblink.report.verdict_view import (
    FAIL,
    NOT_RUN,
    NOT_TIMED,
    PASS,
    UNKNOWN,
    WORDS,
    Row,
    amount,
    counted,
    read_rows,
    word_of,
)
from chaosblink.signoff.signature import Waiver

BROKEN, NOT_POSSIBLE, INTERRUPTED = 1, 2, 130
JUDGED = "run-is-judged"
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
    """Sentences on what was let pass, and on the entries of that list that can go. They begin with `warnings`."""
    warnings: list[str] = field(default_factory=list)
    """Sentences on why the run may look better than it was."""
    beyond: dict[str, str] = field(default_factory=dict)
    """How each known failure exceeds its ceiling. No option lets these pass."""
    overruled: list[Row] = field(default_factory=list)
    """What the run's own promises found, if it is judged by others. A signature needs waivers for these too."""
    entries: list[str] = field(default_factory=list)
    """Lines for the list of known failures that would cover the broken promises."""


def key(row: Row) -> str:
    """Return `experiment/promise`."""
    return f"{row.get('experiment')}/{row.get('promise')}"


def decide(folder: Path, verdicts: list[Row] | None = None) -> Outcome:
    """Return the outcome of a run. Pass its `verdicts` if they have been read already."""
    missing: list[str] = []
    verdicts = read_rows(folder, missing) if verdicts is None else verdicts
    run, stored = read_run(folder), circumstances.read(folder)
    options, day = run.facts.get("options") or {}, _day(run)
    replaced, used = promises.replaced(folder), promises.of_run(folder)
    checkers = {promise.id: promise.checker for promise in (*used, *replaced)}
    overruled = text_files.read_json(folder / OVERRULED) if (folder / OVERRULED).exists() else []

    entries = [entry for entry in stored.known if entry.until >= day]
    known, beyond = _known([*verdicts, *overruled], entries, checkers)
    late = [row for row in verdicts if reruns.is_late(row["verdict"], row["measured"], checkers.get(row["promise"]))]
    again = [row for row in verdicts if word_of(row) in (FAIL, UNKNOWN) and key(row) in stored.passed_again]
    changed = {promise.id for promise in replaced if promise not in used}
    again = [row for row in again if row["promise"] not in changed]  # the second run kept the run's own promises
    let_pass = {key(row): "--slow-machine ignores it" for row in late if options.get("slow_machine")}
    let_pass |= {key(row): "--confirm ran it again, and the second run passed" for row in again}
    let_pass |= {name: _as_known(waiver) for name, waiver in known.items()}
    let_pass = {name: why for name, why in let_pass.items() if name not in beyond}

    counts = _AMISS if options.get("strict") else (FAIL, UNKNOWN)
    lenient, unlisted = bool(options.get("slow_machine")), [row for row in verdicts if key(row) not in known]
    too_slow = [row for row in unlisted if _too_slow(row, checkers, lenient and key(row) not in beyond)]
    amiss = [row for row in verdicts if word_of(row) in _AMISS and key(row) not in let_pass]
    failing = [row for row in amiss if word_of(row) in counts or row in too_slow or key(row) in beyond]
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
        said += ", and a time is above its ceiling" if beyond else ", and a strict run needs every time"
    if known:
        said += f"; {counted(len(known), 'known failure')}"
    if unmet := [each.sentence[:1].lower() + each.sentence[1:] for each in others if each.id != JUDGED]:
        said += f"; not met: {names(list(dict.fromkeys(unmet)))}"
    warnings = [*_about_second_thoughts(run, overruled, stored.was_worse), *_without_ceiling(entries, verdicts)]
    notes = [*warnings, *(f"Worse than the known failure: {name} {how}." for name, how in beyond.items())]
    notes += [*_about_let_pass(let_pass, failing), *_about_entries(stored.known, [*verdicts, *overruled])]
    offered = [
        entry_for(key(row), row, day) for row in failing if word_of(row) == FAIL and _may_be_known(row, checkers)
    ]
    rows, failed = [*verdicts, *own], [*map(key, failing + own)]
    return Outcome(code, word, said, rows, failed, let_pass, known, notes, warnings, beyond, overruled, offered)


def not_confirmed(first: Outcome, second: Outcome, repeated: Collection[str]) -> list[str]:
    """Return the failures in the `repeated` experiments that the second run of `--confirm` has seen to be kept."""
    kept = {key(row) for row in second.rows if word_of(row) == PASS} | {f"{name}/{EVERY_ROUND}" for name in repeated}
    return [name for name in first.failing if not second.code and name in kept and name.split("/")[0] in repeated]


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
    needed = row["promise"] == MACHINE_CARRIES or checkers.get(row["promise"]) in of_kind(Kind.PROOF, Kind.LOSS)
    return needed and word_of(row) == NOT_TIMED


def _day(run: Run) -> date:
    """Return the day on which the run or its last shard began, in UTC, so that its outcome does not change later."""
    parts = [run.facts, *(run.facts.get("shards") or {}).values()]
    try:
        return max(datetime.fromisoformat(str(part.get("wall"))).astimezone(UTC).date() for part in parts)
    except ValueError:
        return datetime.now(UTC).date()


def _known(
    verdicts: list[Row], entries: list[Known], checkers: Mapping[str, str]
) -> tuple[dict[str, Waiver], dict[str, str]]:
    """Return a waiver for each row that an entry covers, and how each other listed row exceeds its ceiling."""
    known, beyond, uncovered = {}, {}, set()
    for row in (row for row in verdicts if word_of(row) in _AMISS):
        listed = _listing(row, entries) if _may_be_known(row, checkers) else []
        if entry := max((each for each in listed if not each.excess(row)), key=lambda each: each.until, default=None):
            ceiling = "" if entry.ceiling is None else amount(entry.limit(row), row["unit"])
            known[key(row)] = replace(entry.waivers[0], promise=key(row), ceiling=ceiling)
            continue
        uncovered.add(key(row))
        has_figures = None not in ((row["measured"] or {}).get("rounds") or [None])
        if listed and (word_of(row) == FAIL or has_figures or row["measured"].get("too_small")):
            beyond[key(row)] = listed[-1].excess(row)
    return {name: waiver for name, waiver in known.items() if name not in uncovered}, beyond


def _listing(row: Row, entries: list[Known]) -> list[Known]:
    """Return the entries about a row. If one has a ceiling, those without do not count."""
    word = UNKNOWN if word_of(row) == UNKNOWN else FAIL
    found = [each for each in entries if each.verdict == word and any(one.covers(key(row)) for one in each.waivers)]
    return [each for each in found if each.ceiling is not None] or found


def _may_be_known(row: Row, checkers: Mapping[str, str]) -> bool:
    """Return whether an entry may cover a row. None covers a fault that did not happen, or data that was not read."""
    name = checkers.get(row["promise"])
    if word_of(row) == FAIL:
        return name not in of_kind(Kind.PROOF)
    return name is not None and name not in of_kind(Kind.PROOF, Kind.LOSS)


def _as_known(waiver: Waiver) -> str:
    ceiling = f", up to {waiver.ceiling}" if waiver.ceiling else ""
    return f"Known until {waiver.until}{ceiling} ({waiver.reason})"


def _without_ceiling(entries: list[Known], verdicts: list[Row]) -> Iterator[str]:
    measured = [row for row in verdicts if row["unit"] and word_of(row) not in (UNKNOWN, NOT_RUN)]
    if found := [key(row) for row in measured if any(each.ceiling is None for each in _listing(row, entries))]:
        yield f"Warning: without a ceiling, these known failures pass however bad they get: {names(found)}."


def _about_second_thoughts(run: Run, overruled: list[Row], was_worse: list[str]) -> Iterator[str]:
    """Say which other promises, other baseline or second try the outcome rests on."""
    if source := promises.asked_from(run.folder):
        yield f"Judged by other promises than the run's own: {source}."
    if overruled:
        found = names([f"{key(row)} ({WORDS[word_of(row)]})" for row in overruled])
        yield f"The run's own promises were not all kept, and a signature needs waivers for these: {found}."
    yield from (f"An earlier comparison with a baseline failed. {why}" for why in was_worse)
    if first := (run.facts.get("options") or {}).get("second_try_after_failed_run"):
        yield f"This is a second try, after the run {first} failed."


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
