"""Chooses the evidence for a broken promise, and names a setting as its cause only where that evidence supports it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

from chaosblink.components.advice import Failure
from chaosblink.judgement.checkers.facts import What
from chaosblink.judgement.checkers.readiness import vanished
from chaosblink.recording.verdicts import FAIL, NOT_KEPT, Verdict, worst_word
from chaosblink.report.rounds.figures import RoundFigures
from chaosblink.report.wording import class_of


def evidence_of(verdicts: Sequence[Verdict], rounds: Sequence[RoundFigures]) -> str:
    """Return the evidence of the worst round that did not keep a promise; nothing if all were kept."""
    not_kept = [verdict for verdict in verdicts if verdict.verdict in NOT_KEPT]
    worst = worst_word(*(verdict.verdict for verdict in not_kept))
    named = [
        one
        for verdict in not_kept
        if verdict.verdict == worst
        for one in deciding_rounds(verdict, rounds)
        if one.evidence.sentences
    ]
    one = max(named, key=lambda one: (bool(one.evidence.losses), one.worst_ms()), default=None)
    return f"Round {one.recorded.number}: {' '.join(one.evidence.sentences)}" if one else ""


def advice_for(settings: Any, verdicts: Sequence[Verdict], rounds: Sequence[RoundFigures]) -> list[str]:
    """Return a sentence for each setting that explains a failure; `settings` is that key of run.json."""
    advice: list[str] = []
    for verdict in (each for each in verdicts if each.verdict == FAIL):
        for one in deciding_rounds(verdict, rounds):
            failure = replace(
                _failure(verdict),
                why="; ".join([verdict.why, *_quoted(verdict), *one.evidence.obstacles]),
                restarted=one.course.restarted if one.course.leader and one.course.leader_was_hit else None,
            )
            components = one.evidence.components
            if failure.lost_writes:
                stores = one.recorded.stores(verdict.terms.stores or "all")
                components = [
                    component for loss in one.evidence.losses if loss.store in stores for component in loss.unreplicated
                ]
                if emptied := [store.partition("-")[0] for store in vanished(one.recorded) if store in stores]:
                    components, failure = emptied, replace(failure, restarted=True)  # lag cannot lose old data
            quotes = [*_all_quotes(verdict), *one.evidence.obstacles]
            advice += [
                sentence
                for component in sorted(components)
                for sentence in _of_product(settings, component, failure, quotes)
            ]
    return list(dict.fromkeys(advice))


def deciding_rounds(verdict: Verdict, rounds: Sequence[RoundFigures]) -> Sequence[RoundFigures]:
    """Return the rounds that decided a verdict, or else all."""
    numbers = {fact.round for fact in verdict.facts}
    return [one for one in rounds if one.recorded.number in numbers] or rounds


def _failure(verdict: Verdict) -> Failure:
    usual = None if all(fact.is_about(What.NOTE) for fact in verdict.facts) else 0
    lost = max((fact.count or 0 for fact in verdict.facts_about(What.LOST)), default=usual)
    return Failure(
        verdict.promise, verdict.why, verdict.measured.to_json(), verdict.bound, verdict.experiment, lost=lost
    )


def _quoted(verdict: Verdict) -> list[str]:
    """Return what the servers said, in which a product looks for its own errors."""
    answers = [error.said or error.reason for fact in verdict.facts for error in fact.errors]
    return answers + [fact.detail for fact in verdict.facts_about(What.NOT_REDUNDANT, What.REDUNDANCY_LOST)]


def _all_quotes(verdict: Verdict) -> list[str]:
    """Return every field that may quote a server. Earlier releases stored only the sentence."""
    return [*_quoted(verdict), *(fact.detail for fact in verdict.facts)] or [verdict.why]


def _of_product(settings: Any, component: str, failure: Failure, quotes: Sequence[str]) -> Iterator[str]:
    if isinstance(settings, dict) and isinstance(settings.get(component), dict):
        advice = class_of(component).advice()
        yield from advice.likely_settings(settings[component], replace(failure, causes=advice.causes_in(quotes)))
