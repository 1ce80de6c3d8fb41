"""The released functions that each decided a part of a run's outcome. `chaosblink.report.outcome` now does it all."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from pathlib import Path
from textwrap import shorten
from xml.etree import ElementTree

from chaosblink.judgement import reruns
from chaosblink.judgement.checkers.finding import names
from chaosblink.judgement.verdicts import MACHINE_CARRIES, Verdict, read_verdicts
from chaosblink.report import circumstances, outcome
from chaosblink.report.earlier import Earlier, check_comparable, snapshot_of
from chaosblink.report.junit import FILE, _write, junit
from chaosblink.report.verdict_view import NOT_RUN, ORDER, Row, word_of
from chaosblink.signoff.comparison import WORSE, compare


@dataclass(frozen=True, slots=True)
class Whole:
    """The verdict on a list of verdicts."""

    word: str
    sentence: str
    counts: dict[str, int]
    succeeded: bool = False


def whole(verdicts: list[Row], release: bool = False, strict: bool = False, left_out: Collection[str] = ()) -> Whole:
    """Judge a run by its verdicts alone."""
    counts = {word: [*map(word_of, verdicts)].count(word) for word in ORDER}
    stopped = any(each.get("promise") == MACHINE_CARRIES for each in verdicts)
    word = outcome.headline(verdicts, stopped)
    if release and counts[NOT_RUN] and word != "BROKEN":
        word = "UNKNOWN"
    succeeded = word == "KEPT" or (word == "INCONCLUSIVE" and not strict and not stopped)
    return Whole(word, outcome.tally(verdicts, left_out), counts, succeeded)


def add_failure(run: Path, name: str, why: str) -> None:
    """Fail a run for something that is no promise."""
    circumstances.fail(run, circumstances.Failure(name, name, why, verdict="fail"))
    junit(run)


def excuse_failures(run: Path, why: str) -> None:
    """Turn every failed case of junit.xml into a skipped one."""
    suites = ElementTree.parse(run / FILE if (run / FILE).exists() else junit(run)).getroot()
    for failure in suites.iter("failure"):
        failure.tag, failure.text = "skipped", f"{why}: {failure.text}"
        failure.attrib = {"message": f"{why}: {failure.get('message')}"}
    _write(suites, run)


def exit_code(earlier: Earlier, folder: Path) -> int:
    """Return 1 if a figure is worse than in the named baseline; PlatformError if that cannot be told."""
    if not earlier.baseline:
        return 0
    earlier.judge(folder, own := snapshot_of(folder))
    junit(folder)
    if (compared := compare(earlier.baseline, own)).of(WORSE):
        return 1
    check_comparable(compared)
    return 0


def only_late(run: Path) -> list[Verdict]:
    """Return the broken promises if all of them are missed time limits."""
    return [] if _broken(run, late=False) else _broken(run, late=True)


def ignored(late: list[Verdict]) -> str:
    """Name the broken promises that `--slow-machine` ignores."""
    return f"The report stays BROKEN. The exit code is 0 only because --slow-machine ignores: {_listed(late)}"


def not_ignored(run: Path) -> str:
    """Name the broken promises that count even with `--slow-machine`."""
    left = _broken(run, late=False)
    return f"--slow-machine does not ignore: {_listed(left)} ({shorten(left[0].why, 400)})" if left else ""


def _broken(run: Path, late: bool) -> list[Verdict]:
    checkers = reruns._checkers(run)
    broken = [each for each in read_verdicts(run) if each.verdict in ("fail", "unknown")]
    return [each for each in broken if reruns.is_late(each.verdict, each.measured, checkers.get(each.promise)) == late]


def _listed(verdicts: list[Verdict]) -> str:
    return names([f"{verdict.promise} in {verdict.experiment}" for verdict in verdicts])
