"""How the clients of a round were served before, during and after its fault, and the tables of that for logins."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import asdict, dataclass, field
from statistics import median
from typing import Any

from chaosblink.history import LOCUST, OWN_LOAD
from chaosblink.judgement._fault_traits import traits_of
from chaosblink.judgement.checkers.coverage import LOGIN
from chaosblink.judgement.checkers.facts import What
from chaosblink.judgement.checkers.finding import milliseconds
from chaosblink.judgement.checkers.logins import Logins, logins
from chaosblink.judgement.checkers.outage import Outage, outage_of
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.service import Phase, _abnormal, calm_since, fault_begun, phases, still_failing
from chaosblink.judgement.checkers.unaided import ONLY_AFTER_UNDO, waited_for_undo
from chaosblink.report.verdict_view import amount

USERS = {LOGIN: "login prober", LOCUST: "Locust's requests", OWN_LOAD: "your locustfile"}
"""The clients that stand for users, and their names in a table."""
SLOW, FAILING = "stayed slow", "kept failing"
PHASES = ("before", "during", "after")
COLUMNS = {
    "per_second": ("Good ones", "a second"),
    "median_ms": ("Median", "ms"),
    "p99_ms": ("99th percentile", "ms"),
    "bad": ("Bad ones", "failed or too slow"),
}
_OVER_ROUNDS: dict[str, Callable[[list[float]], float]] = {
    "operations": sum,
    "bad": sum,
    "per_second": median,
    "median_ms": median,
    "p99_ms": max,
}

Service = dict[str, dict[str, dict[str, float | None]]]
"""By client and phase, the figures of a `Phase`."""


@dataclass(frozen=True, slots=True)
class Served:
    """One round. `worse` has SLOW or FAILING for each client that did not return to normal service."""

    users: dict[str, dict[str, Phase]] = field(default_factory=dict)
    locust: Logins | None = None
    worse: dict[str, str] = field(default_factory=dict)
    aided: list[str] = field(default_factory=list)
    """The clients whose service returned only after we undid the fault."""
    needs_victims: bool = False
    """Whether the fault hit most of the store's servers, so that writes had to wait for one of them."""
    login_outages: list[Outage] = field(default_factory=list)
    """The outages of the login prober and of Locust."""
    slowest_login_ms: float | None = None
    """The longest that a person waited from the fault on, with all retries, to get in or to give up."""


def served(recorded: Round) -> Served:
    """Return how a round's clients were served; nothing if its fault was not recorded."""
    if recorded.t0 is None:
        return Served()
    clients, begun = recorded.clients.values(), fault_begun(recorded)
    calm = calm_since(clients, max(recorded.t0, recorded.reverted or 0))
    worse = {each.path: fact.what for each in clients if (fact := _abnormal(each, begun, calm))}
    return Served(
        {path: found for path in USERS if (found := phases(recorded, path))},
        logins(recorded, LOCUST) if LOCUST in recorded.clients else None,
        dict.fromkeys(still_failing(recorded), FAILING)
        | {path: SLOW if what is What.STAYED_SLOW else FAILING for path, what in worse.items()},
        [each.path for each in clients if waited_for_undo(recorded, each) == ONLY_AFTER_UNDO],
        _hit_a_majority(recorded),
        [outage_of(each, recorded.t0) for each in clients if each.path in (LOGIN, LOCUST) and each.operations],
        _slowest_login_ms(recorded),
    )


def _slowest_login_ms(recorded: Round) -> float | None:
    spans = [(op.start, op.end) for op in recorded.on(LOGIN)]
    spans += [(each.due, each.end) for each in recorded.arrivals if each.outcome in ("in", "gave up")]
    return max((milliseconds(end - start) for start, end in spans if end > recorded.hit_at), default=None)


def _hit_a_majority(recorded: Round) -> bool:
    servers = {read.instance for read in recorded.final_reads if read.store == recorded.store}
    hit = {
        name
        for bite in recorded.faults("bitten")
        if traits_of(bite).removes == "server"
        for name in bite.data["victims"]
    }
    return 2 * len(servers & hit) > len(servers)


def over_rounds(rounds: Sequence[Served]) -> Service:
    """Return the sum of the counts, the median round's rate and median, and the highest 99th percentile."""
    found = {path: [one.users[path] for one in rounds if path in one.users] for path in USERS}
    return {
        path: {phase: _joined([one[phase] for one in each]) for phase in PHASES} for path, each in found.items() if each
    }


def _joined(rounds: list[Phase]) -> dict[str, float | None]:
    known = {name: [value for one in rounds if (value := asdict(one)[name]) is not None] for name in _OVER_ROUNDS}
    return {name: round(join(known[name]), 1) if known[name] else None for name, join in _OVER_ROUNDS.items()}


def rows(named: Iterable[tuple[str, Service]]) -> list[list[Any]]:
    """Return a row for each name and client, with the three phases in each cell."""
    return [
        [name, USERS.get(path, path), *(_cell([figures[phase][column] for phase in PHASES]) for column in COLUMNS)]
        for name, service in named
        for path, figures in service.items()
    ]


def _cell(values: list[float | None]) -> str:
    return "\u00a0\u2192\u00a0".join(amount(each) if each is None or each >= 100 else f"{each:g}" for each in values)
