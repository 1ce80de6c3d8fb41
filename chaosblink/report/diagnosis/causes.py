"""Diagnoses a fault's broken promises for the report: what happened, why, and what to do.

A promise is an assertion about an experiment, such as "writes are back within 6 s". A checker tests it in each round,
which is one injection of the fault. Promises that break together form a topic and share one diagnosis: the data, the
service, leader changes, or a missing server. A diagnosis describes the worst round, and names only causes that this
round has recorded.

A path is one measuring client, and victims are the servers that the fault hit. A stage is one part of an outage, such
as the wait for a new leader. A round's `course` has the moments of its failover.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from chaosblink.components.advice import LikelyCause
from chaosblink.judgement.checkers.two_leader_period import TwoLeaderPeriod
from chaosblink.judgement.impact.downtime import Downtime, downtimes_worst_first
from chaosblink.recording.files import LOST_WRITES, WALL_EVENTS
from chaosblink.recording.verdicts import FAIL, Verdict
from chaosblink.report.diagnosis import clues, harms
from chaosblink.report.diagnosis.diagnosis import (
    Diagnosis,
    as_sentence,
    describe_observations,
    first_existing_path,
    logs_path,
    suggest_higher_limit,
)
from chaosblink.report.diagnosis.likely_settings import advice_on_settings, deciding_rounds
from chaosblink.report.diagnosis.outage_causes import (
    add_dead_servers,
    add_too_long_timeout,
    compare_with_writes,
    diagnose_outage,
)
from chaosblink.report.rounds.figures import RoundFigures


def diagnose(settings: Any, verdicts: Sequence[Verdict], rounds: Sequence[RoundFigures]) -> list[Diagnosis]:
    """Return the diagnoses of one fault, lost data first. `settings` are the servers' settings from run.json."""
    diagnoses = []
    undiagnosed = [verdict for verdict in verdicts if verdict.verdict == FAIL]
    for checkers, explain in _TOPICS:
        broken = [verdict for checker in checkers for verdict in undiagnosed if verdict.checker == checker]
        if not broken or not rounds:
            continue
        most_urgent = broken[0]
        worst = _worst_round(most_urgent, rounds)

        # A split brain also breaks the promises about leader changes, so these need no diagnosis of their own.
        same_cause = []
        if checkers is harms.DATA_HARMS and _split_brains(worst):
            same_cause = [verdict for verdict in undiagnosed if verdict.checker in harms.LEADER_HARMS]
        covered = broken + same_cause
        undiagnosed = [verdict for verdict in undiagnosed if verdict not in covered]

        diagnosis = explain(most_urgent, worst, downtimes_worst_first(verdicts, [worst])[0])
        if checkers is harms.SERVICE_HARMS:
            diagnosis = compare_with_writes(diagnosis, most_urgent, verdicts, worst)
            diagnosis = add_dead_servers(diagnosis, worst)
            diagnosis = add_too_long_timeout(diagnosis, most_urgent, worst, settings)
        if len(rounds) > 1:
            diagnosis = replace(diagnosis, happened=[f"From round {worst.recorded.number}:", *diagnosis.happened])

        headline, *also = dict.fromkeys(harms.describe_harm(verdict, rounds) for verdict in broken)
        if same_cause:
            also.append("two servers led at once")
        diagnosis = replace(diagnosis, headline=headline, also=also, promises=[each.promise for each in covered])
        diagnoses.append(_add_advice(diagnosis, advice_on_settings(settings, broken, rounds)))
    return diagnoses


def _split_brains(figures: RoundFigures) -> list[TwoLeaderPeriod]:
    """Return the times with two leaders, except those in which the old one only briefly claimed to lead."""
    return [overlap for overlap in figures.overlaps if not overlap.only_claimed]


def _add_advice(diagnosis: Diagnosis, advice: list[str]) -> Diagnosis:
    """Put the products' advice about their settings before the general causes and fixes."""
    parts = [_cause_and_fixes(text) for text in advice]
    return replace(
        diagnosis,
        causes=[cause for cause, *_ in parts] + diagnosis.causes,
        fixes=[fix for _, *fixes in parts for fix in fixes] + diagnosis.fixes,
        likely_settings=[str(text) for text in advice],
    )


def _cause_and_fixes(advice: str) -> list[str]:
    """Split advice into its cause and its fixes. In a plug-in's plain text, the first sentence is the cause."""
    if isinstance(advice, LikelyCause):
        return advice.parts
    return re.split(r"(?<=\.) ", advice, maxsplit=1)


def _worst_round(broken: Verdict, rounds: Sequence[RoundFigures]) -> RoundFigures:
    """Return the round with the highest measurement among those that broke a promise.

    A round without a measurement is the worst, because its outage never ended.
    """
    counted_rounds = (figures.recorded.number for figures in rounds if broken.counts_round(figures.recorded.number))
    measured_by_round = dict(zip(counted_rounds, broken.measured.rounds, strict=False))
    return max(
        deciding_rounds(broken, rounds),
        key=lambda figures: measured_by_round.get(figures.recorded.number) or float("inf"),
    )


def _diagnose_data(broken: Verdict, figures: RoundFigures, _downtime: Downtime[RoundFigures]) -> Diagnosis:
    """Diagnose lost writes, stale reads or two leaders."""
    stores = figures.recorded.stores(broken.terms.stores or "all")
    happened = [loss.story for loss in figures.evidence.losses if loss.store in stores]
    overlap = max(_split_brains(figures), key=lambda each: each.ms, default=None)
    fixes = ["Make sure that the old leader refuses writes before a new one takes over."] if overlap else []
    if overlap:
        happened.append(f"There were two leaders: {overlap.old} and {overlap.new} both led for {overlap.duration}.")
    if happened:
        step = "Check that a write is acknowledged only after a second server has stored it."
    else:
        step = "Run `chaosblink report --verbose` on this run to see the operations, and find them in the logs."
    if not happened and broken.checker not in harms.READ_HARMS:
        happened = describe_observations(broken, figures)
    return Diagnosis(
        happened=happened,
        fixes=fixes,
        next_step=step,
        evidence=first_existing_path(figures, LOST_WRITES, WALL_EVENTS),
        names_two_leaders=bool(overlap),
    )


def _diagnose_missing_server(broken: Verdict, figures: RoundFigures, _downtime: Downtime[RoundFigures]) -> Diagnosis:
    """Diagnose a server that rejoined late or never."""
    return Diagnosis(
        happened=describe_observations(broken, figures),
        causes=[*map(as_sentence, figures.evidence.obstacles)],
        logged=clues.quote_for_missing_server(figures.recorded),
        next_step="Check that every server has rejoined by now. Its log should show what held it up.",
        alternative=suggest_higher_limit(broken),
        evidence=logs_path(figures),
    )


def _diagnose_leader_changes(broken: Verdict, figures: RoundFigures, _downtime: Downtime[RoundFigures]) -> Diagnosis:
    """Diagnose a leader that changed too often."""
    return Diagnosis(
        happened=describe_observations(broken, figures),
        logged=clues.quote_most_severe(figures.recorded, normal_again_ms=figures.evidence.normal_again_ms),
        next_step="Find each change in the logs: a short timeout, or an old leader that returns, can cause one.",
        evidence=first_existing_path(figures, WALL_EVENTS),
    )


_TOPICS = (
    (harms.DATA_HARMS, _diagnose_data),
    (harms.SERVICE_HARMS, diagnose_outage),
    (harms.LEADER_HARMS, _diagnose_leader_changes),
    (harms.REDUNDANCY_HARMS, _diagnose_missing_server),
)
"""The checkers whose promises share a diagnosis, and the function that makes it, the most urgent first."""
