"""Keeps a fault from being blamed if the user's application refused our credentials or our rate.

These refusals are client errors, such as HTTP 401 and 429. They say that the test is set up wrongly, and nothing about
the platform. REMEDIES has the advice for each reason that our clients record.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from chaosblink.history import OWN_LOAD, OWN_PATH, Operation
from chaosblink.judgement.checkers.failures import commonest_errors
from chaosblink.judgement.checkers.finding import Finding, unknown
from chaosblink.judgement.checkers.outage import outage_of
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.recording.clients import Client

CREDENTIALS = "its token or cookie may have expired; add a `login` to the path, or keep a valid one in a `file:`"
RATE = "they exceed its rate limit or quota; raise that for the test account, or lower `rates.requests`"
REMEDIES = {
    **dict.fromkeys(("status:401", "status:403", "redirected to a login page"), CREDENTIALS),
    **dict.fromkeys(("login:status:400", "login:status:401", "login:status:403"), "check the account of its `login`"),
    **dict.fromkeys(("status:402", "status:429", "login:status:429"), RATE),
}


def refusal(recorded: Round, found: Finding, check: Callable[[Round], Finding]) -> Finding | None:
    """Return an unknown finding in place of one that would pass without such refusals."""
    if found.verdict not in ("fail", "unknown") or recorded.t0 is None:
        return None
    try:
        own = [each for path, each in recorded.clients.items() if path.startswith(OWN_PATH) and path != OWN_LOAD]
    except (AttributeError, KeyError, TypeError, ValueError):  # the finding already names the unexpected format
        return None
    refused = [op for each in own if not _went_down(recorded, each) for op in _refused(each, recorded.t0)]
    if not refused or check(replace(recorded, excused=frozenset(op.id for op in refused))).verdict != "pass":
        return None
    what = f"the application refused {len(refused)} requests of {refused[-1].path}{commonest_errors(refused)}"
    return unknown(f"this round cannot judge the fault, because {what}; {REMEDIES[refused[-1].reason]}")


def _refused(client: Client, t0: int) -> list[Operation]:
    """Leave out refusals that belong to the outage: an application may answer so while its database is away."""
    recovered = outage_of(client, t0).failures.recovered_at or t0
    refused = [op for op in client.operations if op.reason in REMEDIES]
    return refused if any(op.end <= t0 or op.start > recovered for op in refused) else []


def _went_down(recorded: Round, client: Client) -> bool:
    """Return whether a path worked until a store was hit, and never again. A token hardly expires just then."""
    if not recorded.rules.refusing_is_down or not recorded.stores("under-fault"):
        return False
    t0, operations = recorded.hit_at, client.operations
    refused_before = any(op.reason in REMEDIES and op.end <= t0 for op in operations)
    return not refused_before and not any(op.outcome == "ok" and op.start > t0 + recorded.unsure for op in operations)
