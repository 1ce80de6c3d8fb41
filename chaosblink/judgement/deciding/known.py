"""Reads a team's list of known failures (`--known`), and matches it with the promises that a run did not keep.

Each entry lets a promise be broken until a day, and up to a ceiling.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from datetime import date
from pathlib import Path

import msgspec

from chaosblink.instances import PlatformError
from chaosblink.judgement.checkers import of_kind
from chaosblink.judgement.checkers.finding import Kind
from chaosblink.judgement.deciding.ceilings import Compared, compare
from chaosblink.recording.circumstances import RunFailure
from chaosblink.recording.verdicts import FAIL, NOT_KEPT, UNKNOWN, Verdict
from chaosblink.recording.waivers import KnownFailure, is_text
from chaosblink.system import yaml_files

_LONGEST_LIST = 100_000
"""The most characters in a list, which reaches a cluster's Job as one argument."""


def read(source: str) -> list[KnownFailure]:
    """Return the entries of a YAML file, or of a list that is written out in JSON."""
    written_out = source.startswith(("[{", "[]"))
    where = "--known" if written_out else source
    try:
        content = json.loads(source) if written_out else yaml_files.read_yaml(Path(source))
        entries = msgspec.convert([] if content is None else content, list[KnownFailure])
    except (ValueError, msgspec.ValidationError) as error:
        step = "write a list whose entries have `promise`, `ceiling`, `until` (YYYY-MM-DD) and `reason`"
        raise PlatformError(f"{where}: {error}; {step}") from None
    for waiver in (waiver for entry in entries for waiver in entry.waivers):
        if not all(text and all(map(is_text, text)) for text in (waiver.promise, waiver.reason)):
            raise PlatformError(f"{where}: give {waiver.promise!a} a name and a reason, without control characters")
    if len(as_argument(entries)) > _LONGEST_LIST:
        raise PlatformError(f"{where} has over {_LONGEST_LIST:,} characters: list several promises in one entry")
    return entries


def as_argument(entries: list[KnownFailure]) -> str:
    """Return the list as a value of `--known` that needs no file."""
    return json.dumps(msgspec.to_builtins(entries)).replace("$", r"\u0024")  # Kubernetes would expand $(NAME)


@dataclass(frozen=True, slots=True)
class Match:
    """An entry that names a failure, and how that failure compares with the entry's ceiling."""

    entry: KnownFailure
    compared: Compared


@dataclass(frozen=True, slots=True)
class Matches:
    """The listed failures of a run, by `experiment/promise`."""

    covered: dict[str, Match]
    """These do not fail the run."""
    above_ceiling: dict[str, Match]
    """These are worse than their entry allows. No option lets them pass."""


def match(verdicts: Iterable[Verdict], entries: list[KnownFailure], checkers: Mapping[str, str]) -> Matches:
    """Match entries that have not expired. `checkers` has the checker of each promise."""
    covered, above_ceiling, uncovered = {}, {}, set()
    for verdict in (each for each in verdicts if each.verdict in NOT_KEPT):
        listed = entries_about(verdict, entries) if may_be_known(verdict, checkers) else []
        matches = [Match(entry, compare(verdict, entry.ceiling)) for entry in listed]
        if within_ceiling := [each for each in matches if not each.compared.excess]:
            covered[verdict.key] = max(within_ceiling, key=lambda each: each.entry.until)
        else:
            uncovered.add(verdict.key)
            if matches and _can_exceed(verdict):
                above_ceiling[verdict.key] = matches[-1]
    # A run that is judged by other promises may have two verdicts with one key. Both must be covered.
    return Matches({key: each for key, each in covered.items() if key not in uncovered}, above_ceiling)


def entries_about(verdict: Verdict, entries: list[KnownFailure]) -> list[KnownFailure]:
    """Return the entries that name a verdict. If one has a ceiling, those without do not count."""
    word = UNKNOWN if verdict.verdict == UNKNOWN else FAIL
    naming = [entry for entry in entries if entry.verdict == word and entry.covers(verdict.key)]
    return [entry for entry in naming if entry.ceiling is not None] or naming


def may_be_known(verdict: Verdict, checkers: Mapping[str, str]) -> bool:
    """Return whether an entry may cover a verdict. None covers a fault without effect, or data that was not read."""
    checker = checkers.get(verdict.promise)
    if verdict.verdict == FAIL:
        return checker not in of_kind(Kind.PROOF) and not verdict.measured.follows_promises
    return checker is not None and checker not in of_kind(Kind.PROOF, Kind.LOSS)


def expired(entries: list[KnownFailure], day: date) -> Iterator[RunFailure]:
    """Yield one failure of the run if any entry ended before this day."""
    if ended := [f"{each.until} ({each.reason})" for each in entries if each.until < day]:
        why = f"an entry ended on {', and one on '.join(ended)}; remove it, or give it a later date"
        yield RunFailure("no-entry-has-expired", "No known failure has expired", why, verdict="fail")


def _can_exceed(verdict: Verdict) -> bool:
    """Return false for a promise that is merely not timed, and lacks a figure to compare with the ceiling."""
    return verdict.verdict == FAIL or verdict.measured.is_complete or verdict.measured.too_small
