"""Chooses the faults for the report's first page, which must fit on two printed pages together with the decision."""

from __future__ import annotations

import math
import textwrap
from collections import Counter
from itertools import accumulate

from chaosblink.recording.snapshot import Snapshot
from chaosblink.recording.verdicts import FAIL, NOT_RUN, ORDER, PASS
from chaosblink.recording.waivers import Waiver
from chaosblink.report.diagnosis.broken import Broken, first_reasons, reasons
from chaosblink.report.overview import view as shared
from chaosblink.report.overview.fault_row import FaultRow, lost_data
from chaosblink.report.overview.summary import Summary
from chaosblink.report.wording import View
from chaosblink.signoff.comparison import WORSE, Comparison
from chaosblink.signoff.signature import Decision

LINES, COLUMNS = 100, 90
"""Printed lines of this many characters that are left for faults, remarks and waivers."""
TITLE, CELLS, STRIP = 16, (16, 15, 16), 3
"""Characters in a printed line of a fault's title and of its three answers, and the lines that its strip takes."""
REASONS = 3
"""The most reasons that are listed below a fault, unless more are about lost data."""
_ALWAYS = 6
"""A run with up to this many faults, as the default one, has them all on its first page."""


def view(summary: Summary, own: Snapshot, compared: Comparison | None, decision: Decision | None) -> View:
    """Return the faults that fit, those that move to the details, and the waivers; the most worrying faults lead."""
    worse = Counter(change.new.experiment for change in (compared.of(WORSE) if compared else []) if change.new)
    waivers = [(waiver, _waived(waiver, own)) for waiver in (decision.waivers if decision else [])]
    remarks = [*shared.reach(summary, REASONS), *shared.below(summary), *shared.method(summary)]
    below = [
        *(f"{waiver.promise} {sentence} {waiver.reason}" for waiver, sentence in waivers),
        *(broken.sentence for broken, _ in reasons(summary.broken)),
        *(note.text for note in (*shared.above(summary), *remarks)),
        summary.load,
        decision.note if decision else "",
    ]
    room = LINES - sum(map(_lines, below))
    faults = sorted(summary.faults, key=lambda fault: _worry(fault, worse[fault.experiment]))
    fit = max(1, sum(used <= room for used in accumulate(map(_height, faults))))
    if len(faults) <= _ALWAYS:
        fit = len(faults)
    return {
        "faults": faults[:fit],
        "others": faults[fit:],
        "others_not_kept": sum(fault.verdict not in (PASS, NOT_RUN) for fault in faults[fit:]),
        "about_others": _about(faults[fit:]),
        "remarks": remarks,
        "listed": _listed,
        "view": shared,
        "worse": worse,
        "waivers": waivers,
    }


def _listed(fault: FaultRow) -> list[tuple[Broken, int]]:
    return first_reasons(shared.undiagnosed(fault), REASONS)


def _worry(fault: FaultRow, worse: int) -> tuple[float, ...]:
    """Order by lost data, two leaders, verdict, regressions, allowed losses, no failover, and the bound's share."""
    failures = not lost_data(fault), not fault.two_leaders, ORDER.index(fault.verdict)
    return *failures, -worse, not _lost(fault), not fault.caveat, -_share(fault)


def _lost(fault: FaultRow) -> bool:
    return bool(fault.data.figures.get("lost"))


def _share(fault: FaultRow) -> float:
    """Return how much of its promised time without writes a fault used."""
    judged, bound = (fault.writes.figures.get(name) for name in ("judged", "promised"))
    return judged / bound if judged and bound else 0


def _about(others: list[FaultRow]) -> str:
    """Say what the faults that did not fit could hide."""
    counts = {
        "did not keep every promise": sum(fault.verdict not in (PASS, NOT_RUN) for fault in others),
        "had two leaders at once": sum(bool(fault.two_leaders) for fault in others),
        "lost data": sum(map(_lost, others)),
        "had writes that were not looked for": sum("not_looked_for" in fault.data.figures for fault in others),
        "only restarted a leader in some round": sum(bool(fault.caveat) for fault in others),
    }
    listed = ", ".join(f"{count} {what}" for what, count in counts.items() if count)
    closest = max(map(_share, others), default=0)
    about = f"Of these, {listed}." if listed else "None of them broke a promise or lost data."
    if 0 < closest <= 1:
        about += f" The closest used {math.ceil(100 * closest)} % of its allowed time without writes."
    return about


def _waived(waiver: Waiver, own: Snapshot) -> str:
    """Return the promise's sentence, from the experiment with the worst verdict; empty if it was not run."""
    covered = [figure for key, figure in own.figures.items() if waiver.covers(key)]
    return min(covered, key=lambda figure: ORDER.index(figure.verdict)).sentence if covered else ""


def _height(fault: FaultRow) -> int:
    """Estimate a fault's printed lines: its highest cell, then its reasons and the notes that are not folded away."""
    answers = zip((fault.writes, fault.logins, fault.data), CELLS, strict=True)
    cells = [sum(_wrapped(text, width) for text in shared.cell(answer)) for answer, width in answers]
    shown = [f"{each.sentence} {each.measured} {_shown_reason(each)}" for each, _ in _listed(fault)]
    notes = [text for text, _ in shared.warnings(fault)] + ["; ".join(line.remarks) for line in shared.lines(fault)]
    diagnosis_lines = sum(2 + sum(_wrapped(text, COLUMNS) for _, text in each.lines()) for each in fault.diagnoses)
    below = diagnosis_lines + sum(map(_lines, [*notes, *shown])) + STRIP * len(fault.applications)
    if len(reasons(shared.undiagnosed(fault))) > len(shown):
        below += 1
    return 1 + max(STRIP, _wrapped(fault.title, TITLE), *cells) + below


def _shown_reason(broken: Broken) -> str:
    return "" if broken.verdict == FAIL else broken.why[:300]


def _wrapped(text: str, width: int) -> int:
    return len(textwrap.wrap(text, width))


def _lines(text: str) -> int:
    return 2 + len(text) // COLUMNS if text else 0
