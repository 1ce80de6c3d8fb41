"""Counts leader changes: one if the fault hits a leader, otherwise none. Also checks that the old leader steps down.

Each checker judges one round, whose fault took effect at t0. Times are in ns unless their name says otherwise.

`leaders.peers` supplies the evidence about the servers of one store. Our *observer* keeps asking each server for its
role; the role is empty if no answer came. A *claim* is a server's answer that it leads. A *term* is one server's time
as leader, from `since` to `last`, and its *signs* are its claims and acknowledged writes. A term `lasts` if it was
still going on when the recording ended. `watched` has the terms of the servers that the observer asks.
"""

from __future__ import annotations

import sys
from dataclasses import dataclass
from itertools import groupby, pairwise
from typing import Literal

from chaosblink.history import Event
from chaosblink.judgement.checkers.durability import is_plain, says_it_leads
from chaosblink.judgement.checkers.facts import Fact, What, names
from chaosblink.judgement.checkers.finding import Finding, Kind, checks, milliseconds, unknown
from chaosblink.judgement.checkers.leaders import Peers, Term, asked, peers, roles_by_store
from chaosblink.judgement.checkers.rounds import T0, Round
from chaosblink.recording.files import TIMELINE

TURNED_AWAY_NS = 400_000_000
"""A role query that failed within this time was refused, not timed out. Used if a recording does not say which."""


@dataclass(frozen=True, slots=True)
class Failover:
    """The leader changes after t0.

    `promotions` lists the instances that became leader, in order; after a restart in place, that is the old leader.
    `new_leader` is the last of them, and took over `new_leader_ms` after t0.
    """

    kind: Literal["failed over", "restarted in place", "several failovers", "unknown"]
    promotions: list[str]
    new_leader: str = ""
    new_leader_ms: float | None = None
    why: str = ""


@checks(TIMELINE, T0, kind=Kind.LEADER_CHANGES, needs_servers=True)
def check(recorded: Round, bound: float, returns: bool = False) -> Finding:
    """Check that the leader changes at most `bound` times, and that one server leads at the end.

    An old leader may claim to lead for a while. That is no leader change if the history shows that it confirmed no
    write. With `returns` (the fault was held), such a claim is expected, and `steps_down` judges its length. Once the
    fault has ended, the old leader must not confirm writes while its successor leads.
    """
    group = peers(recorded)
    failover = _failover(group, recorded.hit_at, returns)
    if failover.kind == "unknown":
        return unknown(failover.why)
    changes = len(failover.promotions)
    if changes > bound:
        fact = Fact(What.FAILOVERS, count=changes, ids=failover.promotions, detail=" then ".join(failover.promotions))
        return Finding.of("fail", changes, fact)

    outcome: str = failover.kind
    if outcome == "restarted in place":  # or the leader outlasted a fault that did not end it
        outcome = "restarted in place, nothing failed over" if only_restarted(recorded) else "nothing failed over"
    summary = f"{outcome}: {failover.new_leader} led after {failover.new_leader_ms:g} ms"

    fault_ended = recorded.reverted or 0
    for overlap in group.at_once:  # each is a time in which two servers led
        confirmed_after_fault = any(op.start > fault_ended and not is_plain(op) for op in overlap.old_writes)
        if overlap.to_the_end or (returns and confirmed_after_fault):
            detail = f"{summary}, but the old leader went on: {overlap}"
            fact = Fact(What.KEPT_LEADING, server=overlap.old, other=overlap.new, ms=overlap.ms, detail=detail)
            return Finding.of("fail", changes + 1, fact)
    if why := _open_end(recorded, group):
        return unknown(f"{summary}, but {why}")
    return Finding("pass", changes, "; ".join([summary, *map(str, group.at_once)]))


def _open_end(recorded: Round, group: Peers) -> str:
    """Return why we cannot tell that exactly one server led at the end; empty if we can."""
    if not any(map(group.lasts, group.watched)):
        return f"no server of {group.store} was seen to lead at the end"
    return group.unheard(recorded.settings.get("victims", []))


def leadership(recorded: Round, returns: bool = False) -> Failover:
    """Return the leader changes of a round that has a t0, ignoring claims to lead that had no effect."""
    return _failover(peers(recorded), recorded.hit_at, returns)


def _failover(group: Peers, t0: int, returns: bool) -> Failover:
    """Work out which servers took over after t0. `returns` is as in `check`."""
    old = group.leader_at(t0)
    if old is None:
        return Failover("unknown", [], why="no leader was recorded before the fault")
    # A lack of writes proves a claim harmless only if the acknowledgements say which server gave them.
    writes_name_their_server = bool(old.writes) and not group.nameless
    judged_by_writes = returns or writes_name_their_server

    def is_harmless_claim(term: Term) -> bool:
        """Return whether the old leader only claimed to lead for a while, and confirmed no write."""
        return judged_by_writes and term.server == old.server and not term.confirmed and not group.lasts(term)

    terms = [term for term in _succession(group, old, t0) if not is_harmless_claim(term)]
    if not terms:  # no server took over, so the old term went on
        terms = [old.after(t0)]
    if len(terms) > 1 and _was_only_slow(group, old, terms[0], t0):
        del terms[0]
    final = terms[-1]
    if not final.signs:
        return Failover("unknown", [], why="no leader was recorded after the fault")

    promotions = [term.server for term in terms]
    kind: Literal["failed over", "restarted in place", "several failovers"] = "failed over"
    if len(promotions) > 1:
        kind = "several failovers"
    elif promotions == [old.server]:
        kind = "restarted in place"
    began = final.claims[0].start if final.claims else final.since
    return Failover(kind, promotions, new_leader=final.server, new_leader_ms=milliseconds(began - t0))


def _was_only_slow(group: Peers, old: Term, back: Term, t0: int) -> bool:
    """Return whether the old leader's return only ended a series of timeouts: the same process still led."""
    if back.server != old.server or not back.claims:
        return False
    queries = group.answers[old.server]
    answered_before = [each for each in queries if each.at <= t0 and each.data["role"]]
    if not answered_before:
        return False
    last_before = answered_before[-1]
    meanwhile = [each for each in queries if each.at > t0 and asked(each) <= back.claims[0].start]
    only_timed_out = all(each.data["role"] or each.data.get("down") is False for each in meanwhile)

    # A server's `identity` tells its processes apart.
    answered = [each for each in (last_before, *meanwhile) if each.data["role"]]
    roles_and_processes = {(each.data["role"], each.data.get("identity")) for each in answered}
    is_same_process = len(roles_and_processes) == 1 and bool(last_before.data.get("identity"))
    return only_timed_out and is_same_process


def _succession(group: Peers, old: Term, t0: int) -> list[Term]:
    """Return one term for each takeover after t0, including the old leader's return after an absence."""
    candidates = (*group.watched, _comeback(group, old, t0))
    terms = [term for term in candidates if term.signs and term.since > t0]
    terms.sort(key=lambda term: term.since)
    if terms and not group.lasts(terms[-1]):  # the lead may have fallen back to a server that never gave it up
        still_leading = [term for term in group.watched if group.lasts(term) and term not in terms]
        remainders = [term.after(terms[-1].last) for term in still_leading]
        terms += [term for term in remainders if term.signs]
    # Consecutive terms of one server count as one takeover.
    return [next(consecutive) for _, consecutive in groupby(terms, key=lambda term: term.server)]


def _comeback(group: Peers, old: Term, t0: int) -> Term:
    """Return the rest of the old leader's term after its first silence; empty unless it claimed to lead again.

    A leader is silent while it neither answers the observer nor acknowledges writes.
    """
    silences = (event for event in group.answers[old.server] if event.at > t0 and not event.data["role"])
    for silence in silences:
        if not old.acknowledged_within(asked(silence), silence.at):
            back = old.after(silence.at)
            return back if back.claims else Term(old.server)
    return Term(old.server)


def only_restarted(recorded: Round) -> bool:
    """Return whether the fault ended the leader's process and the same instance led again, with no other in between."""
    victims = recorded.proof.get("victims", [])
    killed = [victim.get("instance") for victim in victims if victim.get("gone_at") or victim.get("gone_before")]
    if not killed:
        return False
    found = leadership(recorded)
    return found.kind == "restarted in place" and found.new_leader in killed


def unreplaced_ms(recorded: Round) -> float:
    """Return how long the fault lasted if it hit the leader and no other server led before its end, otherwise 0."""
    t0 = recorded.t0
    fault_ended = recorded.reverted
    group = peers(recorded)
    if t0 is None or fault_ended is None:
        return 0.0
    old = group.leader_at(t0)
    if old is None or old.server not in recorded.settings.get("victims", []):
        return 0.0
    was_replaced = any(t0 < term.since <= fault_ended for term in group.watched if term.server != old.server)
    return 0.0 if was_replaced else milliseconds(fault_ended - t0)


def roles_under_fault(recorded: Round) -> list[Event]:
    """Return the role events of the store under fault; of a sharded component, only the victim's shard."""
    return roles_by_store(recorded).get(recorded.store, [])


@checks(TIMELINE, T0, kind=Kind.LEADER_CHANGES)
def leader_stays(recorded: Round, bound: float, returns: bool = False) -> Finding:
    """Check that the leader changes at most `bound` times after t0, summed over all sets of the component.

    With `returns`, the old leader may come back and claim to lead. That is no change if it confirms no write, and gives
    up while its successor still leads.
    """
    # `led` is the component whose leaders the round is about. Each of its sets (shards) is a store of its own.
    stores = [store for store, roles in roles_by_store(recorded).items() if roles[0].data["component"] == recorded.led]
    changes: list[tuple[str, str]] = []
    gaps = []
    for store in stores:
        group = peers(recorded, store)
        old = group.leader_at(recorded.hit_at)
        if old is None or not any(term.last > recorded.hit_at for term in group.watched):
            gaps.append(f"no leader of {group.store} was recorded {'after' if old else 'before'} the fault")
            continue
        terms = _succession(group, old, recorded.hit_at)
        if returns:
            terms = [term for term in terms if not _is_stale_claim(group, old, term)]
        leaders = [old.server, *(term.server for term in terms)]
        changes += [(before, after) for before, after in pairwise(leaders) if after != before]
        if why := _open_end(recorded, group):
            gaps.append(why)

    moves = names([f"{before} to {after}" for before, after in changes])
    if len(changes) > bound:
        first_replaced, _ = changes[0]
        was_hit = first_replaced in recorded.settings.get("victims", [])
        what = What.LEADER_CHANGED if was_hit else What.BYSTANDER_REPLACED
        return Finding.of("fail", len(changes), Fact(what, count=len(changes), detail=moves))
    if gaps or not stores:
        return unknown("; ".join(gaps) or f"no role of {recorded.led} was recorded")
    summary = f"the leader changed: {moves}" if changes else f"no leader changed ({len(stores)} checked)"
    return Finding("pass", len(changes), summary)


def _is_stale_claim(group: Peers, old: Term, term: Term) -> bool:
    """Return whether the old leader only claimed to lead for a while, as its successor went on leading."""
    if term.server != old.server or term.confirmed or group.lasts(term):
        return False
    return any(
        each.server != old.server and each.since < term.since and each.last > term.last for each in group.watched
    )


@checks(TIMELINE, T0, timing=True)
def steps_down(recorded: Round, bound: float) -> Finding:
    """Check that a replaced leader has provably stopped leading within `bound` ms after the fault ends.

    A server leads while it says so or acknowledges writes. It has stopped once it says that it follows, or is down and
    refuses connections. A query that times out proves nothing. If the successor takes over only after the fault ends,
    the time counts from the takeover.
    """
    fault_ended = recorded.reverted
    group = peers(recorded)
    if fault_ended is None:
        return unknown("the end of the fault was not recorded")
    old = group.leader_at(recorded.hit_at)
    if old is None:
        return unknown("no leader was recorded before the fault")
    successors = [term for term in group.watched if term.server != old.server and term.since > recorded.hit_at]
    if not successors:
        why = _open_end(recorded, group)
        return unknown(why) if why else Finding("pass", 0.0, "no other server led during the fault")

    takeover = successors[0].since
    term = _last_contested_term(group, old)
    if group.lasts(term) and term.last > takeover:
        return Finding.of("fail", None, Fact(What.STILL_CLAIMING, server=old.server))
    if takeover > fault_ended:
        return _judge_end_of_term(group, term, bound, start=takeover, start_name="it was replaced")
    return _judge_end_of_term(group, term, bound, start=fault_ended, start_name="the fault")


def _last_contested_term(group: Peers, old: Term) -> Term:
    """Return the old leader's last term beside another leader, or else its term at t0. A re-election does not count."""
    last_overlap = max((overlap.start for overlap in group.at_once if old.server in overlap.servers), default=old.since)
    return [term for term in group.watched if term.server == old.server and term.since <= last_overlap][-1]


def _judge_end_of_term(group: Peers, term: Term, bound: float, start: int, start_name: str) -> Finding:
    """Judge whether a term provably ended within `bound` ms after `start`. Sentences call that moment `start_name`."""
    server = term.server
    deadline = start + round(min(bound * 1e6, sys.maxsize))  # the bound may be infinite
    if late_writes := term.after(deadline).writes:
        until_ms = milliseconds(late_writes[-1].start - start)
        # The finding gets no figure, so that a slow machine cannot excuse it.
        return Finding.of("fail", None, Fact(What.KEPT_WRITING, server=server, ms=until_ms, detail=start_name))

    led_ms = milliseconds(term.last - start)
    proof = next((event for event in group.answers[server] if event.at > term.last and _is_not_leading(event)), None)
    took_ms = milliseconds(proof.at - start) if proof else led_ms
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
        return not says_it_leads(answer)
    failed_promptly = answer.at - asked(answer) < TURNED_AWAY_NS
    return bool(answer.data.get("down", failed_promptly))
