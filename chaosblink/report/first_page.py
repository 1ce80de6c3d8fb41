"""Chooses the faults for the report's first page, which must fit on two printed pages together with the decision."""

from __future__ import annotations

from collections import Counter
from itertools import accumulate

from chaosblink.report.summary import Fault, Summary, reasons
from chaosblink.report.verdict_view import FAIL, NOT_RUN, ORDER, PASS, Row
from chaosblink.signoff.comparison import WORSE, Comparison
from chaosblink.signoff.signature import Decision, Waiver
from chaosblink.signoff.snapshot import Snapshot

LINES, COLUMNS = 84, 90
"""Printed lines of this many characters that are left for faults, remarks and waivers."""
REASONS = 3
"""The most reasons that are listed below a fault."""


def view(summary: Summary, own: Snapshot, compared: Comparison | None, decision: Decision | None) -> Row:
    """Return the faults that fit, those that move to the details, and the waivers; broken and worse faults lead."""
    worse = Counter(change.new.experiment for change in (compared.of(WORSE) if compared else []) if change.new)
    waivers = [(waiver, _waived(waiver, own)) for waiver in (decision.waivers if decision else [])]
    below = [
        *(f"{waiver.promise} {sentence} {waiver.reason}" for waiver, sentence in waivers),
        *(broken.sentence for broken, _ in reasons(summary.broken)),
        *("; ".join([why, *what]) for why, what in summary.not_run.items()),
        "; ".join(summary.timed_again),
    ]
    room = LINES - sum(map(_lines, below))
    faults = sorted(summary.faults, key=lambda fault: (ORDER.index(fault.verdict), -worse[fault.experiment]))
    fit = max(1, sum(used <= room for used in accumulate(map(_height, faults))))
    return {
        "faults": faults[:fit],
        "others": faults[fit:],
        "others_not_kept": sum(fault.verdict not in (PASS, NOT_RUN) for fault in faults[fit:]),
        "reasons": REASONS,
        "worse": worse,
        "waivers": waivers,
    }


def _waived(waiver: Waiver, own: Snapshot) -> str:
    """Return the promise's sentence, from the experiment with the worst verdict; empty if it was not run."""
    covered = [figure for key, figure in own.figures.items() if waiver.covers(key)]
    return min(covered, key=lambda figure: ORDER.index(figure.verdict)).sentence if covered else ""


def _height(fault: Fault) -> int:
    """Estimate a fault's printed lines: figure, earlier figure and promise, then its reasons."""
    found = [broken for broken, _ in reasons(fault.broken)]
    shown = (broken.sentence + broken.why[:300] * (broken.verdict != FAIL) for broken in found[:REASONS])
    return 3 + sum(map(_lines, shown)) + (len(found) > REASONS)


def _lines(text: str) -> int:
    return 2 + len(text) // COLUMNS if text else 0
