"""Checks that a replaced leader stops leading in time."""

from __future__ import annotations

import sys

from chaosblink.history import Event
from chaosblink.judgement.checkers.facts import Fact, What
from chaosblink.judgement.checkers.failover import why_final_leader_unknown
from chaosblink.judgement.checkers.finding import Finding, checks, ns_to_ms, unknown
from chaosblink.judgement.checkers.leaders import StoreLeadership, leadership_of
from chaosblink.judgement.checkers.rounds import T0, Round
from chaosblink.judgement.checkers.server_copies import claims_leadership
from chaosblink.judgement.checkers.terms import Term, query_sent_at
from chaosblink.recording.files import TIMELINE

PROMPT_REFUSAL_NS = 400_000_000
"""A role query that failed within this time was refused, not timed out. Used if a recording does not say which."""


@checks(TIMELINE, T0, timing=True)
def steps_down(recorded: Round, bound: float) -> Finding:
    """Check that a replaced leader has provably stopped leading within `bound` ms after the fault ends.

    A server leads while it says so or acknowledges writes. It has stopped once it says that it follows, or is down and
    refuses connections. A query that times out proves nothing. If the successor takes over only after the fault ends,
    the time counts from the takeover.
    """
    fault_ended = recorded.reverted_at
    group = leadership_of(recorded)
    if fault_ended is None:
        return unknown("the end of the fault was not recorded")
    old = group.leader_at(recorded.fault_at)
    if old is None:
        return unknown("no leader was recorded before the fault")
    successors = [term for term in group.observed_terms if term.server != old.server and term.since > recorded.fault_at]
    if not successors:
        why = why_final_leader_unknown(recorded, group)
        return unknown(why) if why else Finding("pass", 0.0, "no other server led during the fault")

    takeover = successors[0].since
    term = _last_contested_term(group, old)
    if group.lasts_to_end(term) and term.last > takeover:
        return Finding.of("fail", None, Fact(What.STILL_CLAIMING, server=old.server))
    if takeover > fault_ended:
        return _judge_end_of_term(group, term, bound, start=takeover, start_name="it was replaced")
    return _judge_end_of_term(group, term, bound, start=fault_ended, start_name="the fault")


def _last_contested_term(group: StoreLeadership, old: Term) -> Term:
    """Return the old leader's last term beside another leader, or else its term at t0. A re-election does not count."""
    last_overlap = max(
        (overlap.start for overlap in group.two_leader_periods if old.server in overlap.servers), default=old.since
    )
    return [term for term in group.observed_terms if term.server == old.server and term.since <= last_overlap][-1]


def _judge_end_of_term(group: StoreLeadership, term: Term, bound: float, start: int, start_name: str) -> Finding:
    """Judge whether a term provably ended within `bound` ms after `start`. Sentences call that moment `start_name`."""
    server = term.server
    deadline = start + round(min(bound * 1e6, sys.maxsize))  # the bound may be infinite
    if late_writes := term.after(deadline).writes:
        until_ms = ns_to_ms(late_writes[-1].start - start)
        # The finding gets no figure, so that a slow machine cannot excuse it.
        return Finding.of("fail", None, Fact(What.KEPT_WRITING, server=server, ms=until_ms, detail=start_name))

    led_ms = ns_to_ms(term.last - start)
    proof = next((event for event in group.answers[server] if event.at > term.last and _is_not_leading(event)), None)
    took_ms = ns_to_ms(proof.at - start) if proof else led_ms
    claimed_until_proof = proof and group.says_it_leads(server, proof.at - 1)
    if led_ms > bound or (claimed_until_proof and took_ms > bound):
        return Finding.of("fail", took_ms, Fact(What.KEPT_CLAIMING, server=server, ms=took_ms, detail=start_name))
    if not proof or took_ms > bound:
        return unknown(f"{server} gave no answer in time, so it may still have led {bound:g} ms after {start_name}")
    if term.last <= start:
        why = f"the old leader was seen to lead no more {max(took_ms, 0):g} ms after {start_name}"
        return Finding("pass", 0.0, why)
    return Finding("pass", took_ms, f"the old leader stepped down {took_ms:g} ms after {start_name}")


def _is_not_leading(answer: Event) -> bool:
    """Return whether a role event shows that its server did not lead: it followed, or it was down."""
    if answer.data["role"]:
        return not claims_leadership(answer)
    failed_promptly = answer.at - query_sent_at(answer) < PROMPT_REFUSAL_NS
    return bool(answer.data.get("down", failed_promptly))
