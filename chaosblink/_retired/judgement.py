"""The lists of checkers that `Kind` replaced, and questions about rounds and leaders that no run asks any more."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from chaosblink.history import Event, Operation
from chaosblink.judgement import slowness
from chaosblink.judgement.checkers.failover import Failover, _failover
from chaosblink.judgement.checkers.leaders import Peers
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.single_leader import Overlap, _overlaps
from chaosblink.judgement.checkers.windows import LONGEST_NS
from chaosblink.judgement.slowness import Slowness

CONTROL: Final = "control"
RECOVERED, NOT_RECOVERED, TOO_SLOW = "recovered", "not recovered", "machine too slow"
LIGHTEST = 16
COMPARES = "cheaper_than"
LOSSES = ("durability", "bounded_loss")
NEED_SERVERS = ("single_leader", "failover", "redundancy")
NOT_SAMPLED = ("configured", "below_configured", COMPARES, "recording")
FROM_T0 = ("outage", "each_outage", "applications")
ABOUT_OUTAGES = ("outage", "each_outage", "after_heal", "applications", "events_arrive")
ABOUT_LEADERS = frozenset({"failover", "leader_stays"})
"""Checkers of leader changes: a leader that answers too late because of a busy machine is replaced too."""
NORMAL_SERVICE = "normal_service"
ABOUT_SERVICE = frozenset({NORMAL_SERVICE, "recovers_unaided", "served_without", "steady_state"})
"""Checkers that ask whether service returns, and not when."""
ON_ANY_MACHINE = frozenset({"configured", "proof", "residue"})
"""Checkers of the settings and of the fault itself, whose answers never depend on the machine."""
NORMAL_AGAIN = "normal_again"
"""In round.json: whether the run saw normal service after the fault."""
CONTROLS = {
    RECOVERED: "service returned at the lightest load",
    NOT_RECOVERED: "service did not return at the lightest load either",
    TOO_SLOW: "the machine could not carry even the lightest load",
}


def slow_for_long(recorded: Round) -> bool:
    """Return whether the machine was slow for the length of a window, or the load had to be dropped."""
    return _outcome(recorded) in (RECOVERED, TOO_SLOW) or _slow_ns(recorded) >= LONGEST_NS


def given_up(recorded: Round) -> bool:
    """Return whether the round was cut short, because its machine could not carry even the lightest load."""
    return _outcome(recorded) == TOO_SLOW


def _outcome(recorded: Round) -> str:
    return str(recorded.settings.get(CONTROL, {}).get("outcome", ""))


def _slow_ns(recorded: Round) -> int:
    stretches = Slowness(recorded.events).stretches(drains_ns=0) if recorded.settings.get(slowness.WATCHED) else []
    return sum(end - start for start, end in stretches)


def failover(roles: list[Event], t0: int) -> Failover:
    """Return the leader changes after `t0` (ns), judged only by the `role` events of one group of peers."""
    return _failover(Peers("", roles), t0, returns=False)


def overlaps(acknowledged: Iterable[Operation]) -> list[Overlap]:
    """Return the pairs of leaders whose older one acknowledged after the newer, judged by these writes alone."""
    return _overlaps(Peers("", [], list(acknowledged)).terms, may_return=False)
