"""Diagnoses a fault's broken promises for the report: what happened, why, and what to do.

A promise is an assertion about an experiment, such as "writes are back within 6 s". Its checker tests it in each round
(one injection of the fault), and its `Verdict` is the result. Promises that break together share one diagnosis, on one
of four topics: data, service, leader changes, or a missing server. `harms` lists the checkers of each topic.

A diagnosis describes the worst round (`figures`), and names only causes that this round has recorded.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from chaosblink.components.advice import LikelyCause
from chaosblink.judgement.checkers.two_leader_period import TwoLeaderPeriod
from chaosblink.recording.files import LOST_WRITES, WALL_EVENTS
from chaosblink.recording.verdicts import FAIL, Verdict
from chaosblink.report.diagnosis import clues
from chaosblink.report.diagnosis.diagnosis import (
    Diagnosis,
    as_sentence,
    describe_observations,
    first_existing_path,
    logs_path,
    suggest_higher_limit,
)
from chaosblink.report.diagnosis.harms import (
    DATA_HARMS,
    LEADER_HARMS,
    READ_HARMS,
    REDUNDANCY_HARMS,
    SERVICE_HARMS,
    describe_harm,
)
from chaosblink.report.diagnosis.likely_settings import advice_on_settings, deciding_rounds
from chaosblink.report.diagnosis.outage_causes import (
    diagnose_outage,
)
from chaosblink.report.rounds.figures import RoundFigures


def diagnose(settings: Any, verdicts: Sequence[Verdict], rounds: Sequence[RoundFigures]) -> list[Diagnosis]:
    """Return the diagnoses of one fault, lost data first. `settings` are the servers' settings from run.json."""
    if not rounds:
        return []
    diagnoses = []
    undiagnosed = [verdict for verdict in verdicts if verdict.verdict == FAIL]
    for topic in (DATA_HARMS, SERVICE_HARMS, LEADER_HARMS, REDUNDANCY_HARMS):
        # A topic lists its checkers with the most urgent first, and so `broken` is in that order too.
        broken = [verdict for checker in topic for verdict in undiagnosed if verdict.checker == checker]
        if not broken:
            continue
        worst = _worst_round(broken[0], rounds)
        diagnosis = _diagnose_topic(broken[0], worst, verdicts, settings)
        if len(rounds) > 1:
            diagnosis = replace(diagnosis, happened=[f"From round {worst.recorded.number}:", *diagnosis.happened])
        headline, *other_harms = dict.fromkeys(describe_harm(verdict, rounds) for verdict in broken)

        # A split brain also breaks the promises about leader changes, so these need no diagnosis of their own.
        consequences = []
        if topic is DATA_HARMS and _split_brains(worst):
            consequences = [verdict for verdict in undiagnosed if verdict.checker in LEADER_HARMS]
        if consequences:
            other_harms.append("two servers led at once")
        explained = broken + consequences
        undiagnosed = [verdict for verdict in undiagnosed if verdict not in explained]

        promises = [verdict.promise for verdict in explained]
        diagnosis = replace(diagnosis, headline=headline, also=other_harms, promises=promises)
        diagnoses.append(_add_advice(diagnosis, advice_on_settings(settings, broken, rounds)))
    return diagnoses


def _diagnose_topic(broken: Verdict, figures: RoundFigures, verdicts: Sequence[Verdict], settings: Any) -> Diagnosis:
    """Return the text below the headline, for the topic of the `broken` promise. `verdicts` are all of its fault."""
    if broken.checker in DATA_HARMS:
        return _diagnose_data(broken, figures)
    if broken.checker in LEADER_HARMS:
        return _diagnose_leader_changes(broken, figures)
    if broken.checker in REDUNDANCY_HARMS:
        return _diagnose_missing_server(broken, figures)
    return diagnose_outage(broken, figures, verdicts, settings)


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
    # The verdict has one measurement for each round that it counts, in the same order.
    measured_by_round = dict(zip(counted_rounds, broken.measured.rounds, strict=False))
    return max(
        deciding_rounds(broken, rounds),
        key=lambda figures: measured_by_round.get(figures.recorded.number) or float("inf"),
    )


def _diagnose_data(broken: Verdict, figures: RoundFigures) -> Diagnosis:
    """Diagnose lost writes, stale reads or two leaders."""
    promised_stores = figures.recorded.stores(broken.terms.stores or "all")
    happened = [loss.story for loss in figures.evidence.losses if loss.store in promised_stores]
    fixes = []
    if overlap := max(_split_brains(figures), key=lambda each: each.ms, default=None):
        happened.append(f"There were two leaders: {overlap.old} and {overlap.new} both led for {overlap.duration}.")
        fixes.append("Make sure that the old leader refuses writes before a new one takes over.")
    if happened:
        next_step = "Check that a write is acknowledged only after a second server has stored it."
    else:
        next_step = "Run `chaosblink report --verbose` on this run to see the operations, and find them in the logs."
        if broken.checker not in READ_HARMS:
            happened = describe_observations(broken, figures)
    return Diagnosis(
        happened=happened,
        fixes=fixes,
        next_step=next_step,
        evidence=first_existing_path(figures, LOST_WRITES, WALL_EVENTS),
        names_two_leaders=bool(overlap),
    )


def _diagnose_missing_server(broken: Verdict, figures: RoundFigures) -> Diagnosis:
    """Diagnose a server that rejoined late or never."""
    return Diagnosis(
        happened=describe_observations(broken, figures),
        causes=[*map(as_sentence, figures.evidence.obstacles)],
        logged=clues.quote_for_missing_server(figures.recorded),
        next_step="Check that every server has rejoined by now. Its log should show what held it up.",
        alternative=suggest_higher_limit(broken),
        evidence=logs_path(figures),
    )


def _diagnose_leader_changes(broken: Verdict, figures: RoundFigures) -> Diagnosis:
    """Diagnose a leader that changed too often."""
    return Diagnosis(
        happened=describe_observations(broken, figures),
        logged=clues.quote_most_severe(figures.recorded, normal_again_ms=figures.evidence.normal_again_ms),
        next_step="Find each change in the logs: a short timeout, or an old leader that returns, can cause one.",
        evidence=first_existing_path(figures, WALL_EVENTS),
    )
