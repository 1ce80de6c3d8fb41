"""Chooses the faults for the report's first page: the most worrying ones, and a sentence about the others."""

from __future__ import annotations

import math
from collections import Counter
from functools import partial

from chaosblink.recording.snapshot import Snapshot
from chaosblink.recording.verdicts import DISPLAY_ORDER, NOT_RUN, PASS
from chaosblink.recording.waivers import Waiver
from chaosblink.report.diagnosis.broken import most_urgent_reasons
from chaosblink.report.overview import view
from chaosblink.report.overview.fault_row import FaultRow, broke_data_promise
from chaosblink.report.overview.summary import Summary
from chaosblink.report.wording import TemplateValues
from chaosblink.signoff.comparison import Comparison
from chaosblink.signoff.figure_change import WORSE
from chaosblink.signoff.signature import Decision

MAX_FAULTS = 6
"""The most faults on the first page. The default run has that many."""
MAX_REASONS = 3
"""The most reasons or warnings that are listed in one place, unless more are about lost data."""
_SKIPPED = 2
"""With more reasons than these, what was not run moves to the details."""


def first_page_values(
    summary: Summary, own: Snapshot, compared: Comparison | None, decision: Decision | None
) -> TemplateValues:
    """Return the faults of the first page, those that move to the details, and the waivers."""
    worse = Counter(
        change.new.experiment for change in (compared.changes_with(WORSE) if compared else []) if change.new
    )
    faults = sorted(summary.faults, key=lambda fault: _worry(fault, worse[fault.experiment]))
    skipped = [*view.notes_on_skipped(summary)]
    return {
        "faults": faults[:MAX_FAULTS],
        "others": faults[MAX_FAULTS:],
        "others_not_kept": sum(fault.verdict not in (PASS, NOT_RUN) for fault in faults[MAX_FAULTS:]),
        "about_others": _about(faults[MAX_FAULTS:]),
        "skipped": skipped if len(skipped) > _SKIPPED else [],
        "most": MAX_REASONS,
        "listed": partial(most_urgent_reasons, most=MAX_REASONS),
        "worse": worse,
        "waivers": [(waiver, _waived(waiver, own)) for waiver in (decision.waivers if decision else [])],
    }


def _worry(fault: FaultRow, worse: int) -> tuple[float, ...]:
    """Order by lost data, two leaders, verdict, regressions, allowed losses, no failover, and then outages."""
    failures = not broke_data_promise(fault), not fault.two_leaders, DISPLAY_ORDER.index(fault.verdict)
    without_logins_ms = fault.logins.figures.get("down") or 0
    return *failures, -worse, not _lost(fault), not fault.caveat, -without_logins_ms, -_share(fault)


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
        "had writes that were not checked": sum("not_looked_for" in fault.data.figures for fault in others),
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
    return min(covered, key=lambda figure: DISPLAY_ORDER.index(figure.verdict)).sentence if covered else ""
