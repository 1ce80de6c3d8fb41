"""Works out which server led when, from the servers' answers and all acknowledged writes.

A server leads while it says so or acknowledges writes. Its term ends only when it says that it follows, because a
silent server may still lead. Each piece of evidence was true at some moment between its start and its end. One piece
therefore comes after another only if it started after the other had ended.

The observer is our process that keeps asking each server for its role. Each query becomes a `role` event, whose role is
empty if no answer came. A confirmed write waits until a replica has it, and a plain write does not. A store is one
replicated data set. The checkers of failovers and split brains start with `peers`.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from itertools import combinations
from math import inf
from operator import itemgetter
from typing import NamedTuple

from chaosblink.history import PATIENT_PLAIN, SHARDED_STORE, USER_PATH_PREFIX, Event, Operation, store_of
from chaosblink.judgement.checkers.durability import durability, is_plain, says_it_leads
from chaosblink.judgement.checkers.facts import names
from chaosblink.judgement.checkers.finding import milliseconds
from chaosblink.judgement.checkers.rounds import Round

REPEATED_NS = 1_000_000_000
"""The observer records each change of an answer at once, and an unchanged answer this often."""
RECENT_NS = 5_000_000_000
"""An answer stays valid for this long, so that a few missed answers on a busy machine change no verdict."""
WORKS = "active"
"""The role of every server in a component that has no leader."""


def asked(answer: Event) -> int:
    """Return when the question was sent (ns): the earliest moment at which the answer was true."""
    return int(answer.data.get("asked", answer.at))


class Sign(NamedTuple):
    """Evidence that a server led at some moment between `start` and `end` (ns), and kept leading until `until`."""

    start: int
    end: int
    until: int
    write: Operation | None = None
    """The write that the server acknowledged; None if the evidence is an answer to the observer."""


@dataclass(eq=False)
class Term:
    """One server's time as leader: its signs, ordered by start, with no answer in between that it follows."""

    server: str
    signs: list[Sign] = field(default_factory=list)

    @cached_property
    def since(self) -> int:
        """The time (ns) by which the term had certainly begun."""
        return min(sign.end for sign in self.signs)

    @property
    def last(self) -> int:
        """The last time (ns) at which the term had certainly not ended."""
        return self.signs[-1].start

    @cached_property
    def writes(self) -> list[Operation]:
        """The writes that the server acknowledged in this term, ordered by start."""
        return [sign.write for sign in self.signs if sign.write]

    @cached_property
    def confirmed(self) -> list[Operation]:
        """The acknowledged writes except plain ones, which skip `WAIT` only to measure what that loses."""
        return [op for op in self.writes if not is_plain(op)]

    @cached_property
    def claims(self) -> list[Sign]:
        """The answers in which the server said that it leads."""
        return [sign for sign in self.signs if not sign.write]

    def acknowledged_within(self, start: int, end: int) -> bool:
        """Return whether the server acknowledged a write that began and ended between `start` and `end` (ns)."""
        first = bisect_left(self.writes, start, key=lambda op: op.start)
        last = bisect_left(self.writes, end, key=lambda op: op.start)
        return any(op.end <= end for op in self.writes[first:last])

    def after(self, moment: int) -> Term:
        """Return the part of the term that certainly came after `moment` (ns). It may have no signs."""
        return Term(self.server, self.signs[bisect_right(self.signs, moment, key=lambda sign: sign.start) :])


@dataclass(frozen=True, slots=True)
class TwoLeaders:
    """A time in which two servers of a store both led: at least `ms` from `start` (ns). `old` began to lead first.

    Time in which the old leader was frozen or gone does not count. `old_writes` and `new_writes` are the writes that
    each leader acknowledged meanwhile.
    """

    store: str
    old: str
    new: str
    start: int
    ms: float
    old_writes: list[Operation]
    new_writes: list[Operation]
    to_the_end: bool
    through_paths: int = 0
    """How many writes the user's applications acknowledged meanwhile. They do not say which server took them."""
    lost_through_paths: int = 0
    """How many of those were lost."""

    @property
    def servers(self) -> tuple[str, str]:
        """The old leader and the new one."""
        return self.old, self.new

    @property
    def only_claimed(self) -> bool:
        """Whether the old leader merely said that it leads for a while, and confirmed no write."""
        return not self.to_the_end and not self.lost_through_paths and all(map(is_plain, self.old_writes))

    @property
    def duration(self) -> str:
        """`16.0 s`, `a moment`, or `150.0 s, until the recording ended`."""
        length = f"{self.ms / 1000:.1f} s" if self.ms >= 100 else "a moment"
        return f"{length}, until the recording ended" if self.to_the_end else length

    def __str__(self) -> str:
        by_old, by_new = _counted(self.old_writes), _counted(self.new_writes)
        done = f"{self.old} acknowledged {by_old}, and {self.new} acknowledged {by_new}"
        if self.through_paths:
            ours = (
                f"of our own writes, {self.old} took {len(self.old_writes):,} and {self.new} {len(self.new_writes):,}"
            )
            lost = f" and lost {self.lost_through_paths:,}" if self.lost_through_paths else ""
            done = f"your applications acknowledged {self.through_paths:,} writes{lost}; {ours}"
        return f"{self.old} and {self.new} both led for {self.duration}; meanwhile {done}"


def _counted(writes: list[Operation]) -> str:
    count = {0: "no writes", 1: "1 write"}.get(len(writes), f"{len(writes):,} writes")
    return f"{count} without WAIT" if writes and all(map(is_plain, writes)) else count


class Peers:
    """The servers of one store, of which one should lead at a time."""

    def __init__(self, store: str, roles: Iterable[Event], writes: Collection[Operation] = ()) -> None:
        self.store = store
        self.answers: dict[str, list[Event]] = {}
        """The `role` events of each server that the observer asked, in order of time."""
        self.writes = [op for op in writes if op.outcome == "ok"]
        """The writes that were acknowledged."""
        self.through_paths: Callable[[], dict[Operation, bool]] = dict
        """Returns the writes that the user's applications acknowledged, and whether each is lost."""
        self._refused = [op for op in writes if op.outcome == "fail" and op.server]
        self.named: dict[object, str] = {}
        """The server behind each identity. An acknowledgement may name its server by the identity that it reports."""
        for event in sorted(roles, key=lambda event: event.at):
            self.answers.setdefault(event.data["instance"], []).append(event)
            self.named[event.data.get("identity")] = event.data["instance"]

        writes_by_server = defaultdict(list)
        for op in self.writes:
            writes_by_server[self.named.get(op.server, op.server)].append(op)
        self.nameless = writes_by_server.pop("", [])
        """The acknowledgements that do not say which server gave them."""

        self.terms: list[Term] = []
        """The terms of all servers, in the order in which they began."""
        for server in dict.fromkeys([*self.answers, *writes_by_server]):
            self.terms += _terms(server, self.answers.get(server, []), writes_by_server[server])
        self.terms.sort(key=lambda term: term.since)
        self.watched = [term for term in self.terms if term.server in self.answers]
        """The terms of the servers that the observer queries. Any other server name may be an alias of one of them."""
        self.end = max((answers[-1].at for answers in self.answers.values()), default=0)
        """When the observer's last event was recorded (ns)."""

    def leader_at(self, moment: int) -> Term | None:
        """Return the term of the last server that claimed to lead by `moment` (ns)."""
        claims = [(claim.end, term) for term in self.watched for claim in term.claims if claim.end <= moment]
        _, latest = max(claims, key=itemgetter(0), default=(0, None))
        return latest

    def says_it_leads(self, server: str, moment: int) -> bool:
        """Return whether the server's latest answer at a moment (ns) was that it leads."""
        answers = self.answers[server]
        heard = bisect_right(answers, moment, key=lambda event: event.at)
        return heard > 0 and says_it_leads(answers[heard - 1])

    def lasts(self, term: Term) -> bool:
        """Return whether a term was still going on when the recording ended."""
        last_answer = self.answers[term.server][-1]
        last_seen_leading = last_answer.at if says_it_leads(last_answer) else term.last
        return self.end - last_seen_leading <= RECENT_NS and not self.follows_after(term)

    def follows_after(self, term: Term) -> Event | None:
        """Return the answer that ended a term; None if the server never said that it follows."""
        return next(
            (event for event in self.answers[term.server] if _follows(event) and asked(event) > term.last), None
        )

    def refused_after(self, server: str, moment: int) -> bool:
        """Return whether the server refused a write after `moment` (ns), before it next accepted one."""
        accepted = min((op.end for op in self.writes if op.server == server and op.end > moment), default=inf)
        return any(op.server == server and moment < op.start < accepted for op in self._refused)

    def unheard(self, victims: Iterable[str]) -> str:
        """Return why the final role of some server is unknown, ignoring the victims; empty if all roles are known."""
        last_write = max((op.start for op in self.writes), default=0)
        if self.answers and last_write - self.end > RECENT_NS:
            return f"the observer stopped asking {self.store} while clients still wrote"
        silent = []
        for server in sorted(self.answers.keys() - set(victims)):
            queries = self.answers[server]
            conclusive = (event.at for event in queries if event.data["role"] or event.data.get("down"))
            last_heard = max(conclusive, default=queries[0].at)
            if queries[-1].at - last_heard > RECENT_NS:
                silent.append(server)
        return f"the observer got no more answers from {names(silent)}, whose role is unknown" if silent else ""

    @cached_property
    def at_once(self) -> list[TwoLeaders]:
        """The periods in which two servers certainly led at once, in order of time."""
        overlaps = [self._overlap(old, new) for old, new in combinations(self.watched, 2) if old.last > new.since]
        return sorted(filter(None, overlaps), key=lambda overlap: overlap.start)

    def _overlap(self, old: Term, new: Term) -> TwoLeaders | None:
        """Return the time in which both terms certainly ran; None if there was none.

        `old` began first, and has a sign after `new` began.
        """
        rest_of_old = old.after(new.since)
        old_kept_claiming = self.says_it_leads(old.server, new.since)
        if old.server == new.server:
            return None
        if not (old_kept_claiming or rest_of_old.since < new.last or self.lasts(new)):
            return None  # the old leader may have returned only after the new term had ended

        # It begins with the new term, unless the old leader was away then. In that case, it begins at its next sign.
        next_sign = min(sign.end for sign in old.signs if sign.end > new.since)
        was_down = any(new.since < each.at < next_sign and each.data.get("down") for each in self.answers[old.server])
        start = new.since if old_kept_claiming and not was_down else next_sign

        # It ends with the first of the two terms to end.
        old_until = max(sign.until for sign in old.signs)
        new_until = max(sign.until for sign in new.signs)
        first_end = old_until if self.lasts(new) else min(old_until, new_until)
        end = max(start, first_end)

        to_the_end = self.lasts(old) and self.lasts(new)
        old_writes = [op for op in rest_of_old.writes if op.start <= end]
        old_surely_led_until = old.last if old_writes and not to_the_end else end
        is_lost = [lost for op, lost in self.through_paths().items() if start <= op.start and op.end <= end]
        return TwoLeaders(
            store=self.store,
            old=old.server,
            new=new.server,
            start=start,
            ms=milliseconds(end - start),
            old_writes=old_writes,
            new_writes=[op for op in new.writes if start <= op.end <= old_surely_led_until],
            to_the_end=to_the_end,
            through_paths=len(is_lost),
            lost_through_paths=sum(is_lost),
        )


def _follows(answer: Event) -> bool:
    return bool(answer.data["role"]) and not says_it_leads(answer)


def _terms(server: str, answers: list[Event], writes: list[Operation]) -> Iterator[Term]:
    """Yield one server's terms. A write in flight when a term ended goes to the earliest term that it fits."""
    # Each answer that the server follows ends a term. A term's number is how many of these ends came before it.
    signs_by_term: dict[int, list[Sign]] = defaultdict(list)
    ends: list[Event] = []
    for answer, next_answer in zip(answers, [*answers[1:], None], strict=False):
        if _follows(answer):
            ends.append(answer)
        elif says_it_leads(answer):
            until = min(asked(next_answer or answer), answer.at + REPEATED_NS)
            signs_by_term[len(ends)].append(Sign(start=asked(answer), end=answer.at, until=until))

    terms_with_claims = list(signs_by_term)
    ends_answered_at = [end.at for end in ends]
    ends_asked_at = [asked(end) for end in ends]
    for op in writes:
        # By its times, the write fits any term from `earliest` to `latest`. Prefer the first one that has a claim.
        earliest = bisect_left(ends_answered_at, op.start)
        latest = bisect_left(ends_asked_at, op.end)
        position = bisect_left(terms_with_claims, earliest)
        number = min(terms_with_claims[position], latest) if position < len(terms_with_claims) else latest
        signs_by_term[number].append(Sign(start=op.start, end=op.end, until=op.start, write=op))

    for signs in signs_by_term.values():
        yield Term(server, sorted(signs, key=lambda sign: sign.start))


def roles_by_store(recorded: Round) -> dict[str, list[Event]]:
    """Return the role events by store. A component that is not a store is listed under its own name."""
    by_store: dict[str, list[Event]] = {}
    for event in recorded.events:
        if event.kind == "role":
            by_store.setdefault(_store_of_server(recorded, event), []).append(event)
    return by_store


def _store_of_server(recorded: Round, role: Event) -> str:
    """Return the store of a role event. The component SHARDED_STORE is sharded, and each set (shard) is a store."""
    component = str(role.data.get("component"))
    if component != SHARDED_STORE:
        return component
    suffix = str(role.data["instance"]).rpartition("-")[2]
    if suffix.isdecimal() and not recorded.one_set:
        return f"{component}-{int(suffix) + 1}"  # the names of the servers of set 1 end with `-0`
    return f"{component}-{recorded.set_number}"


def peers(recorded: Round, store: str = "") -> Peers:
    """Return the evidence about a store's leaders, by default for the store under fault.

    It has the writes of our own clients, and those of stock clients (ordinary client libraries) that name a known
    server. A stock client never waits for a replica, so its writes count as plain if the round has both kinds.
    """
    store = store or recorded.store
    roles = roles_by_store(recorded).get(store, [])
    known_servers = {event.data.get(key) for event in roles for key in ("instance", "identity")}
    stock_writes = [
        recorded.as_promised(op)
        for op in recorded.applications
        if op.server in known_servers and store_of(op.path) == store
    ]
    plain_path = f"{store}/{PATIENT_PLAIN}"
    has_both_kinds = plain_path in recorded.settings.get("patient_paths", [])
    if has_both_kinds:
        stock_writes = [replace(op, path=plain_path) for op in stock_writes]
    our_writes = [op for op in recorded.probed if store_of(op.path) == store]
    group = Peers(store, roles, our_writes + stock_writes)
    group.through_paths = partial(_through_paths, recorded)
    return group


def _through_paths(recorded: Round) -> dict[Operation, bool]:
    """Return the writes that the user's applications acknowledged, and whether each is lost."""
    writes = [op for op in recorded.probed if op.path.startswith(USER_PATH_PREFIX) and op.outcome == "ok"]
    lost: set[str] = set()
    for store in {store_of(op.path) for op in writes}:
        for copy in durability(writes, recorded.final_reads, store):
            lost.update(copy.lost)
    return {op: op.id in lost for op in writes}


def two_leaders(recorded: Round) -> list[TwoLeaders]:
    """Return the periods in which two servers of any store led at once, the longest first."""
    found = []
    for store, roles in roles_by_store(recorded).items():
        if any(says_it_leads(event) and event.data["role"] != WORKS for event in roles):
            found += peers(recorded, store).at_once
    return sorted(found, key=lambda both: both.ms, reverse=True)
