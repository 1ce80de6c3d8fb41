"""Checks that a backup restores all that was acknowledged before it, nothing else, and soon enough.

The round backs up each store, injects its fault at t0, restores each store from its backup alone, and reads it.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from chaosblink.history import FinalRead, store_of
from chaosblink.judgement.checkers.facts import Fact, What, Wording, names
from chaosblink.judgement.checkers.finding import Finding, checks, milliseconds, unknown
from chaosblink.judgement.checkers.rounds import T0, Round
from chaosblink.recording.files import HISTORY, TIMELINE


class _What(Wording):
    RESTORED = "{of} writes restored; {count} later ones lost, the oldest {ms} before the fault"
    RESTORE_TOOK = "{server} {ms}"


@checks(HISTORY, TIMELINE, T0, wrong_data="a wrong restore")
def restored(recorded: Round, bound: float) -> Finding:
    """Check that every store came back with all that was acknowledged before its backup, and with nothing wrong.

    The figure is the loss despite the backup: the time from the oldest acknowledged write that did not come back to t0,
    in ms, at most `bound` (the recovery point).
    """
    backups = {str(event.data["store"]): event.at for event in recorded.events if event.kind == "backup"}
    if not backups:
        return unknown("no backup was made in this round")
    read = {each.store: each for each in recorded.restored}
    if missing := [store for store in recorded.stores("all") if store not in read or not read[store].complete]:
        why = "; ".join(read[store].why for store in missing if store in read)
        return unknown(f"{names(missing)} was not read after the restore{f': {why}' if why else ''}")
    mistakes = [fact for each in read.values() for fact in _wrong(recorded, each, backups[each.store.split("-")[0]])]
    if mistakes:
        return Finding.of("fail", None, *mistakes)
    restored_ids = {identity for each in read.values() for identity in each.ids}
    written = [op for op in recorded.probed if op.outcome == "ok" and op.end <= recorded.hit_at]
    proven = [op for op in written if op.id in restored_ids]
    if empty := sorted(read.keys() - {store_of(op.path) for op in proven}):
        return unknown(f"no write to {names(empty)} was acknowledged before its backup, so nothing is proven")
    if not proven:
        return unknown("no store was restored, so nothing is proven")
    lost = [op.end for op in written if op.id not in restored_ids and store_of(op.path) in read]
    cost = milliseconds(recorded.hit_at - min(lost, default=recorded.hit_at))
    summary = Fact(_What.RESTORED, count=len(lost), of=len(proven), ms=cost)
    return Finding.of("pass" if cost <= bound else "fail", cost, summary)


def _wrong(recorded: Round, read: FinalRead, backed_up: int) -> Iterator[Fact]:
    """Say what a restored store lacks, and what it should not have."""
    writes = [op for op in recorded.probed if store_of(op.path) == read.store]
    held = Counter(read.ids)
    ids_by_mistake = {
        "lost": [op.id for op in writes if op.outcome == "ok" and op.end < backed_up and op.id not in held],
        "refused but stored": [op.id for op in writes if op.outcome == "fail" and op.id in held],
        "not written by any client": sorted(held.keys() - {op.id for op in writes}),
        "stored twice": [op.id for op in writes if held[op.id] > 1],
    }
    for mistake in filter(ids_by_mistake.get, ids_by_mistake):
        yield Fact(
            What.WRONG_ITEMS,
            server=read.store,
            count=len(ids_by_mistake[mistake]),
            ids=ids_by_mistake[mistake],
            detail=mistake,
        )


@checks(TIMELINE)
def restored_within(recorded: Round, bound: float) -> Finding:
    """Check that each store could be read from its backup alone within `bound` ms (the recovery time)."""
    took = {
        str(event.data["store"]): event.data["seconds"] * 1000 for event in recorded.events if event.kind == "restored"
    }
    wanted = {store.split("-")[0] for store in recorded.stores("all")}
    if missing := sorted(wanted - set(took)):
        return unknown(f"{names(missing)} was not restored")
    longest = max(took.values())
    facts = [Fact(_What.RESTORE_TOOK, server=store, ms=ms) for store, ms in took.items()]
    return Finding("pass" if longest <= bound else "fail", longest, ", ".join(map(str, facts)), facts=facts)
