"""Works out which server led when, from the servers' answers and all acknowledged writes.

A server leads while it says so or acknowledges writes. Its term ends only when it says that it follows, because a
silent server may still lead. Each piece of evidence was true at some moment between its start and its end. One piece
therefore comes after another only if it started after the other had ended.

The observer is our process that keeps asking each server for its role. Each query becomes a `role` event, whose role is
empty if no answer came. A confirmed write waits until a replica has it, and a plain write does not. A store is one
replicated data set. The checkers of failovers and split brains start with `leadership_of`.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable
from dataclasses import replace
from functools import cached_property, partial
from itertools import combinations
from math import inf
from operator import itemgetter

from chaosblink.history import PATIENT_PLAIN, SHARDED_STORE, USER_PATH_PREFIX, Event, Operation, store_of
from chaosblink.judgement.checkers.facts import join_names
from chaosblink.judgement.checkers.finding import ns_to_ms
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.server_copies import claims_leadership, compare_with_final_reads
from chaosblink.judgement.checkers.terms import Term, TwoLeaderPeriod, query_sent_at, says_it_follows, terms_of_server

ANSWER_VALID_NS = 5_000_000_000
"""An answer stays valid for this long, so that a few missed answers on a busy machine change no verdict."""
LEADERLESS_ROLE = "active"
"""The role of every server in a component that has no leader."""


class StoreLeadership:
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
        self.server_by_identity: dict[object, str] = {}
        """The server behind each identity. An acknowledgement may name its server by the identity that it reports."""
        for event in sorted(roles, key=lambda event: event.at):
            self.answers.setdefault(event.data["instance"], []).append(event)
            self.server_by_identity[event.data.get("identity")] = event.data["instance"]

        writes_by_server = defaultdict(list)
        for op in self.writes:
            writes_by_server[self.server_by_identity.get(op.server, op.server)].append(op)
        self.writes_without_server = writes_by_server.pop("", [])
        """The acknowledgements that do not say which server gave them."""

        self.terms: list[Term] = []
        """The terms of all servers, in the order in which they began."""
        for server in dict.fromkeys([*self.answers, *writes_by_server]):
            self.terms += terms_of_server(server, self.answers.get(server, []), writes_by_server[server])
        self.terms.sort(key=lambda term: term.since)
        self.observed_terms = [term for term in self.terms if term.server in self.answers]
        """The terms of the servers that the observer queries. Any other server name may be an alias of one of them."""
        self.end = max((answers[-1].at for answers in self.answers.values()), default=0)
        """When the observer's last event was recorded (ns)."""

    def leader_at(self, moment: int) -> Term | None:
        """Return the term of the last server that claimed to lead by `moment` (ns)."""
        claims = [(claim.end, term) for term in self.observed_terms for claim in term.claims if claim.end <= moment]
        _, latest = max(claims, key=itemgetter(0), default=(0, None))
        return latest

    def says_it_leads(self, server: str, moment: int) -> bool:
        """Return whether the server's latest answer at a moment (ns) was that it leads."""
        answers = self.answers[server]
        heard = bisect_right(answers, moment, key=lambda event: event.at)
        return heard > 0 and claims_leadership(answers[heard - 1])

    def lasts_to_end(self, term: Term) -> bool:
        """Return whether a term was still going on when the recording ended."""
        last_answer = self.answers[term.server][-1]
        last_seen_leading = last_answer.at if claims_leadership(last_answer) else term.last
        return self.end - last_seen_leading <= ANSWER_VALID_NS and not self.follows_after(term)

    def follows_after(self, term: Term) -> Event | None:
        """Return the answer that ended a term; None if the server never said that it follows."""
        return next(
            (
                event
                for event in self.answers[term.server]
                if says_it_follows(event) and query_sent_at(event) > term.last
            ),
            None,
        )

    def refused_after(self, server: str, moment: int) -> bool:
        """Return whether the server refused a write after `moment` (ns), before it next accepted one."""
        accepted = min((op.end for op in self.writes if op.server == server and op.end > moment), default=inf)
        return any(op.server == server and moment < op.start < accepted for op in self._refused)

    def why_final_roles_unknown(self, victims: Iterable[str]) -> str:
        """Return why the final role of some server is unknown, ignoring the victims; empty if all roles are known."""
        last_write = max((op.start for op in self.writes), default=0)
        if self.answers and last_write - self.end > ANSWER_VALID_NS:
            return f"the observer stopped asking {self.store} while clients still wrote"
        silent = []
        for server in sorted(self.answers.keys() - set(victims)):
            queries = self.answers[server]
            conclusive = (event.at for event in queries if event.data["role"] or event.data.get("down"))
            last_heard = max(conclusive, default=queries[0].at)
            if queries[-1].at - last_heard > ANSWER_VALID_NS:
                silent.append(server)
        return f"the observer got no more answers from {join_names(silent)}, whose role is unknown" if silent else ""

    @cached_property
    def two_leader_periods(self) -> list[TwoLeaderPeriod]:
        """The periods in which two servers certainly led at once, in order of time."""
        overlaps = [
            self._overlap(old, new) for old, new in combinations(self.observed_terms, 2) if old.last > new.since
        ]
        return sorted(filter(None, overlaps), key=lambda overlap: overlap.start)

    def _overlap(self, old: Term, new: Term) -> TwoLeaderPeriod | None:
        """Return the time in which both terms certainly ran; None if there was none.

        `old` began first, and has a sign after `new` began.
        """
        rest_of_old = old.after(new.since)
        old_kept_claiming = self.says_it_leads(old.server, new.since)
        if old.server == new.server:
            return None
        if not (old_kept_claiming or rest_of_old.since < new.last or self.lasts_to_end(new)):
            return None  # the old leader may have returned only after the new term had ended

        # It begins with the new term, unless the old leader was away then. In that case, it begins at its next sign.
        next_sign = min(sign.end for sign in old.evidence if sign.end > new.since)
        was_down = any(new.since < each.at < next_sign and each.data.get("down") for each in self.answers[old.server])
        start = new.since if old_kept_claiming and not was_down else next_sign

        # It ends with the first of the two terms to end.
        old_until = max(sign.until for sign in old.evidence)
        new_until = max(sign.until for sign in new.evidence)
        first_end = old_until if self.lasts_to_end(new) else min(old_until, new_until)
        end = max(start, first_end)

        to_the_end = self.lasts_to_end(old) and self.lasts_to_end(new)
        old_writes = [op for op in rest_of_old.writes if op.start <= end]
        old_surely_led_until = old.last if old_writes and not to_the_end else end
        is_lost = [lost for op, lost in self.through_paths().items() if start <= op.start and op.end <= end]
        return TwoLeaderPeriod(
            store=self.store,
            old=old.server,
            new=new.server,
            start=start,
            ms=ns_to_ms(end - start),
            old_writes=old_writes,
            new_writes=[op for op in new.writes if start <= op.end <= old_surely_led_until],
            to_the_end=to_the_end,
            through_paths=len(is_lost),
            lost_through_paths=sum(is_lost),
        )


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


def leadership_of(recorded: Round, store: str = "") -> StoreLeadership:
    """Return the evidence about a store's leaders, by default for the store under fault.

    It has the writes of our own clients, and those of stock clients (ordinary client libraries) that name a known
    server. A stock client never waits for a replica, so its writes count as plain if the round has both kinds.
    """
    store = store or recorded.store
    roles = roles_by_store(recorded).get(store, [])
    known_servers = {event.data.get(key) for event in roles for key in ("instance", "identity")}
    stock_writes = [
        recorded.with_path_for_loss(op)
        for op in recorded.applications
        if op.server in known_servers and store_of(op.path) == store
    ]
    plain_path = f"{store}/{PATIENT_PLAIN}"
    has_both_kinds = plain_path in recorded.settings.get("patient_paths", [])
    if has_both_kinds:
        stock_writes = [replace(op, path=plain_path) for op in stock_writes]
    our_writes = [op for op in recorded.our_writes if store_of(op.path) == store]
    group = StoreLeadership(store, roles, our_writes + stock_writes)
    group.through_paths = partial(_application_writes, recorded)
    return group


def _application_writes(recorded: Round) -> dict[Operation, bool]:
    """Return the writes that the user's applications acknowledged, and whether each is lost."""
    writes = [op for op in recorded.our_writes if op.path.startswith(USER_PATH_PREFIX) and op.outcome == "ok"]
    lost: set[str] = set()
    for store in {store_of(op.path) for op in writes}:
        for copy in compare_with_final_reads(writes, recorded.final_reads, store):
            lost.update(copy.lost)
    return {op: op.id in lost for op in writes}


def all_two_leader_periods(recorded: Round) -> list[TwoLeaderPeriod]:
    """Return the periods in which two servers of any store led at once, the longest first."""
    found = []
    for store, roles in roles_by_store(recorded).items():
        if any(claims_leadership(event) and event.data["role"] != LEADERLESS_ROLE for event in roles):
            found += leadership_of(recorded, store).two_leader_periods
    return sorted(found, key=lambda both: both.ms, reverse=True)
