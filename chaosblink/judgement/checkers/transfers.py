"""Do transfers between two accounts keep their total, and does each read what the previous one wrote?"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from math import inf

from chaosblink.history import TRANSFERS, Operation, Transfer
from chaosblink.judgement.checkers.finding import Finding, checks, milliseconds, names, unknown
from chaosblink.judgement.checkers.register import MOST, Access, Undecided, contradiction
from chaosblink.judgement.checkers.rounds import HISTORY, T0, TIMELINE, Round


@checks(HISTORY, TIMELINE, TRANSFERS, T0)
def check(recorded: Round, bound: float) -> Finding:
    """At most `bound` acknowledged transfers violate atomicity or serializability."""
    done = acknowledged(recorded)
    if len(done) > MOST:
        return unknown(f"there are more than {MOST} transfers")
    unsure = {op.id for op in recorded.operations} - {op.id for op, _ in done}
    wrong = not_one_by_one([transfer for _, transfer in done], unsure)
    if len(wrong) > bound:
        told = [f"{transfer.id} read {_balances(transfer) or 'no account'}" for transfer in wrong]
        return Finding("fail", len(wrong), f"transfers were not atomic and serializable: {names(told)}")
    return _proven(recorded, done, "each read what the previous one wrote, and the balances added up")


@checks(HISTORY, TIMELINE, TRANSFERS, T0)
def reads_in_order(recorded: Round, bound: float) -> Finding:
    """At most `bound` reads and writes of an account show that a read missed an earlier write."""
    done = acknowledged(recorded)
    try:
        wrong = contradiction(accesses(recorded.operations, done))
    except Undecided as error:
        return unknown(str(error))
    if len(wrong) > bound:
        told = [_told(access, recorded.hit_at) for access in wrong]
        return Finding("fail", len(wrong), f"not linearizable (times in ms after the fault): {names(told)}")
    return _proven(recorded, done, "no stale reads")


def acknowledged(recorded: Round) -> list[tuple[Operation, Transfer]]:
    """Return the acknowledged operations that were transfers too."""
    done = {op.id: op for op in recorded.operations if op.outcome == "ok"}
    return [(done[transfer.id], transfer) for transfer in recorded.transfers if transfer.id in done]


def accesses(operations: Iterable[Operation], done: Iterable[tuple[Operation, Transfer]]) -> Iterator[Access]:
    """Yield what transfers read and wrote, as a register's history: an account's value is its last transfer.

    An operation that was not acknowledged wrote something only if a transfer found it.
    """
    sure, found = set(), set()
    for op, transfer in done:
        sure.add(op.id)
        for account, (last, _) in transfer.found.items():
            found.add((account, last))
            yield Access(account, last, False, op.start, op.end)
            yield Access(account, op.id, True, op.start, op.end)
    started = {op.id: op.start for op in operations if op.id not in sure}
    for account, last in found:
        if last in started:
            yield Access(account, last, True, started[last])


def not_one_by_one(transfers: Iterable[Transfer], unsure: Collection[str] = ()) -> list[Transfer]:
    """Return a minimal set of transfers that no serial order explains; empty if there is an order.

    Those in `unsure` were not acknowledged: they may have been done or not, and left any
    balance. Each transfer raises b by 1, so comparing it with the one before also rules out a cycle.
    """
    transfers = list(transfers)
    by_id = {transfer.id: transfer for transfer in transfers}
    for transfer in transfers:
        if transfer.found.keys() != {"a", "b"}:
            return [transfer]
        (last, a), (last_of_b, b) = transfer.found["a"], transfer.found["b"]
        possible = (last in by_id or last in unsure) if last else b == 0
        if last != last_of_b or a + b or last == transfer.id or not possible:
            return [transfer]
    after: dict[str, Transfer] = {}
    for transfer in transfers:
        last, b = transfer.found["b"]
        if by_id[transfer.id] is not transfer:
            return [transfer, by_id[transfer.id]]
        if last in after:
            return [after[last], transfer]
        if last in by_id and b != by_id[last].found["b"][1] + 1:
            return [by_id[last], transfer]
        after[last] = transfer
    return []


def _balances(transfer: Transfer) -> str:
    return " and ".join(
        f"{name}={balance} (last transfer: {last or 'none'})" for name, (last, balance) in transfer.found.items()
    )


def _told(access: Access, since: int) -> str:
    done = "written" if access.writes else "read"
    until = "on" if access.end == inf else f"to {milliseconds(access.end - since):g}"
    return f"{access.value or 'nothing'} {done} in {access.key} from {milliseconds(access.start - since):g} {until}"


def _proven(recorded: Round, done: list[tuple[Operation, Transfer]], why: str) -> Finding:
    before = sum(op.end <= recorded.hit_at for op, _ in done)
    after = sum(op.start > recorded.hit_at for op, _ in done)
    if not before or not after:
        return unknown(f"{before} transfers were acknowledged before the fault and {after} after it: nothing is proven")
    return Finding("pass", 0, f"{len(done)} transfers: {why}")
