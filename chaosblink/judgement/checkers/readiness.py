"""Compares the conformance rules and the stores' sizes before a fault with those after it."""

from __future__ import annotations

from dataclasses import dataclass, field

import msgspec

from chaosblink.judgement.checkers.facts import Fact, What, names
from chaosblink.judgement.checkers.finding import Finding, checks, unknown
from chaosblink.judgement.checkers.rounds import READINESS, T0, Round
from chaosblink.judgement.size import Size
from chaosblink.recording.rule_results import FAIL, NOT_CHECKED, PASS, UNKNOWN, RuleResult

CHECKER = "rules_still_hold"


@dataclass(frozen=True, slots=True)
class Reading:
    """What the servers said at one moment. A store's size is None if its leader did not tell it."""

    rules: list[RuleResult] = field(default_factory=list)
    sizes: dict[str, Size | None] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Readiness:
    """The content of a round's readiness.json."""

    before: Reading = field(default_factory=Reading)
    after: Reading = field(default_factory=Reading)
    unsettled: list[str] = field(default_factory=list)
    """The components that never became redundant again. Another promise reports that, so their rules are not judged."""
    deletes_data: bool = False
    """The user has said that data is deleted on purpose."""

    def broken(self) -> list[RuleResult]:
        """Return the rules that held before, and fail now."""
        return [now for was, now in self._pairs() if (was, now.status) == (PASS, FAIL)]

    def in_doubt(self) -> list[RuleResult]:
        """Return the rules that the fault may have broken, because one of the two readings is missing.

        A setting that is not understood is no missing reading. It may be named only now that its server is a standby.
        """
        return [
            now
            for was, now in self._pairs()
            if (was == PASS and now.status not in (PASS, FAIL)) or (was, now.status) == (UNKNOWN, FAIL)
            if not (now.status == NOT_CHECKED and now.not_understood)
        ]

    def _pairs(self) -> list[tuple[str, RuleResult]]:
        """Return each rule's earlier status with its result. A rule that did not apply before had no objection."""
        earlier = {each.rule: each.status for each in self.before.rules}
        judged = [now for now in self.after.rules if now.component not in self.unsettled]
        return [(earlier.get(now.rule, PASS), now) for now in judged if now.rule in earlier or now.status == FAIL]


def of(recorded: Round) -> Readiness | None:
    """Return what a round has recorded; None if that is missing or damaged."""
    try:
        return msgspec.convert(recorded.settings.get("readiness") or None, Readiness)
    except msgspec.ValidationError:
        return None


def vanished(recorded: Round, *, beyond_turnover: bool = False) -> dict[str, str]:
    """Return a clause for each store that has lost most of its data in a round, unless that was on purpose.

    Without a lost write as further evidence, only a loss `beyond_turnover` breaks a promise.
    """
    found, is_gone = of(recorded) or Readiness(), Size.has_vanished if beyond_turnover else Size.is_mostly_gone
    return {
        store: f"{store} had {was} before, and only {now} afterwards"
        for store, was in found.before.sizes.items()
        if was and (now := found.after.sizes.get(store)) and is_gone(was, now) and not found.deletes_data
    }


@checks(READINESS, T0, sampled=False)
def rules_still_hold(recorded: Round, bound: float) -> Finding:
    """Check that at most `bound` rules held before the fault, and fail once the servers have settled."""
    if (found := of(recorded)) is None:
        return unknown(f"{READINESS} is missing or damaged")
    if len(broken := found.broken()) > bound:
        facts = (Fact(What.RULE_BROKEN, ids=[each.rule], detail=each.line()) for each in broken)
        return Finding.of("fail", len(broken), *facts)
    if doubts := found.in_doubt():
        return unknown("; ".join(f"{each.rule} could not be checked both times: {each.why}" for each in doubts))
    if found.unsettled:
        return Finding("not run", None, f"{names(found.unsettled)} did not become redundant again")
    if held := sum(each.status == PASS for each in found.after.rules):
        return Finding("pass", len(broken), f"{held} of {len(found.after.rules)} rules hold after the fault")
    if any(each.status in (PASS, UNKNOWN) for each in found.before.rules):
        return unknown("no rule could be read")
    return Finding("not run", None, "no conformance rule held before the fault")
