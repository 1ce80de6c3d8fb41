"""Turns one server's answers and acknowledged writes into its terms as leader."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import cached_property
from typing import NamedTuple

from chaosblink.history import Event, Operation
from chaosblink.judgement.checkers.server_copies import claims_leadership, skips_replica_wait

ANSWER_REPEAT_NS = 1_000_000_000
"""The observer records each change of an answer at once, and an unchanged answer this often."""


def query_sent_at(answer: Event) -> int:
    """Return when the question was sent (ns): the earliest moment at which the answer was true."""
    return int(answer.data.get("asked", answer.at))


class LeadEvidence(NamedTuple):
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
    evidence: list[LeadEvidence] = field(default_factory=list)

    @cached_property
    def since(self) -> int:
        """The time (ns) by which the term had certainly begun."""
        return min(sign.end for sign in self.evidence)

    @property
    def last(self) -> int:
        """The last time (ns) at which the term had certainly not ended."""
        return self.evidence[-1].start

    @cached_property
    def writes(self) -> list[Operation]:
        """The writes that the server acknowledged in this term, ordered by start."""
        return [sign.write for sign in self.evidence if sign.write]

    @cached_property
    def confirmed(self) -> list[Operation]:
        """The acknowledged writes except plain ones, which skip `WAIT` only to measure what that loses."""
        return [op for op in self.writes if not skips_replica_wait(op)]

    @cached_property
    def claims(self) -> list[LeadEvidence]:
        """The answers in which the server said that it leads."""
        return [sign for sign in self.evidence if not sign.write]

    def acknowledged_within(self, start: int, end: int) -> bool:
        """Return whether the server acknowledged a write that began and ended between `start` and `end` (ns)."""
        first = bisect_left(self.writes, start, key=lambda op: op.start)
        last = bisect_left(self.writes, end, key=lambda op: op.start)
        return any(op.end <= end for op in self.writes[first:last])

    def after(self, moment: int) -> Term:
        """Return the part of the term that certainly came after `moment` (ns). It may have no signs."""
        return Term(self.server, self.evidence[bisect_right(self.evidence, moment, key=lambda sign: sign.start) :])


@dataclass(frozen=True, slots=True)
class TwoLeaderPeriod:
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
        return not self.to_the_end and not self.lost_through_paths and all(map(skips_replica_wait, self.old_writes))

    @property
    def duration(self) -> str:
        """`16.0 s`, `a moment`, or `150.0 s, until the recording ended`."""
        length = f"{self.ms / 1000:.1f} s" if self.ms >= 100 else "a moment"
        return f"{length}, until the recording ended" if self.to_the_end else length

    def __str__(self) -> str:
        by_old, by_new = _describe_writes(self.old_writes), _describe_writes(self.new_writes)
        done = f"{self.old} acknowledged {by_old}, and {self.new} acknowledged {by_new}"
        if self.through_paths:
            ours = (
                f"of our own writes, {self.old} took {len(self.old_writes):,} and {self.new} {len(self.new_writes):,}"
            )
            lost = f" and lost {self.lost_through_paths:,}" if self.lost_through_paths else ""
            done = f"your applications acknowledged {self.through_paths:,} writes{lost}; {ours}"
        return f"{self.old} and {self.new} both led for {self.duration}; meanwhile {done}"


def _describe_writes(writes: list[Operation]) -> str:
    count = {0: "no writes", 1: "1 write"}.get(len(writes), f"{len(writes):,} writes")
    return f"{count} without WAIT" if writes and all(map(skips_replica_wait, writes)) else count


def says_it_follows(answer: Event) -> bool:
    return bool(answer.data["role"]) and not claims_leadership(answer)


def terms_of_server(server: str, answers: list[Event], writes: list[Operation]) -> Iterator[Term]:
    """Yield one server's terms. A write in flight when a term ended goes to the earliest term that it fits."""
    # Each answer that the server follows ends a term. A term's number is how many of these ends came before it.
    signs_by_term: dict[int, list[LeadEvidence]] = defaultdict(list)
    ends: list[Event] = []
    for answer, next_answer in zip(answers, [*answers[1:], None], strict=False):
        if says_it_follows(answer):
            ends.append(answer)
        elif claims_leadership(answer):
            until = min(query_sent_at(next_answer or answer), answer.at + ANSWER_REPEAT_NS)
            signs_by_term[len(ends)].append(LeadEvidence(start=query_sent_at(answer), end=answer.at, until=until))

    terms_with_claims = list(signs_by_term)
    ends_answered_at = [end.at for end in ends]
    ends_asked_at = [query_sent_at(end) for end in ends]
    for op in writes:
        # By its times, the write fits any term from `earliest` to `latest`. Prefer the first one that has a claim.
        earliest = bisect_left(ends_answered_at, op.start)
        latest = bisect_left(ends_asked_at, op.end)
        position = bisect_left(terms_with_claims, earliest)
        number = min(terms_with_claims[position], latest) if position < len(terms_with_claims) else latest
        signs_by_term[number].append(LeadEvidence(start=op.start, end=op.end, until=op.start, write=op))

    for signs in signs_by_term.values():
        yield Term(server, sorted(signs, key=lambda sign: sign.start))
