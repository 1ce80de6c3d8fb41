"""Decides a part's result from its steps, combines their runs, and compares it with the last night."""

from __future__ import annotations

import shutil
import sys
import time
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from chaosblink.instances import PlatformError
from chaosblink.judgement.recorded_run import RUN
from chaosblink.locations import RUNS
from chaosblink.report import comparison_view, highest_load, summary
from chaosblink.report.combining import SUITES
from chaosblink.report.earlier import snapshot_of
from chaosblink.report.verdict_view import FAIL, read_rows, sentence
from chaosblink.signoff import comparison
from chaosblink.signoff.signature import check_unsigned
from nightly import nights, steps
from nightly.nights import Night
from nightly.parts import CHAOSBLINK, Experiments, Part, Search
from nightly.steps import ENDED, INTERRUPTED, LOG, Ended

FAILED, INCOMPLETE, PASSED = "FAILED", "INCOMPLETE", "PASSED"
CODES = {FAILED: 1, INCOMPLETE: 2, PASSED: 0}
"""The exit code of each result, the worst first."""
_REPORT = "report"
_COMBINED_WITHIN_S = 5400


@dataclass(slots=True)
class Result:
    """What the page says about a part. The paths in `links` start at the night's folder."""

    word: str = PASSED
    seconds: float = 0
    said: list[str] = field(default_factory=list)
    not_run: list[str] = field(default_factory=list)
    compared_with: str = ""
    changes: list[str] = field(default_factory=list)
    links: dict[str, str] = field(default_factory=dict)

    def add(self, word: str, why: str = "") -> None:
        """Note a finding. It can only make the result worse."""
        self.word = worst([self.word, word])
        lines = self.not_run if word == INCOMPLETE else self.said
        if why and why not in lines:
            lines.append(why)


def worst(words: list[str]) -> str:
    """Return the worst of some results."""
    return min(words, key=list(CODES).index)


def stored(night: Night, name: str) -> Result | None:
    """Return the result of a part that has ended."""
    found = nights.read(night.folder / name / nights.RESULT, Result)
    return found if found and found.word in CODES else None


def step_folder(night: Night, part: Part, number: int) -> Path:
    """Return the folder of a step; the first has the number 1."""
    return night.folder / part.name / f"step-{number}"


def so_far(night: Night, part: Part) -> Result:
    """Return a part's result, or else what its steps have shown until now."""
    if found := stored(night, part.name):
        return found
    result = _of_steps(night, part, _ends(night, part))
    result.add(INCOMPLETE, "" if result.not_run else "its steps have not been judged")
    return result


def concluded(night: Night, part: Part) -> Result:
    """Return a part's result, and store it if every step has ended."""
    if found := stored(night, part.name):
        return found
    ends, began = _ends(night, part), time.monotonic()
    result = _of_steps(night, part, ends)
    try:
        if isinstance(part, Experiments):
            _combine(night, part, result)
        if search := _search(night, part):
            result.said = [" ".join(search.sentences())]
    except PlatformError as error:
        result.add(INCOMPLETE, str(error))
    _compare(night, part, result)
    result.seconds += round(time.monotonic() - began, 1)
    if all(ends.values()):
        nights.write(night.folder / part.name / nights.RESULT, result)
    return result


def _ends(night: Night, part: Part) -> dict[Path, Ended | None]:
    folders = [step_folder(night, part, number) for number, _ in enumerate(part.steps(night.size), 1)]
    return {folder: nights.read(folder / ENDED, Ended) for folder in folders}


def _of_steps(night: Night, part: Part, ends: dict[Path, Ended | None]) -> Result:
    result, home = Result(), night.folder / part.name
    for ended in filter(None, ends.values()):
        result.seconds += ended.seconds
        if ended.code is None or (isinstance(part, Experiments | Search) and ended.code not in (0, 1)):
            result.add(INCOMPLETE, ended.said or f"a step ended with exit code {ended.code}")
        else:  # make exits with 2 for any failure
            result.add(FAILED if ended.code else PASSED, "" if isinstance(part, Experiments) else ended.said)
    if missing := list(ends.values()).count(None):
        result.add(INCOMPLETE, f"{missing} of {len(ends)} steps did not end" if len(ends) > 1 else "it did not end")
    for file in sorted(home.glob(f"*/{LOG}")):
        result.links[f"log of {file.parent.name}"] = str(file.relative_to(night.folder))
    if isinstance(part, Experiments):
        for file in sorted(home.glob(f"{INTERRUPTED}-*/*/{RUN}")):  # a second attempt must not hide a failure
            for broken in _broken(file.parent):
                result.add(FAILED, f"Before an interruption, {broken}")
    else:
        pages = sorted(home.glob("step-*/*/index.html"))
        result.links |= {page.parent.name: str(page.relative_to(night.folder)) for page in pages}
    return result


def _broken(run: Path) -> list[str]:
    rows = [row for row in read_rows(run, []) if row["verdict"] == FAIL]
    return [f'{row["experiment"] or SUITES} broke "{sentence(row)}": {row["why"]}' for row in rows]


def _combine(night: Night, part: Experiments, result: Result) -> None:
    home = night.folder / part.name
    report, log = home / _REPORT, home / LOG
    result.not_run += [f"{name}: {why}" for name, why in part.left_out(night.size).items()]
    runs = [str(file.parent) for file in sorted(home.glob(f"step-*/*/{RUN}"))]
    if not runs:
        raise PlatformError("it recorded no run")
    check_unsigned(report)
    shutil.rmtree(report, ignore_errors=True)
    expected = [each.name for each in part.chosen(night.size)] + [SUITES] * part.has_conformance(night.size)
    options = [f"--into={report}", *(f"--expect={name}" for name in expected)]
    options.append(f"--history={night.folder.with_name(f'trend-{part.name}.jsonl')}")
    signed = RUNS.with_name(f"signed-{part.name}")
    if signed.exists() and not night.size.only:
        options.append(f"--baseline={signed}")
    code = steps.call([*CHAOSBLINK, "combine", *runs, *options], log, _COMBINED_WITHIN_S)
    result.links["log of the report"] = f"{part.name}/{LOG}"
    if not (report / summary.FILE).exists():
        raise PlatformError(steps.last_words(log))
    told, broken = summary.read(report), _broken(report)
    result.links = {_REPORT: f"{part.name}/{_REPORT}/index.html"} | result.links
    result.said += filter(None, [f"{told.verdict}: {told.sentence}", told.comparison, *broken])
    result.not_run += [f"{'; '.join(names)}: {why}" for why, names in told.not_run.items()]
    if part.is_gate and not signed.exists():
        result.said.append(f"There is no signed baseline in reports/{signed.name}.")
    if code == 1 and (broken or result.word != INCOMPLETE):
        result.add(FAILED)
    elif code:
        result.add(INCOMPLETE, "not all of it could be judged or compared; see its report")
    if part.has_conformance(night.size):
        steps.call([sys.executable, "-m", "defects.false_alarms", *runs], log, _COMBINED_WITHIN_S)


def _search(night: Night, part: Part) -> highest_load.Search | None:
    file = next((night.folder / part.name).glob(f"step-*/*/{highest_load.FILE}"), None)
    return highest_load.read(file.parent) if file else None


def _compare(night: Night, part: Part, result: Result) -> None:
    """Compare with the last night that ran the whole part. A worse figure of an experiment fails the part."""
    earlier = ((each, stored(each, part.name)) for each in night.earlier())
    last, was = next(((each, was) for each, was in earlier if was and was.word != INCOMPLETE), (None, None))
    if not last or not was:
        return
    result.compared_with = last.folder.name
    try:
        if _REPORT in result.links:
            old, new = (snapshot_of(each.folder / part.name / _REPORT) for each in (last, night))
            compared = comparison.compare(old, new)
            result.changes = _changes(compared)
            if compared.of(comparison.WORSE):
                result.add(FAILED, "A figure is worse than in the last night.")
        elif (before := _search(last, part)) and (now := _search(night, part)):
            result.changes, _ = highest_load.compared(before, now)
    except PlatformError as error:
        result.changes = [f"The figures were not compared: {error}"]
    if was.word != result.word:
        result.changes.insert(0, f"The result went from {was.word} to {result.word}.")


def _changes(compared: comparison.Comparison) -> list[str]:
    telling = (comparison.WORSE, comparison.BROKEN, comparison.BETTER)
    rows = [row for row in comparison_view.rows(compared) if row["word"] in telling]
    return [
        comparison_view.sentence(compared),
        *map(_change, rows),
        *(f"{name} changed from “{old}” to “{new}”" for name, old, new in compared.differences()),
    ]


def _change(row: dict[str, Any]) -> str:
    figures = ": its worst round went from {old_worst} to {new_worst}" if row["old_worst"] != row["new_worst"] else ""
    return ("{key} is {word}" + figures).format(**row)
