"""Writes a night's page, and the same as Markdown and JSON."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from chaosblink import text_files
from chaosblink.report.publish import write_page
from chaosblink.report.terminal import plain
from chaosblink.report.verdict_view import counted
from nightly import nights
from nightly.nights import Night
from nightly.parts import PARTS, QUESTIONS, Experiments
from nightly.results import CODES, FAILED, INCOMPLETE, PASSED, Result, worst

_SHOWN = 12
"""The most lines of a part's list that are shown at once."""


@dataclass(frozen=True, slots=True)
class Answer:
    """One of the two questions, and the results of its parts."""

    question: str
    answer: str
    parts: dict[str, Result]


@dataclass(frozen=True, slots=True)
class Summary:
    """The content of summary.json."""

    result: str
    exit_code: int
    about: str
    answers: list[Answer]
    format: int = 1


def write(night: Night, results: dict[str, Result]) -> Summary:
    """Write the three files."""
    word = worst([each.word for each in results.values()])
    answers = [_answer(night, question, results) for question in QUESTIONS]
    summary = Summary(word, CODES[word], " · ".join(_about(night, results)), answers)
    nights.write(night.folder / "summary.json", summary)
    text_files.write_text(night.folder / "summary.md", "\n".join(_markdown(summary)) + "\n")
    looks = {PASSED: "pass", FAILED: "fail", INCOMPLETE: "unknown"}
    values = {"results": results, "parts": PARTS, "looks": looks, "took": took, "shown": _SHOWN}
    write_page(night.folder, Path(__file__).with_name("night.html.j2"), night=night, summary=summary, **values)
    return summary


def took(seconds: float) -> str:
    """Return a duration in words."""
    hours, minutes = divmod(round(seconds / 60), 60)
    return f"{hours} h {minutes} min" if hours else f"{minutes} min" if seconds >= 60 else f"{seconds:.0f} s"


def details(result: Result) -> list[str]:
    """Return the first lines of what a part found, could not run, and saw change."""
    lines = []
    for each in (result.said, [f"Not run: {why}" for why in result.not_run], result.changes):
        lines += each[:_SHOWN] + ([f"and {len(each) - _SHOWN} more"] if each[_SHOWN:] else [])
    return lines


def _answer(night: Night, question: str, results: dict[str, Result]) -> Answer:
    own = {name: result for name, result in results.items() if PARTS[name].question == question}
    needed = [name for name, part in PARTS.items() if part.question == question and (name in own or not part.group)]
    if not own:
        answer = "Not asked."
    elif failed := [name for name, result in own.items() if result.word == FAILED]:
        answer = f"No: {', '.join(failed)} failed."
    elif missing := [name for name in needed if name not in own or own[name].word != PASSED]:
        answer = f"Not known without {', '.join(missing)}."
    elif night.size.is_short and any(isinstance(PARTS[name], Experiments) for name in own):
        answer = "Not known: nothing failed, but this was a short night."
    else:
        answer = "Yes, as far as this machine can tell." if any(each.not_run for each in own.values()) else "Yes."
    return Answer(QUESTIONS[question], answer, own)


def _about(night: Night, results: dict[str, Result]) -> Iterator[str]:
    yield f"{sum(each.word == PASSED for each in results.values())} of {counted(len(results), 'part')} passed"
    if any(isinstance(part := PARTS[name], Experiments) and part.is_gate for name in results):
        yield f"the gate has {counted(night.size.rounds, 'round')} at {night.size.load} requests a second"
    if night.size.only:
        yield f"only {', '.join(night.size.only)}"
    yield f"commit {night.plan.tested.commit}"
    yield took(sum(each.seconds for each in results.values()))
    yield f"{nights.megabytes(night.folder):.0f} MB on disk"


def _markdown(summary: Summary) -> Iterator[str]:
    yield f"## {summary.result}\n\n{plain(summary.about)}"
    for each in summary.answers:
        yield f"\n### {each.question} {plain(each.answer)}\n"
        for name, result in each.parts.items():
            yield f"- **{name}: {result.word}** ({took(result.seconds)})"
            yield from (f"  - {plain(line)}" for line in details(result))
