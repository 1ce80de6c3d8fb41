"""Counts leader changes: one if the fault hits a leader, otherwise none. Also checks that the old leader steps down.

`leaders` supplies the evidence. There, a *term* is one server's time as leader, and a *claim* is its answer that it
leads. t0 is the moment at which the fault took effect.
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
    healed = recorded.reverted or 0
    for both in group.at_once:
        late = [op for op in both.old_writes if op.start > healed and not is_plain(op)]
        if both.to_the_end or (returns and late):
            detail = f"{summary}, but the old leader went on: {both}"
            fact = Fact(What.KEPT_LEADING, server=both.old, other=both.new, ms=both.ms, detail=detail)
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
    old = group.leader_at(t0)
    if old is None:
        return Failover("unknown", [], why="no leader was recorded before the fault")
    judged_by_writes = returns or (bool(old.writes) and not group.nameless)

    def idle(term: Term) -> bool:
        """Return whether the old leader only claimed to lead for a while, and confirmed no write."""
        return judged_by_writes and term.server == old.server and not term.confirmed and not group.lasts(term)

    led = [term for term in _succession(group, old, t0) if not idle(term)] or [old.after(t0)]
    if len(led) > 1 and _was_only_slow(group, old, led[0], t0):
        del led[0]
    if not led[-1].signs:
        return Failover("unknown", [], why="no leader was recorded after the fault")
    promotions = [term.server for term in led]
    kind: Literal["failed over", "restarted in place", "several failovers"] = "failed over"
    if len(promotions) > 1:
        kind = "several failovers"
    elif promotions == [old.server]:
        kind = "restarted in place"
    began = led[-1].claims[0].start if led[-1].claims else led[-1].since
    return Failover(kind, promotions, promotions[-1], milliseconds(began - t0))


def _was_only_slow(group: Peers, old: Term, back: Term, t0: int) -> bool:
    """Return whether the old leader's return only ended a series of timeouts: the same process still led."""
    if back.server != old.server or not back.claims:
        return False
    answers = group.answers[old.server]
    before = [each for each in answers if each.at <= t0 and each.data["role"]][-1:]
    meanwhile = [each for each in answers if each.at > t0 and asked(each) <= back.claims[0].start]
    identities = {(each.data["role"], each.data.get("identity")) for each in before + meanwhile if each.data["role"]}
    timed_out = all(each.data["role"] or each.data.get("down") is False for each in meanwhile)
    return bool(before) and timed_out and len(identities) == 1 and bool(before[0].data.get("identity"))


def _succession(group: Peers, old: Term, t0: int) -> list[Term]:
    """Return one term for each takeover after t0, including the old leader's return after an absence."""
    led = [term for term in (*group.watched, _comeback(group, old, t0)) if term.signs and term.since > t0]
    led.sort(key=lambda term: term.since)
    if led and not group.lasts(led[-1]):  # the lead may have fallen back to a server that never gave it up
        stayed = (term.after(led[-1].last) for term in group.watched if group.lasts(term) and term not in led)
        led += [term for term in stayed if term.signs]
    return [next(same) for _, same in groupby(led, key=lambda term: term.server)]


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
    t0, ended, group = recorded.t0, recorded.reverted, peers(recorded)
    if t0 is None or ended is None or (old := group.leader_at(t0)) is None:
        return 0.0
    replaced = any(t0 < term.since <= ended for term in group.watched if term.server != old.server)
    return milliseconds(ended - t0) if old.server in recorded.settings.get("victims", []) and not replaced else 0.0


def roles_under_fault(recorded: Round) -> list[Event]:
    """Return the role events of the store under fault; if it has sets, only those of the victim's set."""
    return roles_by_store(recorded).get(recorded.store, [])


@checks(TIMELINE, T0, kind=Kind.LEADER_CHANGES)
def leader_stays(recorded: Round, bound: float, returns: bool = False) -> Finding:
    """Check that the leader changes at most `bound` times after t0, summed over all sets of the component.

    With `returns`, the old leader may come back and claim to lead. That is no change if it confirms no write, and gives
    up while its successor still leads.
    """
    stores = [store for store, roles in roles_by_store(recorded).items() if roles[0].data["component"] == recorded.led]
    changes, gaps = [], []
    for group in (peers(recorded, store) for store in stores):
        old = group.leader_at(recorded.hit_at)
        if old is None or not any(term.last > recorded.hit_at for term in group.watched):
            gaps.append(f"no leader of {group.store} was recorded {'after' if old else 'before'} the fault")
            continue
        terms = _succession(group, old, recorded.hit_at)
        led = [old.server, *(term.server for term in terms if not (returns and _is_stale_claim(group, old, term)))]
        changes += [(before, after) for before, after in pairwise(led) if after != before]
        gaps += filter(None, [_open_end(recorded, group)])
    moves = names([" to ".join(each) for each in changes])
    if len(changes) > bound:
        was_hit = changes[0][0] in recorded.settings.get("victims", [])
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
    healed, group = recorded.reverted, peers(recorded)
    if healed is None:
        return unknown("the end of the fault was not recorded")
    old = group.leader_at(recorded.hit_at)
    if old is None:
        return unknown("no leader was recorded before the fault")
    successors = [term for term in group.watched if term.server != old.server and term.since > recorded.hit_at]
    if not successors:
        why = _open_end(recorded, group)
        return unknown(why) if why else Finding("pass", 0.0, "no other server led during the fault")
    replaced = max(healed, successors[0].since)
    since = "the fault" if replaced == healed else "it was replaced"
    beside = max((both.start for both in group.at_once if old.server in both.servers), default=old.since)
    last = [term for term in group.watched if term.server == old.server and term.since <= beside][-1]
    led_ms = milliseconds(last.last - replaced)
    if group.lasts(last) and last.last > successors[0].since:
        return Finding.of("fail", None, Fact(What.STILL_CLAIMING, server=old.server))
    deadline = replaced + round(min(bound * 1e6, sys.maxsize))  # the bound may be infinite
    if late := last.after(deadline).writes:  # without a figure, slowness cannot excuse it
        until = milliseconds(late[-1].start - replaced)
        return Finding.of("fail", None, Fact(What.KEPT_WRITING, server=old.server, ms=until, detail=since))
    proof = next(
        (event for event in group.answers[old.server] if event.at > last.last and _is_not_leading(event)), None
    )
    took = milliseconds(proof.at - replaced) if proof else led_ms
    if led_ms > bound or (proof and group.says_it_leads(old.server, proof.at - 1) and took > bound):
        return Finding.of("fail", took, Fact(What.KEPT_CLAIMING, server=old.server, ms=took, detail=since))
    if not proof or took > bound:
        return unknown(f"{old.server} gave no answer in time, so it may still have led {bound:g} ms after {since}")
    if last.last <= replaced:
        return Finding("pass", 0.0, f"the old leader was seen to lead no more {max(took, 0):g} ms after {since}")
    return Finding("pass", took, f"the old leader stepped down {took:g} ms after {since}")


def _is_not_leading(answer: Event) -> bool:
    """Return whether a role event shows that its server did not lead: it followed, or it was down."""
    if answer.data["role"]:
        return not says_it_leads(answer)
    return bool(answer.data.get("down", answer.at - asked(answer) < TURNED_AWAY_NS))
