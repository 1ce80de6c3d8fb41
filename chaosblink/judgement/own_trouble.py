"""Judges a round whose recording our own trouble has spoilt. It keeps no promise, and breaks one only with proof.

Own trouble means that one of our recording processes died, or that our disk was full. Some files then lack their last
lines.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from chaosblink.judgement.checkers.finding import Checker, Finding, Kind
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.recording.files import HISTORY
from chaosblink.recording.round_facts import Trouble

_UNFLUSHED_NS = 1_500_000_000
"""A recorder that dies takes up to 1.5 s of its latest lines with it."""


def proven(recorded: Round, trouble: Trouble, judge: Checker, check: Callable[[Round], Finding]) -> Finding | None:
    """Return the failure that the intact evidence proves; None if there is none."""
    if _has_its_evidence(judge, trouble):
        found = check(recorded)
    elif judge.wrong_data == "two leaders":
        found = check(_before(recorded, trouble))
    elif judge.kind is Kind.OUTAGE:
        found = check(_before(recorded, trouble))
        if found.measured is None:  # service may have returned unseen
            return None
    else:
        return None
    return found if found.verdict == "fail" else None


def _has_its_evidence(judge: Checker, trouble: Trouble) -> bool:
    """Return whether missing lines cannot make a checker fail. They hide acknowledged writes, but invent none."""
    if judge.is_about_loss:
        return True
    about_service = judge.TIMING or (HISTORY in judge.NEEDS and not judge.wrong_data)
    return not about_service and not {*judge.NEEDS} & {*trouble["damaged"]}


def _before(recorded: Round, trouble: Trouble) -> Round:
    """Return the part of a round that all recorders have stored."""
    end = trouble["since"] - _UNFLUSHED_NS
    return replace(
        recorded,
        operations=[op for op in recorded.operations if op.end <= end],
        patient=[op for op in recorded.patient if op.end <= end],
        applications=[op for op in recorded.applications if op.end <= end],
        load=recorded.load and [request for request in recorded.load if request["end"] <= end],
        events=[event for event in recorded.events if event.at <= end or event.kind == "fault"],
    )
