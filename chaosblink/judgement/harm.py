"""Measures a failure as a time, so that a known failure can have a ceiling even if its promise counts something.

The number of lost writes grows with the load, and the number of slow clients does not say how slow they are. So a
loss is measured by how far from the fault it reaches, and slow service by its latency. `may_lose` is the setting of
a platform file that accepts such a loss.
"""

from __future__ import annotations

from collections.abc import Sequence
from math import inf

from chaosblink.judgement.checkers import checker, durability, service, transfers
from chaosblink.judgement.checkers.finding import Finding, milliseconds
from chaosblink.judgement.checkers.readiness import vanished
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.windows import last_window
from chaosblink.judgement.promises import Promise
from chaosblink.recording.files import EXPERIMENT, read_object
from chaosblink.recording.verdicts import Harm

SPOILT_BY_LOSS = (transfers.check, transfers.reads_in_order)
"""The checkers that object whenever writes are lost. With `may_lose`, their promises are not made."""


def measure(recorded: Round, promise: Promise, finding: Finding) -> Harm | None:
    """Return the harm of a finding; None if there is none, or if the finding's own figure measures it."""
    judge = checker(promise.checker)
    if finding.verdict not in ("fail", "not timed") or recorded.t0 is None:
        return None
    if judge in (durability.check, durability.bounded_loss):
        return _loss(recorded, promise.arguments["stores"], promise.arguments["copies"])
    if judge in SPOILT_BY_LOSS:
        return Harm(_loss(recorded, "under-fault", {}).ms)
    if judge is service.normal_service:
        return Harm(_latency(recorded))
    return None


def worst(harms: Sequence[Harm | None]) -> Harm | None:
    """Combine the harms of the rounds that did not keep a promise; None if none of them has one."""
    if not any(harms):
        return None
    every = [each or Harm() for each in harms]
    ms, stores = max(inf if each.ms is None else each.ms for each in every), {each.may_lose for each in every}
    return Harm(
        ms=None if ms == inf else ms,
        total_loss=any(each.total_loss for each in every),
        may_lose=stores.pop() if len(stores) == 1 else "",
    )


def _loss(recorded: Round, stores: str, copies: dict[str, int]) -> Harm:
    """Return how far from the fault the writes to these stores were lost."""
    damaged = [copy for copy in durability.copies_of(recorded, recorded.stores(stores)) if copy.lost]
    if any(durability.is_total_loss(recorded, copy) or copy.store in vanished(recorded) for copy in damaged):
        return Harm(total_loss=True)
    around = durability.bounded_loss(recorded, inf, stores, copies, "around")
    if not damaged or around.verdict != "pass":
        return Harm()
    # After a default kill, `may_lose` accepts only what was acknowledged before it.
    is_default = "default" in read_object(recorded.folder / EXPERIMENT, {}).get("tags", ())
    fits = (
        not is_default
        or stores != "under-fault"
        or durability.bounded_loss(recorded, inf, stores, copies, "before").verdict == "pass"
    )
    return Harm(around.measured, may_lose=(recorded.led if stores == "under-fault" else stores) if fits else "")


def _latency(recorded: Round) -> float | None:
    """Return the highest 90th percentile (ms) of the clients that stayed slow; None if errors broke the promise."""
    if service.normal_service(recorded, 0, margin=inf).verdict != "pass":
        return None
    clients, begun = recorded.clients.values(), service.fault_begun(recorded)
    calm = service.calm_since(clients, max(recorded.hit_at, recorded.reverted or 0))
    percentiles = []
    for client in (each for each in clients if service.abnormal(each, begun, calm)):
        since = last_window(client.operations)[0].start
        for operations in client.by_request().values():
            if took := sorted(op.end - op.start for op in service.latest_operations(operations, since, calm)):
                percentiles.append(milliseconds(service.quantile(took, 0.9)))
    return max(percentiles, default=None)
