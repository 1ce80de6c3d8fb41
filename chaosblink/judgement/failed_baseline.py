"""Keeps a fault from being blamed for failures that the platform already had before it.

The baseline is the service that each client got before the fault. It has failed if a client was down or had errors.

A checker is a function that judges the recording of one fault (a `Round`), and its `Finding` is pass, fail or unknown.
`one_round` passes each finding through `excuse_earlier_failures`. That marks the bad operations that the fault did not
cause as excused, and calls the checker again (`recheck`). If it then passes, the failure says nothing about the fault.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace

from chaosblink.history import Operation
from chaosblink.judgement.checkers import service
from chaosblink.judgement.checkers.facts import Fact, What, join_names
from chaosblink.judgement.checkers.finding import Finding, Kind
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.slowness import slow_stretches
from chaosblink.judgement.checkers.windows import last_window
from chaosblink.recording.clients import Client

FAILED_BASELINE = "the platform was unwell before the fault"
_SERVICE_KINDS = (Kind.OUTAGE, Kind.RECOVERY, Kind.FAILURES, Kind.SERVICE, Kind.LATENCY)
"""The checkers that judge the clients' service. A failed baseline excuses no others, such as those for lost data."""
_MAX_GROWTH_OF_ERRORS = 2
"""Failures merely go on if their share after the fault is at most this multiple of their share before it."""


def excuse_earlier_failures(
    recorded: Round, kind: Kind, finding: Finding, recheck: Callable[[Round], Finding]
) -> Finding:
    """Return unknown in place of a failure that a failed baseline explains. Any other failure only mentions it."""
    had_its_fault = recorded.t0 is not None
    if finding.verdict != "fail" or kind not in _SERVICE_KINDS or not had_its_fault:
        return finding
    injected_at = service.injection_start(recorded)
    try:
        troubles = _troubles_by_client(recorded, injected_at)
    except (AttributeError, KeyError, TypeError, ValueError):  # other checkers report a file in an unexpected format
        return finding
    if not troubles:
        return finding

    # If our machine was slow, the rules for late times have already judged the failure, and it gets no second excuse.
    judged_as_late = kind is not Kind.LATENCY and slow_stretches(recorded)
    is_from_older_release = not recorded.rules.failed_baseline_excuses  # a round keeps the rules of its release
    if judged_as_late or is_from_older_release:
        return finding.plus(FAILED_BASELINE)  # still a failure, with these words added to its reason
    excused = frozenset(op.id for path in troubles for op in _not_from_fault(recorded.clients[path], injected_at))
    as_if_served = replace(recorded, excused=excused)
    if recheck(as_if_served).verdict != "pass":
        return finding.plus(FAILED_BASELINE)

    def explanation(plain: bool) -> str:
        """Word the reason, either plainly for the report or with exact times for verdicts.json."""
        clients = join_names([fact.worded(plain) for fact in troubles.values()])
        where = "the servers' logs" if recorded.number <= 1 else "the servers' logs and the previous round"
        advice = f"look for the cause in {where}, then run again"
        return f"{FAILED_BASELINE}, so this round cannot judge it: {clients}; {advice}"

    fact = Fact(What.NOTE, detail=explanation(plain=False), plain_detail=explanation(plain=True))
    return Finding.of("unknown", None, fact)


def _troubles_by_client(recorded: Round, injected_at: int) -> dict[str, Fact]:
    """Return what was wrong before the fault began at `injected_at` (ns), for each client whose baseline has failed.

    A client had either an outage, or errors in its last window: its last 3 to 10 s before the fault.
    """
    troubles = {}
    for path, client in recorded.clients.items():
        outage = service.outage_before_fault(client, injected_at)
        if trouble := outage or service.errors_in_last_window(service.client_until(client, injected_at)):
            troubles[path] = trouble
    return troubles


def _not_from_fault(client: Client, injected_at: int) -> Iterator[Operation]:
    """Yield the bad operations before the fault, and later ones if the same errors went on at about the same rate.

    If 10 % of the last window failed with a 503, the later 503s are excused as long as they stay below 20 %.
    """
    before = service.client_until(client, injected_at)
    yield from (op for op in before.operations if op.outcome != "ok")
    if service.errors_in_last_window(before):
        window = last_window(before.operations)
        reasons = [op.reason for op in window if op.outcome != "ok"]
        after = [op for op in client.operations if op.end > injected_at]
        same_errors = [op for op in after if op.outcome != "ok" and op.reason in reasons]
        tolerated_share = min(1, _MAX_GROWTH_OF_ERRORS * len(reasons) / len(window))
        if len(same_errors) < len(after) * tolerated_share:
            yield from same_errors
