"""Words a signed release decision for the terminal, for the commands `sign` and `verify`.

Long lists are cut short unless the user gave `--verbose`.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from pathlib import Path
from textwrap import shorten

from chaosblink.signoff.files import HARMLESS, IGNORED, LINE_ENDS, REMOVED, FileChange
from chaosblink.signoff.signature import Decision, SignedScope
from chaosblink.system.terminal import is_verbose

LISTED = 3
"""The most lines of a list."""
_LONGEST = 400
"""The most characters of a line that sums something up."""


def few(lines: Iterable[str], noun: str, most: int = LISTED) -> list[str]:
    """Return at most so many lines, of which the last may count the others."""
    every = list(lines)
    if is_verbose() or len(every) <= most:
        return every
    return [*every[: most - 1], f"  and {len(every) - most + 1} more {noun}: --verbose lists them"]


def file_changes(changes: list[FileChange], absent: int) -> Iterator[str]:
    """Yield a line for each changed file, the harmless ones last, and then why files are missing.

    `absent` counts the files that are missing because the folder is only a baseline.
    """
    lines = [f"  {what}: {name}" for what, name in changes if what not in HARMLESS]
    if converted := sum(what == LINE_ENDS for what, _ in changes):
        lines.append(f"  files that differ only in their line ends (CRLF), as after git on Windows: {converted}")
    lines += [f"  {what}: {name} (left by a tool, not signed)" for what, name in changes if what == IGNORED]
    yield from few(lines, "differences")
    removed = [name for what, name in changes if what == REMOVED]
    if absent:
        yield f"The report and the recordings ({absent} files) are not here and were NOT checked."
    elif removed and all(name.endswith(".log") or "/logs/" in name or "/." in f"/{name}" for name in removed):
        yield "Only logs or hidden files are missing: check .gitignore, or whether an upload skips hidden files."


def waivers(decision: Decision, most: int = LISTED) -> list[str]:
    """Return a line for each waiver."""
    lines = []
    for waiver in decision.waivers:
        ceiling = f", up to {waiver.ceiling}" if waiver.ceiling else ""
        lines.append(f"  waived until {waiver.until}: {waiver.promise} ({waiver.reason}){ceiling}")
    return few(lines, "waivers", most)


def scope_lines(scope: SignedScope | None, briefly: bool = False) -> Iterator[str]:
    """Yield what the decision rests on, and what was not run or not timed; `briefly` leaves at most two lines."""
    if not scope:
        yield "  not run: this signature of an earlier release has no list; see the report"
        return
    if scope.tested:
        yield f"  {' '.join(scope.tested)}"
    tested = f"  tested: {scope.subject or 'no commit or version was recorded (`run --subject` states one)'}"
    rests_on = f"  rests on: {', '.join(scope.experiments) or 'nothing'}; no other experiment was judged"
    no_result = {"not run": scope.not_run, "not timed": scope.not_timed}
    if is_verbose():
        yield from (tested, *([f"  with: BlinkChaos {scope.tool}"] if scope.tool else []), rests_on)
        yield from (f"  image: {name} ({', '.join(digests)})" for name, digests in scope.images.items())
        for name, count in scope.rounds.items():
            rounds = "1 round" if count == 1 else f"{count} rounds"
            yield f"    {name}: {rounds}; load: {scope.loads.get(name) or 'see the report'}"
        for word, reasons in no_result.items():
            yield from (f"  {word}: {', '.join(promises)} ({why})" for why, promises in reasons.items())
        yield from scope.warnings
        return
    counts = {word: sum(map(len, reasons.values())) for word, reasons in no_result.items()}
    counts = {"rounds": sum(scope.rounds.values()), **counts, "warnings": len(scope.warnings)}
    counted = ", ".join(f"{word}: {count}" for word, count in counts.items() if count)
    rest = f"{counted}{counted and '; '}--verbose has the details"
    if briefly:
        yield f"{tested}; {rest}"
        return
    yield from (tested, f"  {shorten(rests_on, _LONGEST)}", f"  {rest}")
    yield from (shorten(each, _LONGEST) for each in few(scope.warnings, "warnings"))


def trust(signers: Path | None, key_has_expired: bool) -> str:
    """Say what is known about the signer."""
    if not signers:
        return "The signer was NOT checked: anyone can change a run and sign it again."
    if not key_has_expired:
        return f"{signers} allows this signer."
    return (
        f"{signers} allows this signer at that time, but the key has EXPIRED since. The time is only the signer's "
        "claim: anyone with the old key can backdate a run. If the key may have leaked, remove its line."
    )


def answer(objections: list[str], decision: Decision, baseline_only: bool, any_signer: bool) -> str:
    """Return the last line of `verify`, which agrees with the exit code."""
    if objections:
        return f"NOT VERIFIED: {'; '.join(dict.fromkeys(each.partition(':')[0] for each in objections))}"
    limits = (", only as a baseline" if baseline_only else "") + (", signer not checked" if any_signer else "")
    return f"VERIFIED{limits}: {decision.word}"
