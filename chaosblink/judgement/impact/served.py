"""Measures how a round's clients and people were served before, during and after its fault, for the report.

A round is one injection of a fault, which took effect at `t0` or `fault_at` (ns). Clients are known by their path.
Three of them stand for users: the login prober (LOGIN_PATH), Locust, and the user's own locustfile
(USER_LOCUSTFILE_PATH).

The people are Locust's simulated users, who arrive at a rate, log in, and retry until they get in or give up. Each has
an `Arrival`, which lasts from when the person was `due` to come until the `end` of their last try.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field

from chaosblink.history import LOCUST_PATH, USER_LOCUSTFILE_PATH, Arrival
from chaosblink.judgement.checkers.client_outage import Outage, outage_of
from chaosblink.judgement.checkers.coverage import LOGIN_PATH
from chaosblink.judgement.checkers.facts import BACK_ONLY_AFTER_UNDO, What
from chaosblink.judgement.checkers.finding import ns_to_ms
from chaosblink.judgement.checkers.logins import LoginCounts, count_logins
from chaosblink.judgement.checkers.people import LOCKED_OUT_OUTCOMES as NEVER_GOT_IN
from chaosblink.judgement.checkers.round_phases import Phase, service_by_phase
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.service import (
    degradation_at_end,
    injection_start,
    paths_still_relapsing,
    time_all_recovered,
)
from chaosblink.judgement.checkers.unaided import fate_if_down_at_undo
from chaosblink.recording.clients import REQUEST_LIMIT_MS
from chaosblink.recording.traits import traits_in_event

STAYED_SLOW, KEPT_FAILING = "stayed slow", "kept failing"
DELAYED = "delayed"
"""The outcome of a person who got in only by retrying, or after the limit for a request."""


@dataclass(frozen=True, slots=True)
class ServiceFigures:
    """One round. `worse` has STAYED_SLOW or KEPT_FAILING for each client that did not return to normal service."""

    users: dict[str, dict[str, Phase]] = field(default_factory=dict)
    """For each client that stands for users, its figures `before`, `during` and `after` the fault."""
    locust: LoginCounts | None = None
    worse: dict[str, str] = field(default_factory=dict)
    aided: list[str] = field(default_factory=list)
    """The clients whose service returned only after we undid the fault."""
    needs_victims: bool = False
    """Whether the fault hit most of the store's servers, so that writes had to wait for one of them."""
    login_outages: list[Outage] = field(default_factory=list)
    """The outages of the login prober and of Locust."""
    slowest_login_ms: float | None = None
    """The longest that a person waited from the fault on, with all retries, to get in or to give up."""


def measure_service(recorded: Round) -> ServiceFigures:
    """Return how a round's clients were served; nothing if its fault was not recorded."""
    if (t0 := recorded.t0) is None:
        return ServiceFigures()
    clients = recorded.clients.values()
    worse = _clients_worse_at_end(recorded)
    users = {}
    for path in (LOGIN_PATH, LOCUST_PATH, USER_LOCUSTFILE_PATH):
        if by_phase := service_by_phase(recorded, path):
            users[path] = by_phase
    return ServiceFigures(
        users=users,
        locust=count_logins(recorded, LOCUST_PATH) if LOCUST_PATH in recorded.clients else None,
        worse=worse,
        aided=[each.path for each in clients if fate_if_down_at_undo(recorded, each) == BACK_ONLY_AFTER_UNDO],
        needs_victims=_hit_a_majority(recorded),
        login_outages=[
            outage_of(each, t0) for each in clients if each.path in (LOGIN_PATH, LOCUST_PATH) and each.operations
        ],
        slowest_login_ms=_slowest_login_ms(recorded),
    )


def _clients_worse_at_end(recorded: Round) -> dict[str, str]:
    """Return STAYED_SLOW or KEPT_FAILING, by path, for each client that did not return to normal service.

    We compare each client's service before the fault began with its service after all clients had recovered.
    """
    clients = recorded.clients.values()
    injected_at = injection_start(recorded)
    all_recovered_at = time_all_recovered(clients, max(recorded.fault_at, recorded.reverted_at or 0))
    worse = dict.fromkeys(paths_still_relapsing(recorded), KEPT_FAILING)
    for client in clients:
        if fact := degradation_at_end(client, injected_at, all_recovered_at):
            worse[client.path] = STAYED_SLOW if fact.what is What.STAYED_SLOW else KEPT_FAILING
    return worse


def _slowest_login_ms(recorded: Round) -> float | None:
    """Return the longest login of the prober or of a person, among those that ended after the fault."""
    spans = [(op.start, op.end) for op in recorded.operations_on(LOGIN_PATH)]
    spans += [(each.due, each.end) for each in recorded.arrivals if each.outcome in ("in", "gave up")]
    return max((ns_to_ms(end - start) for start, end in spans if end > recorded.fault_at), default=None)


def _hit_a_majority(recorded: Round) -> bool:
    """Return whether the round's faults took away more than half of the servers of the store under fault."""
    servers = {read.instance for read in recorded.final_reads if read.store == recorded.store}
    removed = set()
    for injection in recorded.fault_events("bitten"):  # the events that prove that a fault took effect
        if traits_in_event(injection).removes == "server":  # this kind of fault takes its victims out of service
            removed.update(injection.data["victims"])
    return len(servers & removed) > len(servers) / 2


def count_people_by_outcome(recorded: Round) -> Counter[str]:
    """Count a round's people by outcome, from its fault on. The time before it also belongs to the previous round."""
    return Counter(_outcome(each) for each in recorded.arrivals if each.end > recorded.fault_at)


@dataclass(frozen=True, slots=True)
class LockedOut:
    """The visits (due, end) of the people who never got in, before and after a round's fault."""

    before: frozenset[tuple[int, int]] = frozenset()
    after: frozenset[tuple[int, int]] = frozenset()


def locked_out_visits(recorded: Round) -> LockedOut:
    """Return the people of a round who never got in."""
    visits = frozenset((each.due, each.end) for each in recorded.arrivals if each.outcome in NEVER_GOT_IN)
    after = frozenset((due, end) for due, end in visits if end > recorded.fault_at)
    return LockedOut(before=visits - after, after=after)


def _outcome(person: Arrival) -> str:
    waited = person.tries > 1 or person.end - person.due > REQUEST_LIMIT_MS * 1e6
    return DELAYED if person.outcome == "in" and waited else person.outcome
