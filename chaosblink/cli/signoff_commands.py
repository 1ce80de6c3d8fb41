"""Commands for a release decision: `compare`, `sign`, `verify`."""

from __future__ import annotations

import re
import sys
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from datetime import datetime
from pathlib import Path
from textwrap import shorten
from typing import TYPE_CHECKING, Any, NoReturn

import click

from chaosblink.cli.options import clear_errors_of, verbose_option
from chaosblink.instances import PlatformError
from chaosblink.recording.files import PAGE
from chaosblink.recording.snapshot import rate_in
from chaosblink.system.terminal import is_verbose

if TYPE_CHECKING:
    from chaosblink.signoff.signature import Decision, Scope, Statement
    from chaosblink.signoff.signers import Signers

FOLDER = click.Path(exists=True, file_okay=False, path_type=Path)
FILE = click.Path(exists=True, dir_okay=False, path_type=Path)
clear_errors = clear_errors_of("chaosblink", "nothing was changed")
_IMAGE = re.compile(r"(\S+@)?sha256:[0-9a-f]{64}")
_TAG = re.compile(r"(:[^/@]*)?(@.*)?$")
_LISTED, _LONGEST = 3, 400
"""Without `--verbose`: the most lines of a list, and the most characters of a line that sums something up."""
_NO_SIGNERS = (
    "CANNOT TELL who signed: name the allowed signers with --signers FILE or git's gpg.ssh.allowedSignersFile, "
    "or use --any-signer"
)
_few_rounds_option = click.option(
    "--few-rounds", is_flag=True, help="Accept a comparison that has too few rounds to show a slowdown."
)


def earlier_options(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add `--baseline`, `--few-rounds` and `--history`."""
    baseline = click.option(
        "--baseline",
        type=FOLDER,
        metavar="RUN",
        help="Compare with this run: exit code 1 if a figure is worse, 2 if we cannot tell.",
    )
    history = click.option(
        "--history",
        type=click.Path(dir_okay=False, path_type=Path),
        help="Also show the runs of this file in the trend, and add this run to it.",
    )
    return baseline(_few_rounds_option(history(command)))


@click.command()
@click.argument("old", type=FOLDER)
@click.argument("new", type=FOLDER)
@click.option("--all", "everything", is_flag=True, help="List every difference in versions and configuration.")
@click.option("--partial", is_flag=True, help="Accept that the new run has only some of the old run's experiments.")
@_few_rounds_option
@clear_errors
def compare(old: Path, new: Path, everything: bool, partial: bool = False, few_rounds: bool = False) -> None:
    """Say whether the new run is worse than the old one, and which figures, versions and settings differ.

    Exit code 0 for NOT WORSE, 1 for WORSE, and 2 for CANNOT TELL, as with too few rounds. Neither folder is changed.
    """
    from chaosblink.judgement.verdicts import check_whole
    from chaosblink.publish.earlier import check_distinct, snapshot_of
    from chaosblink.report import highest_load
    from chaosblink.report.comparison_view import doubt, lines
    from chaosblink.signoff import comparison

    if highest_load.is_in(old) or highest_load.is_in(new):
        before, now = highest_load.read(old), highest_load.read(new)
        said, is_worse = highest_load.compared(before, now)
        _print(*said)
        lighter = f"the new search survived only {now.highest:g} of {before.highest:g} requests a second; repeat it"
        is_lighter = now.highest < comparison.LIGHTER * before.highest
        _end_comparison(["the highest load"] if is_worse else [], lighter if is_lighter else "")
    check_distinct(old, new)
    check_whole(new)
    compared = comparison.compare(snapshot_of(old), snapshot_of(new), partial)
    if not compared.refused or everything:
        _print(*lines(compared, everything))
    worse = [change.key for change in compared.of(comparison.WORSE, comparison.BROKEN)]
    limit = ", as far as so few rounds can show" if compared.of(comparison.TOO_FEW) else ""
    _end_comparison(worse, doubt(compared, partial=partial, few_rounds=few_rounds), limit)


def _end_comparison(worse: list[str], doubt: str, limit: str = "") -> NoReturn:
    """Print the answer as the last line, and exit with its code."""
    from chaosblink.judgement.checkers.facts import names

    _print(f"WORSE: {names(worse)}" if worse else f"CANNOT TELL: {doubt}" if doubt else f"NOT WORSE{limit}")
    sys.exit(1 if worse else 2 if doubt else 0)


@click.command()
@click.argument("run", type=FOLDER)
@click.option("--key", type=FILE, help="Your SSH key, or its .pub file if ssh-agent holds it [default: from ~/.ssh].")
@click.option("--by", metavar="NAME", help="Your name in the file of allowed signers [default: the key's comment].")
@click.option(
    "--waive",
    type=(str, click.DateTime(["%Y-%m-%d"]), str),
    multiple=True,
    metavar="PROMISE YYYY-MM-DD REASON",
    help="Accept until that day that a promise is not kept (repeatable).",
)
@click.option("--note", default="", help="A remark or condition for the decision box.")
@click.option("--reject", is_flag=True, help="Sign the decision not to release.")
@verbose_option
@clear_errors
def sign(
    run: Path, key: Path | None, by: str | None, waive: tuple[tuple[str, datetime, str], ...], note: str, reject: bool
) -> None:
    """Record your decision on the page of a run or a night, and sign it together with every file in its folder.

    Each promise that was broken, not judged or not timed needs a waiver.
    Later runs are compared with this one if git's allowed signers have your key.
    """
    from chaosblink.publish import night, signing
    from chaosblink.report.overview import summary
    from chaosblink.signoff import keys, signature

    key = key or keys.usual_key()
    fingerprint, comment = keys.describe(key)
    waivers = [signature.Waiver(promise, until.date(), reason) for promise, until, reason in waive]
    now = datetime.now().astimezone().isoformat(timespec="seconds")
    decision = signature.Decision(comment if by is None else by, fingerprint, now, not reject, waivers, note)
    is_night = signature.is_night(run)
    decision = (night.sign if is_night else signing.sign)(run, decision, key)
    if not is_night and (compared := summary.read(run).comparison):
        _print(compared)
    _print(*_few(_waivers(decision), "waivers"), *_scope(decision.scope))
    if decision.accepted and (why := signature.distrust(run)):
        _print(f"Later runs will ignore this signature: {why}")
    _print(f"report: {run / PAGE}")
    _print(f"signed by {decision.by} with key {fingerprint}: {decision.word}")


@click.command()
@click.argument("run", type=FOLDER)
@click.option("--signers", type=FILE, help="ssh-keygen's file of allowed signers [default: that of git].")
@click.option("--any-signer", is_flag=True, help="Accept any key, although anyone can sign under any name.")
@click.option("--baseline-only", is_flag=True, help="Accept a folder that has only the three files of a baseline.")
@click.option("--complete", is_flag=True, help="Require every file of the run. This is the default.")
@click.option("--subject", metavar="VERSION", help="Require that the run tested this commit or stated version.")
@click.option("--expect", multiple=True, metavar="NAME", help="Require this experiment, or `conformance` (repeatable).")
@click.option(
    "--rounds",
    type=click.IntRange(1),
    metavar="N",
    help="Require N rounds of each expected experiment, or else of all.",
)
@click.option(
    "--load",
    type=click.IntRange(1),
    metavar="N",
    help="Require at least N requests a second in each expected experiment, or else in all.",
)
@click.option("--chart", metavar="CHART", help="Require that the run tested this Helm chart, with the values of -f.")
@click.option("-f", "--values", "files", multiple=True, metavar="FILE", help="The chart's values (repeatable).")
@click.option(
    "--image", "images", multiple=True, metavar="NAME@DIGEST", help="Require that this image ran (repeatable)."
)
@verbose_option
@clear_errors
def verify(
    run: Path,
    signers: Path | None,
    complete: bool,
    subject: str | None = None,
    expect: tuple[str, ...] = (),
    rounds: int | None = None,
    load: int | None = None,
    chart: str | None = None,
    files: tuple[str, ...] = (),
    images: tuple[str, ...] = (),
    any_signer: bool = False,
    baseline_only: bool = False,
) -> None:
    """Check who signed a run or a night, and list every file that was changed, added or removed since.

    Without --signers, git's gpg.ssh.allowedSignersFile says who may sign.
    Exit code 0 when an allowed signer accepted the run, it is whole and unchanged, has what you require and no waiver
    has expired; 1 otherwise; 2 without a list of signers, or for bad input.
    """
    from chaosblink.signoff import signature
    from chaosblink.signoff.files import HARMLESS
    from chaosblink.signoff.signers import Signers

    if signers and any_signer:
        raise PlatformError("--signers and --any-signer contradict each other: leave out one of them")
    if complete and baseline_only:
        raise PlatformError("--complete and --baseline-only contradict each other: leave out one of them")
    if not all(each.strip() for each in (subject, chart, *expect) if each is not None):
        raise PlatformError("--subject, --chart or --expect is empty: give it a value, or leave it out")
    if files and not chart:
        raise PlatformError("-f gives the values of a chart: name that with --chart")
    if bad := [each for each in images if not _IMAGE.fullmatch(each)]:
        raise PlatformError(f"--image {bad[0]!a} has no digest: write NAME@sha256:..., or only sha256:...")
    allowed = Signers.read(signers) if signers else None if any_signer else Signers.of_git()
    statement, retired = _verified(run, allowed)
    decision, differences = statement.decision, signature.differences(run, statement)
    absent = signature.beyond_baseline(statement, differences)
    differences = [each for each in differences if each not in absent]
    scope, changed = decision.scope, any(what not in HARMLESS for what, _ in differences)
    if scope and not (changed or absent):
        scope = _with_recorded(scope, run)
    objections = {
        "CHANGED since it was signed": changed,
        "INCOMPLETE: only a baseline's three files are here, which needs --baseline-only": absent and not baseline_only,
        "REJECTED by its signer": not decision.accepted,
        "EXPIRED: a waiver has ended": any(waiver.expired for waiver in decision.waivers),
    }
    found = [text for text, applies in objections.items() if applies]
    signed = scope or signature.Scope([], {}, {})
    found += _unmet(signed, subject, expect, rounds)
    found += _too_light(signed, expect, load) if load else ()
    found += _other_chart(signed, chart, files) if chart else ()
    found += [f"OTHER IMAGES: {each} did not run" for each in images if not _ran(signed, each)]
    unchanged = "BASELINE ONLY: decision and figures are as signed" if absent else "UNCHANGED since it was signed"
    _print(*_few(found or [unchanged], "objections"), *_differences(differences, len(absent)))
    _print(f"signed by {decision.by} at {decision.wall} with key {decision.key}: {decision.word}")
    _print(*_few(_waivers(decision), "waivers", 2 if differences else _LISTED))
    if decision.note:
        _print(f"  note: {decision.note}")
    _print(*_scope(scope, briefly=bool(found or differences or absent)))
    _print(_trust(allowed.path if allowed else None, retired))
    if not (found or allowed or any_signer):
        _print(_NO_SIGNERS)
        sys.exit(2)
    _print(_answer(found, decision, bool(absent), any_signer))
    sys.exit(1 if found else 0)


def _with_recorded(scope: Scope, run: Path) -> Scope:
    """Add what the signature of an earlier release lacks, from its unchanged run."""
    if scope.tool and scope.tested:
        return scope
    from chaosblink.publish.signing import completed

    recorded = completed(scope, run)
    if scope.experiments and not scope.tool:
        return recorded
    return replace(scope, tested=scope.tested or recorded.tested)


def _answer(objections: list[str], decision: Decision, baseline_only: bool, any_signer: bool) -> str:
    """Return the last line, which agrees with the exit code."""
    if objections:
        return f"NOT VERIFIED: {'; '.join(dict.fromkeys(each.partition(':')[0] for each in objections))}"
    limits = (", only as a baseline" if baseline_only else "") + (", signer not checked" if any_signer else "")
    return f"VERIFIED{limits}: {decision.word}"


def _few(lines: Iterable[str], what: str, most: int = _LISTED) -> list[str]:
    """Return at most so many lines, of which the last may count the others; all of them with `--verbose`."""
    every = list(lines)
    if is_verbose() or len(every) <= most:
        return every
    return [*every[: most - 1], f"  and {len(every) - most + 1} more {what}: --verbose lists them"]


def _verified(run: Path, signers: Signers | None) -> tuple[Statement, bool]:
    """Return what `signature.checked` does, or end the command."""
    from chaosblink.recording.recorded_run import check_folder
    from chaosblink.recording.snapshot import FIGURES
    from chaosblink.signoff import signature

    if not (signature.is_signed(run) or signature.is_night(run) or (run / FIGURES).exists()):
        check_folder(run)
    try:
        return signature.checked(run, signers)
    except signature.NotVerified as error:
        _print(f"NOT VERIFIED: {error}")
        sys.exit(1)


def _differences(differences: list[tuple[str, str]], absent: int) -> Iterator[str]:
    """Yield a line for each difference, the harmless ones last, and then why files are missing."""
    from chaosblink.signoff.files import HARMLESS, IGNORED, LINE_ENDS, REMOVED

    lines = [f"  {what}: {name}" for what, name in differences if what not in HARMLESS]
    if converted := sum(what == LINE_ENDS for what, _ in differences):
        lines.append(f"  files that differ only in their line ends (CRLF), as after git on Windows: {converted}")
    lines += [f"  {what}: {name} (left by a tool, not signed)" for what, name in differences if what == IGNORED]
    yield from _few(lines, "differences")
    removed = [name for what, name in differences if what == REMOVED]
    if absent:
        yield f"The report and the recordings ({absent} files) are not here and were NOT checked."
    elif removed and all(name.endswith(".log") or "/logs/" in name or "/." in f"/{name}" for name in removed):
        yield "Only logs or hidden files are missing: check .gitignore, or whether an upload skips hidden files."


def _unmet(scope: Scope, subject: str | None, expected: tuple[str, ...], rounds: int | None) -> Iterator[str]:
    """Yield a line for each requirement that the signed run does not meet."""
    from chaosblink.system.subject import matches

    if subject and not matches(scope.subject, subject.strip()):
        yield f"OTHER SUBJECT: {subject} is required, but the signature names {scope.subject or 'none'}"
    if absent := [name for name in expected if name not in scope.experiments or scope.rounds.get(name) == 0]:
        yield f"NOT TESTED: the signature does not rest on {', '.join(absent)}"
    if rounds and not scope.rounds:
        yield "TOO FEW ROUNDS: the signature names none"
    for name, count in scope.rounds.items():
        if rounds and count < rounds and (name in expected or not expected):
            yield f"TOO FEW ROUNDS: {name} has {count} of {rounds}"


def _too_light(scope: Scope, expected: tuple[str, ...], least: int) -> Iterator[str]:
    """Yield a line for each experiment that had a round with fewer requests a second."""
    loads = {name: said for name, said in scope.loads.items() if name in expected} or scope.loads
    if not loads:
        yield "TOO LITTLE LOAD: the signature names none"
    for name, said in loads.items():
        lowest = scope.rates[name] if name in scope.rates else rate_in(said)
        if lowest < least:
            yield f"TOO LITTLE LOAD: {name} had {lowest:g} of {least} requests a second"
        elif name in scope.unproven_loads:
            yield f"TOO LITTLE LOAD: the recording of {name} does not show that its load was sent"


def _other_chart(scope: Scope, source: str, files: tuple[str, ...]) -> Iterable[str]:
    """Return a line for each difference between the chart at hand and the one that was tested."""
    from chaosblink.conformance.charts import identity
    from chaosblink.conformance.charts.renderer import Chart

    if not scope.chart:
        return ["OTHER CHART: the signature names none, because its run installed no chart"]
    names = {key: scope.chart.get(key, "") for key in ("release", "namespace")}
    chart = Chart(source, files, release=names["release"], namespace=names["namespace"])
    return identity.differences(identity.identify(chart, scope.chart), scope.chart, scope.images)


def _ran(scope: Scope, image: str) -> bool:
    """Return whether an image with this digest ran, under this name if it has one. The tag may be left out."""
    wanted, _, digest = image.rpartition("@")
    fitting = [name for name in scope.images if wanted in ("", name.partition("@")[0], _TAG.sub("", name))]
    return any(digest in scope.images[name] for name in fitting)


def _waivers(decision: Decision) -> Iterator[str]:
    for waiver in decision.waivers:
        ceiling = f", up to {waiver.ceiling}" if waiver.ceiling else ""
        yield f"  waived until {waiver.until}: {waiver.promise} ({waiver.reason}){ceiling}"


def _scope(scope: Scope | None, briefly: bool = False) -> Iterator[str]:
    """Yield what the decision rests on, and what was not run or not timed; `briefly` leaves at most two lines."""
    if not scope:
        yield "  not run: this signature of an earlier release has no list; see the report"
        return
    if scope.tested:
        yield f"  {' '.join(scope.tested)}"
    tested = f"  tested: {scope.subject or 'no commit or version was recorded (`run --subject` states one)'}"
    rests_on = f"  rests on: {', '.join(scope.experiments) or 'nothing'}; no other experiment was judged"
    without = {"not run": scope.not_run, "not timed": scope.not_timed}
    if is_verbose():
        yield from (tested, *([f"  with: BlinkChaos {scope.tool}"] if scope.tool else []), rests_on)
        yield from (f"  image: {name} ({', '.join(digests)})" for name, digests in scope.images.items())
        for name, count in scope.rounds.items():
            rounds = "1 round" if count == 1 else f"{count} rounds"
            yield f"    {name}: {rounds}; load: {scope.loads.get(name) or 'see the report'}"
        for word, reasons in without.items():
            yield from (f"  {word}: {', '.join(promises)} ({why})" for why, promises in reasons.items())
        yield from scope.warnings
        return
    counts = {word: sum(map(len, reasons.values())) for word, reasons in without.items()}
    counts = {"rounds": sum(scope.rounds.values()), **counts, "warnings": len(scope.warnings)}
    counted = ", ".join(f"{word}: {count}" for word, count in counts.items() if count)
    rest = f"{counted}{counted and '; '}--verbose has the details"
    if briefly:
        yield f"{tested}; {rest}"
        return
    yield from (tested, f"  {shorten(rests_on, _LONGEST)}", f"  {rest}")
    yield from (shorten(each, _LONGEST) for each in _few(scope.warnings, "warnings"))


def _trust(signers: Path | None, retired: bool) -> str:
    """Say what is known about the signer."""
    if not signers:
        return "The signer was NOT checked: anyone can change a run and sign it again."
    if not retired:
        return f"{signers} allows this signer."
    return (
        f"{signers} allows this signer at that time, but the key has EXPIRED since. The time is only the signer's "
        "claim: anyone with the old key can backdate a run. If the key may have leaked, remove its line."
    )


def _print(*lines: str) -> None:
    """Print lines with their control characters escaped: names in a folder from elsewhere may contain any."""
    from chaosblink.recording.waivers import is_text

    for line in lines:
        click.echo("".join(each if is_text(each) else ascii(each)[1:-1] for each in line))
