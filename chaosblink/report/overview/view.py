"""Decides what the first page says, and in which order. The terminal, the page and summary.md only lay it out.

It answers four questions: may I release this, what was tested, what did users notice, and what was not tried.
"""

from __future__ import annotations

from collections.abc import Iterator

from chaosblink.recording.verdicts import FAIL, UNKNOWN
from chaosblink.report.overview import view
from chaosblink.report.overview.notes import MAX_TEXT_LENGTH, Note, plain_notes
from chaosblink.report.overview.summary import Summary
from chaosblink.report.wording import (
    counted,
    prose_list,
    truncate,
)

LEFT_BEHIND_LABEL = "Left on your systems"
_ANSWER_BY_VERDICT = {
    "BROKEN": "No: not every promise was kept. Fix what is broken, and run again.",
    "UNKNOWN": "Not yet: evidence is missing, so this run cannot show that it is safe.",
    "INCONCLUSIVE": "Not yet: the test machine was too slow or too busy to tell.",
}
"""By the verdict on a run that has failed."""


def verdict_question(summary: Summary) -> str:
    """Return the question that the verdict answers."""
    return "Is this maintenance safe?" if summary.coverage.is_maintenance else "May I release this?"


def verdict_answer(summary: Summary) -> str:
    """Say in one sentence what the verdict means."""
    if summary.verdict == "KEPT":
        if not summary.rounds:
            return "Yes, as far as it was tested: nothing failed, but no fault was tried."
        during = "while it ran" if summary.coverage.is_maintenance else "under each fault"
        return f"Yes, as far as it was tested: the platform kept to its limits {during}."
    if summary.exit_code == 0:
        return "Only with exceptions: not every promise was kept, but this run lets those below pass."
    harms = [each.headline for fault in summary.faults for each in fault.diagnoses if each.headline]
    if summary.verdict == "BROKEN" and harms and not summary.notes:  # a note may excuse the first harm
        return f"No: {truncate(harms[0], MAX_TEXT_LENGTH)}."
    return _ANSWER_BY_VERDICT[summary.verdict]


def notes_on_verdict(summary: Summary) -> list[Note]:
    """Return what qualifies the verdict."""
    points = summary.single_points
    return [
        *(Note(line, FAIL) for line in summary.scope.vanished),
        *(Note(line, UNKNOWN) for line in (summary.advice, *summary.notes) if line),
        *(Note(line, FAIL if points.found and not at else "") for at, line in enumerate(points.sentences())),
    ]


def cautions(summary: Summary, most: int | None = None) -> list[Note]:
    """Return what needs attention although it does not decide the verdict, with at `most` so many warnings."""
    left = [f"{LEFT_BEHIND_LABEL}: {' '.join(each.split())}" for each in summary.left_behind]
    return [Note(line, UNKNOWN) for line in (*summary.scope.warnings[:most], *left)]


def notes_on_setup(summary: Summary) -> list[Note]:
    """Return the stand-ins, applications and load. Stand-ins that `summary.tested` names are not repeated."""
    unnamed = [each for each in summary.stand_ins if each.lower() not in summary.tested.lower()]
    plain = [each for each in unnamed if each not in summary.about_stand_ins]
    sentences = [summary.about_stand_ins[each] for each in unnamed if each not in plain]
    applications = list(dict.fromkeys(each.name for fault in summary.faults for each in fault.applications))
    return plain_notes(
        f"Stand-ins ran in place of {prose_list(plain)}." if plain else "",
        *sentences,
        f"Of your applications, we measured {truncate(prose_list(applications), MAX_TEXT_LENGTH)}."
        if applications
        else "",
        summary.load,
    )


def notes_on_untried(summary: Summary) -> list[Note]:
    """Return what the run did not try, besides the gaps in its grid."""
    harsher = dict.fromkeys(line for fault in summary.faults for line in fault.untried)
    limits = " ".join(filter(None, [*summary.scope.limits, summary.coverage.not_applicable()]))
    return plain_notes(*summary.coverage.sentences(), *harsher, limits)


def notes_on_skipped(summary: Summary) -> Iterator[Note]:
    """Yield what should have run, and did not."""
    for why, what in summary.not_run.items():
        quoted = ", ".join(f'"{each}"' for each in what)
        label = "It is" if why.startswith("turned off: ") else "Reason:"
        yield Note(
            f"Not run: {truncate(quoted, MAX_TEXT_LENGTH)}. {label} {truncate(why, MAX_TEXT_LENGTH).rstrip('.')}."
        )
    for why, tests in summary.skipped_tests.items():
        yield Note(f"Tests that were skipped or did not count ({why}): {', '.join(tests)}", UNKNOWN)


def notes_on_repeats(summary: Summary) -> list[Note]:
    """Count the attempts that did not count. `notes_on_method` has their reasons."""
    count = len(summary.timed_again)
    return plain_notes(f"{counted(count, 'round')} had to be repeated." if count else "")


def notes_on_method(summary: Summary) -> list[Note]:
    """Return how the figures were measured."""
    late = f"In {summary.disturbed} of {summary.rounds} rounds the measuring clients ran late."
    return plain_notes(
        *(f"Repeated: {each}" for each in summary.timed_again),
        f"{late} A round is repeated if they could have missed a breach." if summary.disturbed else "",
        summary.logins_through and f"Logins were measured through {summary.logins_through}.",
        summary.rates,
        summary.sent,
        " ".join(summary.scope.sizes),
    )


def untried_sentences(summary: Summary) -> list[str]:
    """Return what was not tried, with a sentence in place of the page's grid."""
    return list(filter(None, [summary.coverage.gaps(), *(note.text for note in view.notes_on_untried(summary))]))
