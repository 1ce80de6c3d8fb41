"""Works out which server led when, from the servers' answers and all acknowledged writes.

A server leads while it says so or acknowledges writes. Its term ends only when it says that it follows, because a
silent server may still lead. Each piece of evidence was true at some moment between its start and its end. One piece
therefore comes after another only if it started after the other had ended.

The observer is our process that keeps asking each server for its role. A confirmed write waits until a replica has it,
and a plain write does not.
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

from chaosblink.history import IN_SETS, OWN_PATH, PLAIN, Event, Operation, store_of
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
        first, last = (bisect_left(self.writes, at, key=lambda op: op.start) for at in (start, end))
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
        done = f"{self.old} acknowledged {_counted(self.old_writes)}, and {self.new} {_counted(self.new_writes)}"
        if self.through_paths:
            ours = (
                f"of our own writes, {self.old} took {len(self.old_writes):,} and {self.new} {len(self.new_writes):,}"
            )
            lost = f" and lost {self.lost_through_paths:,}" if self.lost_through_paths else ""
            done = f"your applications acknowledged {self.through_paths:,} writes{lost}; {ours}"
        return f"{self.old} and {self.new} both led for {self.duration}; meanwhile {done}"


def _counted(writes: list[Operation]) -> str:
    count = {0: "no write", 1: "1 write"}.get(len(writes), f"{len(writes):,} writes")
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
        known: dict[object, str] = {}
        for event in sorted(roles, key=lambda event: event.at):
            self.answers.setdefault(event.data["instance"], []).append(event)
            known[event.data.get("identity")] = event.data["instance"]
        self.named = known
        """The server behind each identity."""
        written = defaultdict(list)
        for op in self.writes:
            written[known.get(op.server, op.server)].append(op)
        self.nameless = written.pop("", [])
        """The acknowledgements that do not say which server gave them."""
        servers = dict.fromkeys([*self.answers, *written])
        found = [term for name in servers for term in _terms(name, self.answers.get(name, []), written[name])]
        self.terms = sorted(found, key=lambda term: term.since)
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
        claims = says_it_leads(last := self.answers[term.server][-1])
        recent = self.end - (last.at if claims else term.last) <= RECENT_NS
        return recent and not self.follows_after(term)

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
        if self.answers and max((op.start for op in self.writes), default=0) - self.end > RECENT_NS:
            return f"the observer stopped asking {self.store} while clients still wrote"
        silent = []
        for server in sorted(self.answers.keys() - set(victims)):
            answers = self.answers[server]
            heard = (event.at for event in answers if event.data["role"] or event.data.get("down"))
            if answers[-1].at - max(heard, default=answers[0].at) > RECENT_NS:
                silent.append(server)
        return f"the observer got no more answers from {names(silent)}, whose role is unknown" if silent else ""

    @cached_property
    def at_once(self) -> list[TwoLeaders]:
        """The periods in which two servers certainly led at once, in order of time."""
        pairs = (pair for pair in combinations(self.watched, 2) if pair[0].last > pair[1].since)
        return sorted(filter(None, (self._both(*pair) for pair in pairs)), key=lambda both: both.start)

    def _both(self, old: Term, new: Term) -> TwoLeaders | None:
        """Return the time in which both terms certainly ran; None if there was none. `old` began first."""
        late = old.after(new.since)
        carried_on = self.says_it_leads(old.server, new.since)
        if old.server == new.server or not (carried_on or late.since < new.last or self.lasts(new)):
            return None

        # It begins with the new term, unless the old leader was away then. In that case, it begins at its next sign.
        heard = min(sign.end for sign in old.signs if sign.end > new.since)
        was_down = any(new.since < each.at < heard and each.data.get("down") for each in self.answers[old.server])
        start = new.since if carried_on and not was_down else heard
        old_until, new_until = (max(sign.until for sign in term.signs) for term in (old, new))
        end = max(start, old_until if self.lasts(new) else min(old_until, new_until))

        to_the_end = self.lasts(old) and self.lasts(new)
        old_writes = [op for op in late.writes if op.start <= end]
        certain = old.last if old_writes and not to_the_end else end
        new_writes = [op for op in new.writes if start <= op.end <= certain]
        ms = milliseconds(end - start)
        lost = [is_lost for op, is_lost in self.through_paths().items() if start <= op.start and op.end <= end]
        both = TwoLeaders(self.store, old.server, new.server, start, ms, old_writes, new_writes, to_the_end)
        return replace(both, through_paths=len(lost), lost_through_paths=sum(lost))


def _follows(answer: Event) -> bool:
    return bool(answer.data["role"]) and not says_it_leads(answer)


def _terms(server: str, answers: list[Event], writes: list[Operation]) -> Iterator[Term]:
    """Yield one server's terms. A write in flight when a term ended goes to the earliest term that it fits."""
    signs: dict[int, list[Sign]] = defaultdict(list)
    ends: list[Event] = []
    for answer, following in zip(answers, [*answers[1:], None], strict=False):
        if _follows(answer):
            ends.append(answer)
        elif says_it_leads(answer):
            until = min(asked(following or answer), answer.at + REPEATED_NS)
            signs[len(ends)].append(Sign(asked(answer), answer.at, until))
    # A term's number is how many of these ends came before it.
    claimed = list(signs)
    answered_at, asked_at = [end.at for end in ends], [asked(end) for end in ends]
    for op in writes:
        earliest, latest = bisect_left(answered_at, op.start), bisect_left(asked_at, op.end)
        position = bisect_left(claimed, earliest)
        number = min(claimed[position], latest) if position < len(claimed) else latest
        signs[number].append(Sign(op.start, op.end, op.start, op))
    for each in signs.values():
        yield Term(server, sorted(each, key=lambda sign: sign.start))


def roles_by_store(recorded: Round) -> dict[str, list[Event]]:
    """Return the role events by store. A component that is not a store is listed under its own name."""
    found: dict[str, list[Event]] = {}
    for event in recorded.events:
        if event.kind == "role":
            store = str(event.data.get("component"))
            if store == IN_SETS:  # the names of the servers of set i end with i - 1
                ordinal = str(event.data["instance"]).rpartition("-")[2]
                store += f"-{int(ordinal) + 1 if ordinal.isdecimal() and not recorded.one_set else recorded.set_number}"
            found.setdefault(store, []).append(event)
    return found


def peers(recorded: Round, store: str = "") -> Peers:
    """Return the evidence about a store's leaders, by default for the store under fault.

    It has the writes of probers and patient writers, and those of stock clients that name a known server. A stock
    client never waits for a replica, so its writes count as plain if the round separates plain from confirmed writes.
    """
    store = store or recorded.store
    roles = roles_by_store(recorded).get(store, [])
    known = {event.data.get(key) for event in roles for key in ("instance", "identity")}
    stock = [
        recorded.as_promised(op) for op in recorded.applications if op.server in known and store_of(op.path) == store
    ]
    if (plain := f"{store}/{PLAIN}") in recorded.settings.get("patient_paths", []):
        stock = [replace(op, path=plain) for op in stock]
    group = Peers(store, roles, [*(op for op in recorded.probed if store_of(op.path) == store), *stock])
    group.through_paths = partial(_through_paths, recorded)
    return group


def _through_paths(recorded: Round) -> dict[Operation, bool]:
    """Return the writes that the user's applications acknowledged, and whether each is lost."""
    own = [op for op in recorded.probed if op.path.startswith(OWN_PATH) and op.outcome == "ok"]
    copies = (
        copy for store in {store_of(op.path) for op in own} for copy in durability(own, recorded.final_reads, store)
    )
    lost = {each for copy in copies for each in copy.lost}
    return {op: op.id in lost for op in own}


def two_leaders(recorded: Round) -> list[TwoLeaders]:
    """Return the periods in which two servers of any store led at once, the longest first."""
    found = []
    for store, roles in roles_by_store(recorded).items():
        if any(says_it_leads(event) and event.data["role"] != WORKS for event in roles):
            found += peers(recorded, store).at_once
    return sorted(found, key=lambda both: both.ms, reverse=True)
