"""Keeps a fault from being blamed if the user's application refused our credentials or our rate.

These refusals are client errors, such as HTTP 401 and 429. They say that the test is set up wrongly, and nothing about
the platform. REMEDIES has the advice for each reason that our clients record.

A path is one client's route. Those that begin with USER_PATH_PREFIX lead to the user's application. t0 is the moment at
which the round's fault took effect.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from chaosblink.history import USER_LOCUSTFILE_PATH, USER_PATH_PREFIX, Operation
from chaosblink.judgement.checkers.client_outage import outage_of
from chaosblink.judgement.checkers.failures import errors_as_suffix
from chaosblink.judgement.checkers.finding import Finding, unknown
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.recording.clients import Client

CREDENTIALS_REMEDY = "its token or cookie may have expired; add a `login` to the path, or keep a valid one in a `file:`"
RATE_REMEDY = "they exceed its rate limit or quota; raise that for the test account, or lower `rates.requests`"
REMEDIES = {
    **dict.fromkeys(("status:401", "status:403", "redirected to a login page"), CREDENTIALS_REMEDY),
    **dict.fromkeys(("login:status:400", "login:status:401", "login:status:403"), "check the account of its `login`"),
    **dict.fromkeys(("status:402", "status:429", "login:status:429"), RATE_REMEDY),
}


def excuse_refused_requests(recorded: Round, finding: Finding, recheck: Callable[[Round], Finding]) -> Finding | None:
    """Return the finding "unknown" if only refused requests kept a round from passing; None if its `finding` stands.

    A finding is one checker's result for one round. `recheck` calls that checker again, and we give it a copy of the
    round in which the refused requests count as served.
    """
    if finding.verdict not in ("fail", "unknown") or recorded.t0 is None:
        return None
    try:
        clients = [
            each
            for path, each in recorded.clients.items()
            if path.startswith(USER_PATH_PREFIX) and path != USER_LOCUSTFILE_PATH
        ]
    except (AttributeError, KeyError, TypeError, ValueError):  # the finding already names the unexpected format
        return None
    refused: list[Operation] = []
    for client in clients:
        if not _went_down(recorded, client):
            refused += _refused_requests(client, recorded.t0)
    if not refused:
        return None

    as_if_served = replace(recorded, excused=frozenset(op.id for op in refused))
    if recheck(as_if_served).verdict != "pass":
        return None
    last = refused[-1]
    cause = f"the application refused {len(refused)} requests of {last.path}{errors_as_suffix(refused)}"
    return unknown(f"this round cannot judge the fault, because {cause}; {REMEDIES[last.reason]}")


def _refused_requests(client: Client, t0: int) -> list[Operation]:
    """Return a client's refused requests; none if all fell into the outage.

    An application may answer with such errors while its database is away, and then the fault is to blame.
    """
    recovered_at = outage_of(client, t0).failures.recovered_at or t0
    refused = [op for op in client.operations if op.reason in REMEDIES]
    some_are_outside_outage = any(op.end <= t0 or op.start > recovered_at for op in refused)
    return refused if some_are_outside_outage else []


def _went_down(recorded: Round, client: Client) -> bool:
    """Return whether the application refused no request until the fault hit a database, and served none afterwards.

    A token hardly expires at just that moment, so the fault is to blame for these refusals.
    """
    if not recorded.rules.refusing_is_down:  # a release before 0.7 recorded the round, and did not judge this way
        return False
    databases_hit = recorded.stores("under-fault")
    if not databases_hit:
        return False
    t0 = recorded.fault_at
    refused_before_fault = any(op.reason in REMEDIES and op.end <= t0 for op in client.operations)
    if refused_before_fault:
        return False
    surely_hit_at = t0 + recorded.t0_uncertainty_ns
    served_after_fault = any(op.outcome == "ok" and op.start > surely_hit_at for op in client.operations)
    return not served_after_fault
