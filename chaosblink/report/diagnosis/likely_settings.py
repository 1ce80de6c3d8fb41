"""Chooses the evidence for a broken promise, and names a setting as its cause only where that evidence supports it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

from chaosblink.components.advice import Failure
from chaosblink.judgement.checkers.facts import What
from chaosblink.judgement.checkers.readiness import vanished
from chaosblink.judgement.impact.rulings import AMISS, FAIL, ORDER, Judged, facts_of, word_of
from chaosblink.report.rounds.figures import RoundFigures
from chaosblink.report.verdict_view import Row, class_of


def evidence_of(judged: Sequence[Judged], rounds: Sequence[RoundFigures]) -> str:
    """Return the evidence of the worst round that did not keep a promise; nothing if all were kept."""
    red = [row for row, _ in judged if word_of(row) in AMISS]
    worst = min(map(word_of, red), key=ORDER.index, default="")
    named = [one for row in red if word_of(row) == worst for one in _named(row, rounds) if one.evidence.sentences]
    one = max(named, key=lambda one: (bool(one.evidence.losses), one.worst_ms()), default=None)
    return f"Round {one.recorded.number}: {' '.join(one.evidence.sentences)}" if one else ""


def advice_for(settings: Any, judged: Sequence[Judged], rounds: Sequence[RoundFigures]) -> list[str]:
    """Return a sentence for each setting that explains a failure; `settings` is that key of run.json."""
    found: list[str] = []
    for row, promise in (each for each in judged if word_of(each[0]) == FAIL):
        for one in _named(row, rounds):
            failure = replace(
                _failure(row),
                why="; ".join([row["why"], *_quoted(row), *one.evidence.obstacles]),
                restarted=one.course.restarted if one.course.leader and one.course.leader_was_hit else None,
            )
            kinds = one.evidence.components
            if failure.lost_writes:
                stores = one.recorded.stores(str(promise.arguments.get("stores", "all")))
                kinds = [kind for loss in one.evidence.losses if loss.store in stores for kind in loss.unreplicated]
                if emptied := [store.partition("-")[0] for store in vanished(one.recorded) if store in stores]:
                    kinds, failure = emptied, replace(failure, restarted=True)  # lag cannot lose old data
            said = [*_said(row), *one.evidence.obstacles]
            found += [sentence for kind in sorted(kinds) for sentence in _of_product(settings, kind, failure, said)]
    return list(dict.fromkeys(found))


def _named(row: Row, rounds: Sequence[RoundFigures]) -> Sequence[RoundFigures]:
    """Return the rounds that decided a verdict, or else all."""
    numbers = {fact.get("round") for fact in facts_of(row)}
    return [one for one in rounds if one.recorded.number in numbers] or rounds


def _failure(row: Row) -> Failure:
    usual = None if facts_of(row) == facts_of(row, What.NOTE) else 0
    lost = max((fact["count"] for fact in facts_of(row, What.LOST)), default=usual)
    return Failure(row["promise"], row["why"], row["measured"], row.get("bound"), row["experiment"], lost=lost)


def _quoted(row: Row) -> list[str]:
    """Return what the servers said, in which a product looks for its own errors."""
    said = [error.get("said") or error["reason"] for fact in facts_of(row) for error in fact.get("errors", ())]
    return said + [fact.get("detail", "") for fact in facts_of(row, What.NOT_REDUNDANT, What.REDUNDANCY_LOST)]


def _said(row: Row) -> list[str]:
    """Return every field that may quote a server. Earlier releases stored only the sentence."""
    return [*_quoted(row), *(fact.get("detail", "") for fact in facts_of(row))] or [row["why"]]


def _of_product(settings: Any, kind: str, failure: Failure, said: Sequence[str]) -> Iterator[str]:
    if isinstance(settings, dict) and isinstance(settings.get(kind), dict):
        advice = class_of(kind).advice()
        yield from advice.likely_settings(settings[kind], replace(failure, causes=advice.causes_in(said)))
