"""Finds the failures that a round (one injected fault) proves although our own recording of it is damaged.

If one of our recording processes died, or our disk was full, some files lack their last lines. `RecordingTrouble` says
`since` when (ns), and which files are `damaged`. Such a round can never pass, but a real failure must still count.

`one_round` calls `proven_failure` for each promise, which is a limit such as "no write is lost". A `Checker` tests the
promise on the files that it NEEDS, and returns a `Finding` with a verdict and the `measured` figure.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from chaosblink.judgement.checkers.finding import Checker, Finding, Kind
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.recording.files import HISTORY
from chaosblink.recording.round_facts import RecordingTrouble

_UNFLUSHED_NS = 1_500_000_000
"""A recorder that dies takes up to 1.5 s of its latest lines with it."""


def proven_failure(
    recorded: Round, trouble: RecordingTrouble, checker: Checker, check: Callable[[Round], Finding]
) -> Finding | None:
    """Return the failure that the intact evidence proves; None if there is none. `check` applies the checker.

    1. If the missing lines cannot mislead the checker, it judges the whole round.
    2. Two leaders at once, and an outage that had ended, are judged on the part before the trouble.
    3. Nothing else can be proven.
    """
    if _has_its_evidence(checker, trouble):
        finding = check(recorded)
    elif checker.wrong_data == "two leaders":  # what was seen before the trouble is proof enough
        finding = check(_part_before_trouble(recorded, trouble))
    elif checker.kind is Kind.OUTAGE:
        finding = check(_part_before_trouble(recorded, trouble))
        if finding.measured is None:  # service may have returned unseen
            return None
    else:
        return None
    return finding if finding.verdict == "fail" else None


def _has_its_evidence(checker: Checker, trouble: RecordingTrouble) -> bool:
    """Return whether missing lines cannot make a checker fail."""
    if checker.is_about_loss:  # missing lines hide acknowledged writes, but invent none
        return True
    reads_clients_operations = HISTORY in checker.NEEDS
    looks_for_wrong_data = bool(checker.wrong_data)  # `wrong_data` names the damage, such as "wrong reads"
    is_about_service = checker.TIMING or (reads_clients_operations and not looks_for_wrong_data)
    if is_about_service:  # missing operations look like an outage
        return False
    return set(checker.NEEDS).isdisjoint(trouble["damaged"])


def _part_before_trouble(recorded: Round, trouble: RecordingTrouble) -> Round:
    """Return the part of a round that all recorders have stored. Each kind of client has its own list of operations."""
    end = trouble["since"] - _UNFLUSHED_NS
    return replace(
        recorded,
        operations=[op for op in recorded.operations if op.end <= end],
        patient=[op for op in recorded.patient if op.end <= end],
        applications=[op for op in recorded.applications if op.end <= end],
        load=recorded.load and [request for request in recorded.load if request["end"] <= end],
        events=[event for event in recorded.events if event.at <= end or event.kind == "fault"],
    )
