"""Compares what the clients wrote with what each server holds at the end, and names the writes that are lost or wrong.

Every write stores a unique id, as in Jepsen's set test, and a *final read* lists the ids on one server. The checker
`check` allows no loss, and `bounded_loss` allows it close to the fault. Both judge one round: one injected fault, which
took effect at t0.

A *store* is one replicated data set, and a *path* is one client's route to it. Paths that begin with USER_PATH_PREFIX
go through the user's application. A *confirmed* write waits until a replica has it, and a *plain* write does not.
*Patient* clients are those without a deadline.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from itertools import pairwise
from math import inf
from typing import Literal

from chaosblink.history import (
    MAINTENANCE,
    PATIENT_DIRECT,
    PATIENT_PLAIN,
    USER_PATH_PREFIX,
    Event,
    FinalRead,
    Operation,
    client_kind_of,
    store_of,
)
from chaosblink.judgement.checkers.facts import Fact, What, names
from chaosblink.judgement.checkers.finding import Finding, Kind, checks, milliseconds, unknown
from chaosblink.judgement.checkers.readiness import vanished
from chaosblink.judgement.checkers.rounds import T0, Round
from chaosblink.recording.files import FINAL_READS, HISTORY, PATIENT, TIMELINE
from chaosblink.recording.stock_writes import not_looked_for

LEADERS = ("leader", "primary", "master", "active")
"""The components' words for the server that takes writes."""
AS_CLIENTS, DIRECTLY = "written through the service", "by our direct writer"
"""The ways of our own writes. The direct writer bypasses every proxy, so users need not share its losses."""


def way_of(path: str) -> str:
    """Return the way that a path's writes take, as words that follow their number."""
    if path.startswith(USER_PATH_PREFIX):
        return f"through {store_of(path).removeprefix(USER_PATH_PREFIX)}"
    return DIRECTLY if client_kind_of(path) == PATIENT_DIRECT else AS_CLIENTS


def says_it_leads(event: Event) -> bool:
    """Return whether the instance of this role event says that it takes writes."""
    return event.data.get("role") in LEADERS


@dataclass(frozen=True, slots=True)
class Copy:
    """One server's copy of a store, with the ids that are wrong in it.

    `lost` ids were acknowledged but are absent. `phantoms` were refused but are present. `unwritten` ids come from no
    client, and `duplicates` are stored twice.
    """

    store: str
    instance: str
    role: str
    acknowledged: int
    lost: list[str]
    phantoms: list[str]
    unwritten: list[str]
    duplicates: list[str]
    lost_plain: list[str] = field(default_factory=list)
    """Lost writes that did not wait for a replica. They are reported, but only confirmed writes are promised."""
    ways: dict[str, int] = field(default_factory=dict)
    """How many of the `lost` writes took each way."""

    @property
    def wrong(self) -> set[str]:
        """All ids that are lost or strange in this copy."""
        return {*self.lost, *self.strange}

    @property
    def strange(self) -> list[str]:
        """The phantom, unwritten and duplicate ids. They are never allowed, even where some loss is."""
        return [operation for ids in self.kinds.values() for operation in ids]

    @property
    def kinds(self) -> dict[str, list[str]]:
        """The strange ids by what is wrong with them."""
        return {
            "refused but stored": self.phantoms,
            "not written by any client": self.unwritten,
            "stored twice": self.duplicates,
        }

    def __str__(self) -> str:
        if len(self.ways) > 1:
            ways = ", ".join(f"{count} {way}" for way, count in self.ways.items())
        else:
            ways = ", ".join(self.ways)
        counts = [f"{len(self.lost)} lost ({ways or names(self.lost)})"] if self.lost else []
        counts += [f"{len(ids)} {kind} ({names(ids)})" for kind, ids in self.kinds.items() if ids]
        return f"{self.instance} ({self.role or 'role unknown'}): " + ", ".join(counts)


@dataclass(frozen=True, slots=True)
class Tally:
    """The number of acknowledged writes of one kind, and how many some server lacks (None if no leader was read)."""

    acknowledged: int
    lost: int | None
    waited_ms: float | None = None
    """The longest time without such a write, if the measured outage does not include these writes."""


@checks(HISTORY, PATIENT, FINAL_READS, kind=Kind.LOSS)
def check(recorded: Round, bound: float, stores: str, copies: Mapping[str, int]) -> Finding:
    """Check that every server holds each acknowledged write exactly once, and no refused or unwritten one.

    `stores` is passed to `Round.stores`. `copies` maps a component to the number of servers that hold its store.
    """
    checked_stores = recorded.stores(stores)
    if not checked_stores:
        return unknown(f"round.json names no path on a store {stores.replace('-', ' ')}")
    on_servers = copies_of(recorded, checked_stores)
    wrong = {operation for copy in on_servers for operation in copy.wrong}
    if len(wrong) > bound:
        why = "; ".join([*whereabouts(on_servers), *(str(one) for one in on_servers if one.wrong)])
        return Finding("fail", len(wrong), why, facts=[*_facts(on_servers)])
    if gone := _vanished(recorded, checked_stores):
        return gone
    if gaps := [gap for store in checked_stores for gap in unread(recorded, store, copies)]:
        return unknown("; ".join(gaps))
    evidence = _evidence_of_no_loss(recorded, checked_stores, on_servers)
    return Finding.of("pass", len(wrong), *evidence, *caveats(recorded, checked_stores))


def _evidence_of_no_loss(recorded: Round, stores: list[str], on_servers: list[Copy]) -> list[Fact | str]:
    """Say how many writes were found on how many servers."""
    writes = sum(copy.acknowledged for copy in on_servers if copy.role in LEADERS)
    reads = [read for store in stores for read in _last_reads(recorded.final_reads, store)]
    if inferred := [read.instance for read in reads if read.inferred]:
        seen = f"{writes} acknowledged writes found on {len(on_servers) - len(inferred)} of {len(on_servers)} servers"
        weaker = f" for {names(inferred)}, whose data we cannot read directly; they have applied the leader's Raft log"
        return [seen, _weaker(weaker)]

    seen = f"{writes} acknowledged writes found on each of {len(on_servers)} servers"
    plain = [op for op in recorded.written if is_plain(op) and op.outcome == "ok" and store_of(op.path) in stores]
    if plain:
        lost = {operation for copy in on_servers for operation in copy.lost_plain}
        seen += f"; {len(lost)} of {len(plain)} further writes without WAIT were lost"
    return [seen]


def _vanished(recorded: Round, stores: list[str]) -> Finding | None:
    """Return the failure if a store has lost most of its older data. Without a figure, `--known` cannot bound it."""
    gone = [clause for store, clause in vanished(recorded, beyond_turnover=True).items() if store in stores]
    return Finding.of("fail", None, Fact(What.VANISHED, detail="; ".join(gone))) if gone else None


def _facts(copies: list[Copy]) -> Iterator[Fact]:
    """Yield what is wrong with each copy, for the report."""
    yield from (Fact(What.NOTE, detail=each) for each in whereabouts(copies))
    for copy in copies:
        if copy.lost:
            yield Fact(
                What.LOST,
                server=copy.instance,
                count=len(copy.lost),
                of=copy.acknowledged,
                ids=copy.lost,
                detail=copy.role,
            )
        for kind, ids in copy.kinds.items():
            if ids:
                yield Fact(What.WRONG_ITEMS, server=copy.instance, count=len(ids), ids=ids, detail=kind)


def _weaker(detail: str) -> Fact:
    return Fact(What.WEAKER_EVIDENCE, detail=detail)


def caveats(recorded: Round, stores: list[str]) -> Iterator[Fact]:
    """Yield why the evidence is weaker: victims that were not read, and writes that had no id."""
    reads = [read for store in stores for read in _last_reads(recorded.final_reads, store)]
    if away := [read.instance for read in reads if read.instance in recorded.settings.get("not_back", ())]:
        yield _weaker(f" without {names(away)}, which did not come back and could not be read")
    if others := not_looked_for(op for op in recorded.applications if store_of(op.path) in stores):
        paths, count = sorted(others), others.total()
        detail = f", because the writes of {names(paths)} were not looked for ({count} in all)"
        yield Fact(What.WEAKER_EVIDENCE, paths, count=count, detail=detail)


def whereabouts(copies: list[Copy]) -> list[str]:
    """Return a sentence for each set of acknowledged writes that some servers lack although others have them."""
    servers_by_write: dict[tuple[str, str], list[str]] = {}  # the servers that lack each (store, id)
    for copy in copies:
        for operation in copy.lost:
            servers_by_write.setdefault((copy.store, operation), []).append(copy.instance)
    counts = Counter((store, tuple(servers)) for (store, _), servers in servers_by_write.items())
    sentences = []
    for (store, lacking), count in counts.items():
        if holding := [copy.instance for copy in copies if copy.store == store and copy.instance not in lacking]:
            subject = "1 acknowledged write is" if count == 1 else f"{count} acknowledged writes are"
            sentences.append(f"{subject} on {names(holding)}, but not on {names(lacking)}")
    return sentences


def is_plain(op: Operation) -> bool:
    """Return whether a write did not wait for a replica, in an experiment that promises only confirmed writes."""
    return client_kind_of(op.path) == PATIENT_PLAIN


def durability(operations: Iterable[Operation], reads: Iterable[FinalRead], store: str) -> list[Copy]:
    """Compare the writes to `store` with each complete final read. A write with an unknown outcome may be absent."""
    writes = [op for op in operations if op.writes and store_of(op.path) == store]
    acknowledged = [op.id for op in writes if op.outcome == "ok" and not is_plain(op)]
    plain = [op.id for op in writes if op.outcome == "ok" and is_plain(op)]
    refused = [op.id for op in writes if op.outcome == "fail"]
    path_by_id = {op.id: op.path for op in writes}

    def copy_in(read: FinalRead) -> Copy:
        held = Counter(read.ids)
        explained = held.keys() | set(read.removed)  # `unread` reports the removed ids, so they do not count as lost
        lost = [each for each in acknowledged if each not in explained]
        return Copy(
            store,
            read.instance,
            read.role,
            acknowledged=len(acknowledged),
            lost=lost,
            phantoms=[each for each in refused if each in held],
            unwritten=[each for each in held if each not in path_by_id],
            duplicates=[each for each, count in held.items() if count > 1 and each in path_by_id],
            lost_plain=[each for each in plain if each not in explained],
            ways=dict(Counter(way_of(path_by_id[each]) for each in lost)),
        )

    return [copy_in(read) for read in _last_reads(reads, store) if read.complete]


def copies_of(recorded: Round, stores: Iterable[str]) -> list[Copy]:
    """Return each server's copy of these stores, compared with all writes of the round."""
    written = recorded.written
    return [copy for store in stores for copy in durability(written, recorded.final_reads, store)]


def _last_reads(reads: Iterable[FinalRead], store: str) -> list[FinalRead]:
    """Return one read per server: a later line replaces an earlier, failed one."""
    return list({read.instance: read for read in reads if read.store == store}.values())


def unread(recorded: Round, store: str, copies: Mapping[str, int]) -> list[str]:
    """Return the reasons why a store's final reads cannot prove that nothing was lost. `copies` is as in `check`."""
    component = store.partition("-")[0]  # the stores of a sharded component are called `<component>-<number>`
    needed = copies.get(component, 1)
    reads = _last_reads(recorded.final_reads, store)
    never_returned = recorded.settings.get("not_back", ())
    failed = [read for read in reads if not read.complete and read.instance not in never_returned]
    gaps = [f"{store} on {read.instance} was not read completely: {read.why}" for read in failed]
    gaps += [f"{store} on {read.instance}: {read.removed_why}" for read in reads if read.removed]
    if len(reads) < needed:
        gaps.append(f"{store} was read on only {len(reads)} of {needed} servers")
    if not any(read.role in LEADERS for read in reads):
        gaps.append(f"{store} was not read on a leader")
    if not any(op.outcome == "ok" and op.writes for op in recorded.operations if store_of(op.path) == store):
        gaps.append(f"no write to {store} was acknowledged, so nothing is proven")
    return gaps + idle_patient_paths(recorded, store)


def idle_patient_paths(recorded: Round, store: str) -> list[str]:
    """Return a sentence for each patient path to a store that had no write acknowledged before the fault."""
    worked = {op.path for op in recorded.patient if op.outcome == "ok" and op.end <= (recorded.t0 or op.end)}
    idle = [path for path in recorded.settings.get("patient_paths", []) if path not in worked]
    return [f"no write on {path} was acknowledged before the fault" for path in idle if store_of(path) == store]


IN_FLIGHT_MS = 100.0
"""A write acknowledged this shortly before a partition may be lost, because the partition drops its replication."""


@checks(HISTORY, PATIENT, TIMELINE, FINAL_READS, T0, kind=Kind.LOSS)
def bounded_loss(
    recorded: Round, bound: float, stores: str, copies: Mapping[str, int], side: Literal["before", "after", "around"]
) -> Finding:
    """Check that only writes acknowledged within `bound` ms `before`, `after` or `around` t0 are lost.

    The figure is the distance from t0 to the farthest lost acknowledgement, or 0 if nothing is lost on that side.
    Refused, unwritten and duplicate writes are never allowed. `stores` and `copies` are as in `check`.

    If a fault kills several servers, the last may outlive the first by a second. What a server acknowledges before its
    own death counts as before the fault. In a storm, the distance is that from the nearest fault in the same store.
    """
    checked_stores = recorded.stores(stores)
    if not checked_stores:
        return unknown(f"round.json names no path on a store {stores.replace('-', ' ')}")
    on_servers = copies_of(recorded, checked_stores)
    has_strange_ids = any(copy.strange for copy in on_servers)
    lost = {operation for copy in on_servers for operation in copy.lost}
    farthest_ms, on_wrong_side = _distances(recorded, lost, side)
    summary = _loss_summary(recorded, on_servers, lost)
    facts = list(_facts(on_servers))
    unmeasured_failure = Finding("fail", None, summary, facts=facts)

    if farthest_ms == inf:
        return unmeasured_failure.plus("no fault hit that store")
    if lost and (gone := [clause for store, clause in vanished(recorded).items() if store in checked_stores]):
        return unmeasured_failure.plus(f"older data is gone too: {'; '.join(gone)}")
    if emptied := _vanished(recorded, checked_stores):
        return emptied

    extent = f"{summary}, up to {farthest_ms:g} ms {side} the fault"
    if has_strange_ids or farthest_ms > bound or on_wrong_side:
        why = f"{extent} (allowed: {bound:g} ms)"
        if on_wrong_side:
            other_side = "after" if side == "before" else "before"
            why += f"; {on_wrong_side} of them {other_side} the fault, where none may be lost"
        figure = None if has_strange_ids or on_wrong_side else farthest_ms  # the distance says nothing about these
        return Finding("fail", figure, why, facts=facts)
    if recorded.rules.total_loss_fails and any(copy.lost and is_total_loss(recorded, copy) for copy in on_servers):
        return unmeasured_failure.plus("even our first write is gone, so older data may be gone too")
    if gaps := [gap for store in checked_stores for gap in unread(recorded, store, copies)]:
        return unknown("; ".join(gaps))
    return Finding("pass", farthest_ms, extent, facts=facts).plus(*caveats(recorded, checked_stores))


def is_total_loss(recorded: Round, copy: Copy) -> bool:
    """Return whether a copy lost most of the writes from before the fault, back to the first."""
    writes = [op for op in recorded.written if op.writes and op.outcome == "ok" and store_of(op.path) == copy.store]
    earlier = sorted((op for op in writes if op.end < recorded.hit_at), key=lambda op: op.end) or writes
    lost = {*copy.lost, *copy.lost_plain}
    return earlier[0].id in lost and 2 * sum(op.id in lost for op in earlier) > len(earlier)


def _distances(recorded: Round, lost: set[str], side: str) -> tuple[float, int]:
    """Return how far from t0 (ms) writes were lost on the allowed side, and how many were lost on the other side.

    A write counts as acknowledged when its operation ends, because only then can the client rely on it.
    """
    lost_writes = [op for op in recorded.written if op.id in lost]
    is_maintenance = any(event.kind == MAINTENANCE for event in recorded.events)
    if is_maintenance:
        return _from_interruptions(recorded, lost_writes), 0
    is_storm = any("waves" in event.data for event in recorded.events)
    if is_storm:
        return _from_nearest_fault(recorded, lost_writes), 0

    # A cloud provider may act long after our command, so the victim's last answer dates the fault better.
    hit_at = recorded.proof.get("last_answer", recorded.hit_at)
    offsets_ms = [milliseconds(op.end - hit_at) for op in lost_writes]  # negative before the fault
    if side == "around":
        return max(map(abs, offsets_ms), default=0.0), 0
    if side == "before":
        servers = {op.server for op in lost_writes}
        surely_dead_at = {server: recorded.killed_at(server) + recorded.unsure for server in servers}
        too_late = sum(op.end > surely_dead_at[op.server] for op in lost_writes)
        return max((-ms for ms in offsets_ms if ms <= 0), default=0.0), too_late
    too_early = sum(ms < -IN_FLIGHT_MS for ms in offsets_ms)
    return max((ms for ms in offsets_ms if ms > 0), default=0.0), too_early


def moments_in(recorded: Round, store: str, *steps: str) -> list[int]:
    """Return when the faults on this store's servers reached one of these steps, such as `bitten`: took effect (ns)."""
    servers = {read.instance for read in recorded.final_reads if read.store == store}
    events = (event for step in steps for event in recorded.faults(step))
    return [event.at for event in events if servers.intersection(event.data.get("victims", ()))]


def _from_nearest_fault(recorded: Round, lost: list[Operation]) -> float:
    """Return how far (ms) writes were lost from the nearest fault in their store; infinite if it had none."""
    hits = {store: moments_in(recorded, store, "bitten") for store in {store_of(op.path) for op in lost}}
    distances = (min((abs(op.end - at) for at in hits[store_of(op.path)]), default=inf) for op in lost)
    return milliseconds(max(distances, default=0))


def _from_interruptions(recorded: Round, lost: list[Operation]) -> float:
    """Return how far (ms) writes were lost from a change of leader, or from the start of an interruption.

    A maintenance has no single moment of a fault. If the store had neither, the distance counts from the round's end.
    """
    stores = {store_of(op.path) for op in lost}
    # The user's application may keep its data in any store, so every path counts if it has lost a write.
    lost_by_application = any(store.startswith(USER_PATH_PREFIX) for store in stores)
    moments = []
    for path in recorded.recorded_paths:
        if store_of(path) in stores or lost_by_application:
            operations = recorded.on(path)
            first_failures = [op for last, op in pairwise(operations) if last.outcome == "ok" and op.outcome != "ok"]
            acknowledged = (op for op in operations if op.writes and op.outcome == "ok")
            first_of_new_leaders = [op for last, op in pairwise(acknowledged) if last.server != op.server]
            moments += [op.start for op in (*first_failures, *first_of_new_leaders)]
    moments = moments or [recorded.events[-1].at]
    distances = (min(abs(op.end - at) for at in moments) for op in lost)
    return max(map(milliseconds, distances), default=0.0)


def _loss_summary(recorded: Round, copies: list[Copy], lost: set[str]) -> str:
    """Say how many writes were lost, which servers still have them, and which other ids are wrong."""
    acknowledged = sum(op.outcome == "ok" and not is_plain(op) for op in recorded.written)
    strange = [f"{len(ids)} {kind} on {copy.instance}" for copy in copies for kind, ids in copy.kinds.items() if ids]
    ways = Counter(way_of(op.path) for op in recorded.written if op.id in lost)
    direct = f" ({ways[DIRECTLY]} {DIRECTLY})" if ways[DIRECTLY] else ""
    total = f"{len(lost)} of {acknowledged} acknowledged writes lost{direct}"
    return "; ".join([total, *whereabouts(copies), *strange])
