"""Chooses the evidence for a broken promise, and names a setting as its cause only where that evidence supports it.

A promise is an assertion about an experiment, and its verdict holds the checker's facts about each round (one injection
of the fault). A component is a product under test. Each has an `Advice`, which gets a `Failure` and the servers' live
settings, and answers with sentences for the report.

A `Verdict` belongs to one promise; its field `verdict` is the result, such as `fail`. `RoundFigures` belong to one
round. Their `evidence` has the report's sentences about it, the lost writes, and the components that its fault hit.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

from chaosblink.components.advice import Failure
from chaosblink.judgement.checkers.facts import What
from chaosblink.judgement.checkers.readiness import stores_that_lost_most_data
from chaosblink.recording.verdicts import FAIL, NOT_KEPT, Verdict, worst_judgement
from chaosblink.report.rounds.figures import RoundFigures
from chaosblink.report.wording import component_class, component_of_store


def worst_round_evidence(verdicts: Sequence[Verdict], rounds: Sequence[RoundFigures]) -> str:
    """Return the evidence of the worst round that did not keep a promise; nothing if all were kept."""
    not_kept = [verdict for verdict in verdicts if verdict.verdict in NOT_KEPT]
    worst_result = worst_judgement(*(verdict.verdict for verdict in not_kept))
    candidates: list[RoundFigures] = []
    for verdict in not_kept:
        if verdict.verdict == worst_result:
            candidates += [figures for figures in deciding_rounds(verdict, rounds) if figures.evidence.sentences]
    if not candidates:
        return ""
    # Lost writes outweigh the longest outage.
    worst = max(candidates, key=lambda figures: (bool(figures.evidence.losses), figures.worst_ms()))
    return f"Round {worst.recorded.number}: {' '.join(worst.evidence.sentences)}"


def advice_on_settings(settings: Any, verdicts: Sequence[Verdict], rounds: Sequence[RoundFigures]) -> list[str]:
    """Return a sentence for each setting that explains a failure. `settings` is from run.json, by component."""
    advice: list[str] = []
    for verdict in verdicts:
        if verdict.verdict == FAIL:
            for figures in deciding_rounds(verdict, rounds):
                advice += _advice_for_round(settings, verdict, figures)
    return list(dict.fromkeys(advice))


def _advice_for_round(settings: Any, verdict: Verdict, figures: RoundFigures) -> Iterator[str]:
    """Ask the components that may have caused this round's failure for their advice.

    The suspects are the components that the fault hit. If writes were lost, they are only those whose server took
    unreplicated writes with it, or else those that came back empty.
    """
    failure = _as_failure(verdict, figures)
    suspects = figures.evidence.components
    if failure.lost_writes:
        stores = figures.recorded.stores(verdict.terms.stores or "all")  # the databases that the promise covers
        losses = [loss for loss in figures.evidence.losses if loss.store in stores]
        suspects = [component for loss in losses for component in loss.unreplicated]
        # Replication lag cannot lose old data. If that has vanished too, a server must have restarted empty.
        if emptied := [store for store in stores_that_lost_most_data(figures.recorded) if store in stores]:
            suspects = [component_of_store(store) for store in emptied]
            failure = replace(failure, restarted=True)
    quotes = [*_all_quotes(verdict), *figures.evidence.obstacles]
    for component in sorted(suspects):
        yield from _ask_product(settings, component, failure, quotes)


def deciding_rounds(verdict: Verdict, rounds: Sequence[RoundFigures]) -> Sequence[RoundFigures]:
    """Return the rounds that a verdict's facts are about; all rounds if its facts name none."""
    numbers = {fact.round for fact in verdict.facts}
    return [figures for figures in rounds if figures.recorded.number in numbers] or rounds


def _as_failure(verdict: Verdict, figures: RoundFigures) -> Failure:
    """Describe a broken promise in the form that a product's `Advice` takes."""
    has_only_free_text = all(fact.is_about(What.NOTE) for fact in verdict.facts)
    counts_of_lost = (fact.count or 0 for fact in verdict.facts_about(What.LOST))
    lost = max(counts_of_lost, default=None if has_only_free_text else 0)  # None: we cannot tell
    has_leader_after_losing_one = figures.failover.leader and figures.failover.leader_was_hit
    # Whether the old leader only restarted, and nothing failed over. None if no leader was hit, or none led afterwards.
    restarted = figures.failover.old_leader_led_again if has_leader_after_losing_one else None
    return Failure(
        promise=verdict.promise,
        why="; ".join([verdict.why, *_server_errors(verdict), *figures.evidence.obstacles]),
        measured=verdict.measured.to_json(),
        bound=verdict.bound,
        experiment=verdict.experiment,
        restarted=restarted,
        lost=lost,
    )


def _server_errors(verdict: Verdict) -> list[str]:
    """Return the errors that our clients got, and why a server was not back. A product's `Advice` searches these."""
    answers = [error.said or error.reason for fact in verdict.facts for error in fact.errors]
    return answers + [fact.detail for fact in verdict.facts_about(What.NOT_REDUNDANT, What.REDUNDANCY_LOST)]


def _all_quotes(verdict: Verdict) -> list[str]:
    """Return every field that may quote a server. Earlier releases stored only the sentence."""
    return [*_server_errors(verdict), *(fact.detail for fact in verdict.facts)] or [verdict.why]


def _ask_product(settings: Any, component: str, failure: Failure, quotes: Sequence[str]) -> Iterator[str]:
    """Yield a component's advice, provided that the run could read its settings."""
    if isinstance(settings, dict) and isinstance(settings.get(component), dict):
        advice = component_class(component).advice()
        yield from advice.likely_settings(settings[component], replace(failure, causes=advice.causes_in(quotes)))
