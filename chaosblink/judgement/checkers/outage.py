"""Defines an outage, and compares it with a bound. Every checker, table and graph takes its figure from here.

A client is down while its requests are waiting and none succeeds, whether they fail or are held. A path is one client's
route to one store, such as `vault/fresh`. t0 is the moment at which the fault took effect. A prober is a client that
starts operations at a fixed rate, without waiting for earlier ones.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from chaosblink.judgement.checkers.client_outage import outage_of
from chaosblink.judgement.checkers.coverage import why_too_few_operations
from chaosblink.judgement.checkers.facts import BACK_ONLY_AFTER_UNDO, Fact, What, group_errors
from chaosblink.judgement.checkers.finding import Finding, Kind, checks, unknown
from chaosblink.judgement.checkers.rounds import T0, Round
from chaosblink.judgement.checkers.unaided import fate_if_down_at_undo
from chaosblink.recording.clients import Client
from chaosblink.recording.files import HISTORY, TIMELINE
from chaosblink.recording.verdicts import WORST_FIRST, Judgement


@checks(HISTORY, TIMELINE, T0, kind=Kind.OUTAGE, has_formula=True)
def check(recorded: Round, bound: float, paths: Sequence[str]) -> Finding:
    """Check that each of `paths` recovers within `bound` ms, and is down for no longer than that in total."""
    return worst_finding([judge_outage(recorded, client, bound) for client in _clients_of_paths(recorded, paths)])


def _clients_of_paths(recorded: Round, paths: Sequence[str]) -> list[Client]:
    return [client for path in paths for client in recorded.clients_for(recorded.fill_placeholders(path))]


def worst_finding(findings: Sequence[Finding]) -> Finding:
    """Return one finding for several paths: the worst verdict, the largest value, every reason."""
    verdict: Judgement = min((finding.verdict for finding in findings), key=WORST_FIRST.index, default="unknown")
    measured = [finding.measured for finding in findings]
    known = [value for value in measured if value is not None]
    why = "; ".join(finding.why for finding in findings if finding.verdict == verdict and finding.why)
    facts = [fact for finding in findings if finding.verdict == verdict for fact in finding.facts_or_note]
    return Finding(verdict, max(known) if known and len(known) == len(measured) else None, why, facts=facts)


def judge_outage(recorded: Round, client: Client, bound: float, healed: int | None = None) -> Finding:
    """Compare a client's outage with the bound, counting from `healed` (ns) if given, else from t0."""
    since = recorded.fault_at if healed is None else healed
    found = outage_of(client, since)
    ms, errors = found.judged_ms(recorded, bound), group_errors(op for op in client.operations if op.end > since)
    fact = partial(Fact, clients=[client.title], ms=ms, limit_ms=bound, errors=errors)
    if not found.ended:
        return Finding.of("fail" if ms > bound else "unknown", None, fact(What.NOT_BACK, detail=found.failures.why))
    if healed is None and (aided := fate_if_down_at_undo(recorded, client)):
        return Finding.of("fail", ms, fact(What.DOWN_AT_UNDO, needed_undo=aided == BACK_ONLY_AFTER_UNDO))
    if found.ms <= bound < ms:
        return compare_with_bound(client, ms, bound, fact(What.UNSTEADY, was_ms=found.ms))

    back, back_ms = What.BACK if healed is None else What.BACK_AFTER_END, found.failures.recovery_ms
    if recorded.rules.counts_held_requests and bound:
        back_ms = next((end for start, end in found.spans if start == 0), 0.0)
    if ms > bound:
        what = What.UNAVAILABLE if healed is None and ms == back_ms else back
        return compare_with_bound(client, ms, bound, fact(what, was_ms=back_ms))
    if thin := why_too_few_operations(recorded, client.path, found.failures.recovered_at):
        return unknown(thin)
    if recorded.rules.counts_held_requests and healed is None and ms != back_ms:
        back = What.UNAVAILABLE
    return compare_with_bound(client, ms, bound, Fact(back, [client.title], ms=ms, was_ms=back_ms))


def compare_with_bound(client: Client, ms: float, bound: float, fact: Fact | str) -> Finding:
    """Compare a time without service with its bound; not timed if the prober's interval could hide the difference."""
    if ms - client.blind_interval_ms > bound:
        return Finding.of("fail", ms, fact)
    if max(ms, client.blind_interval_ms) > bound:
        return Finding.of(
            "not timed", ms, fact, Fact(What.SPARSE, ms=client.blind_interval_ms, detail="its operations")
        )
    return Finding.of("pass", ms, fact)


@checks(HISTORY, TIMELINE, T0, kind=Kind.OUTAGE)
def each_outage(recorded: Round, bound: float, paths: Sequence[str]) -> Finding:
    """Check that no outage of `paths` after t0 lasts longer than `bound` ms, and that each path is back at the end."""
    return worst_finding(
        [_judge_longest_interruption(recorded, client, bound) for client in _clients_of_paths(recorded, paths)]
    )


def _judge_longest_interruption(recorded: Round, client: Client, bound: float) -> Finding:
    """Compare a client's longest interruption with the bound."""
    found, path = outage_of(client, recorded.fault_at), client.title
    longest = found.judged_longest_ms(recorded, bound)
    if longest > bound:
        return compare_with_bound(client, longest, bound, Fact(What.INTERRUPTED, [path], ms=longest, limit_ms=bound))
    if not found.failures.recovered:
        return unknown(found.failures.why)
    if found.down_at_end:
        return unknown(f"the recording of {path} ends while it is unavailable")
    if thin := why_too_few_operations(recorded, found.path, found.failures.recovered_at):
        return unknown(thin)
    times = f"{len(found.spans)} times, for up to {longest:g} ms" if longest else "at no time"
    return compare_with_bound(client, longest, bound, f"{path} was unavailable {times}")


@checks(HISTORY, TIMELINE, T0, kind=Kind.RECOVERY)
def after_heal(recorded: Round, bound: float, paths: Sequence[str]) -> Finding:
    """Check that each of `paths` is back within `bound` ms after the fault ends. A path that was back before has 0."""
    healed = recorded.reverted_at
    if healed is None:
        return unknown("the end of the fault was not recorded")
    return worst_finding(
        [judge_outage(recorded, client, bound, healed) for client in _clients_of_paths(recorded, paths)]
    )


@checks(kind=Kind.SETTINGS, has_formula=True, sampled=False)
def configured(recorded: Round, bound: float) -> Finding:
    """Check that the component's outage formula, filled in with the live settings, gives at most `bound` ms."""
    ms = configured_outage_ms(recorded)
    if ms is None:
        return unknown(f"round.json has no configured bound for {recorded.component}")
    formula = recorded.settings["bounds"][recorded.component].get("formula", "")
    if ms > bound:
        return Finding.of("fail", ms, Fact(What.SETTINGS_TOO_SLOW, ms=ms, limit_ms=bound, detail=formula))
    return Finding("pass", ms, f"the current settings allow an outage of {ms:g} ms ({formula})")


def configured_outage_ms(recorded: Round) -> float | None:
    """Return the configured bound of the component under fault in ms, None if round.json has none."""
    try:
        return float(recorded.settings["bounds"][recorded.component]["ms"])
    except (LookupError, TypeError, ValueError):
        return None


@checks(HISTORY, TIMELINE, kind=Kind.OUTAGE, has_formula=True, sampled=False)
def below_configured(recorded: Round, bound: float | None, paths: Sequence[str]) -> Finding:
    """Check that each of `paths` is back within `bound` ms or, without a bound, within what the live settings allow."""
    allowed = configured_outage_ms(recorded) if bound is None else bound
    if allowed is None:
        return unknown(recorded.why_unusable() or f"round.json has no configured bound for {recorded.component}")
    return check(recorded, allowed, paths=paths)
