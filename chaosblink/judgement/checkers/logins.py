"""Checks that logins stay available, and that the clients of other stores see no failure.

t0 is the moment at which the fault took effect. A path is one client's route to one store, such as `vault/fresh`. An
operation is bad if it fails or is too slow.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from chaosblink.history import LOCUST, Operation, store_of
from chaosblink.judgement.checkers.coverage import too_thin
from chaosblink.judgement.checkers.facts import NAMED, Errors, Fact, What
from chaosblink.judgement.checkers.finding import Finding, Kind, checks, unknown
from chaosblink.judgement.checkers.outage import outage_of, worst
from chaosblink.judgement.checkers.rounds import T0, Round
from chaosblink.recording.clients import Client
from chaosblink.recording.files import HISTORY, TIMELINE

PATH = "login"
LONGEST_DOUBT_NS = 200_000_000
"""The most uncertainty about t0 that we allow for. It excuses one login, or four writes on a 50 ms path."""


@dataclass(frozen=True, slots=True)
class Logins:
    """The logins of a round. Bad logins that were open at t0 are `in_flight` and excused; the others are `failed`."""

    attempted: int
    failed: list[Operation]
    in_flight: list[Operation]

    @property
    def availability(self) -> float:
        """The share of logins that succeeded. Logins that failed in flight lower it too."""
        return 1 - (len(self.failed) + len(self.in_flight)) / self.attempted if self.attempted else 0.0


@checks(HISTORY, TIMELINE, T0, kind=Kind.FAILURES)
def check(recorded: Round, bound: float) -> Finding:
    """Check that at most `bound` logins and at most `bound` Locust requests were bad, except those in flight at t0."""
    return worst([_served(recorded, client, bound) for client in recorded.users_of(PATH)])


def _served(recorded: Round, client: Client, bound: float) -> Finding:
    counted, what = logins(recorded, client.path), "requests of Locust" if client.path == LOCUST else "logins"
    if len(counted.failed) > bound:
        count, errors = len(counted.failed), error_codes(counted.failed)
        fact = Fact(What.LOGINS_FAILED, [client.title], count=count, of=counted.attempted, errors=errors, detail=what)
        return Finding.of("fail", count, fact)
    if thin := too_thin(recorded, client.path, recorded.hit_at):
        return unknown(thin)
    in_flight = f"{len(counted.in_flight)} failed in flight"
    why = f"{counted.attempted} {what}, {in_flight}, availability {counted.availability:.3%}"
    if client.blind_ms:
        return Finding.of("not timed", len(counted.failed), why, Fact(What.SPARSE, ms=client.blind_ms, detail="they"))
    return Finding("pass", len(counted.failed), why)


def logins(recorded: Round, path: str = PATH) -> Logins:
    """Split a round's bad logins into those in flight and the others. The path `LOCUST` selects Locust's requests.

    The victim dies between the events `injecting` and `bitten`, and a login that was open in that span was in flight.
    If a fault's first steps cannot affect logins, the span starts at `begun_at` in its proof.
    """
    t0 = recorded.t0 or 0
    begun = next((event.at for event in recorded.faults("injecting") if event.at <= t0), t0)
    stated_starts = [
        (event.data.get("proof") or {}).get("begun_at") for event in recorded.faults("bitten") if event.at == t0
    ]
    begun = max([begun, *[at for at in stated_starts if at is not None and at <= t0]])
    attempted = recorded.users_of(path)[0].operations
    failed = [op for op in attempted if op.outcome != "ok"]
    latest = t0 + _doubt(recorded)
    in_flight = [op for op in failed if op.start <= latest and op.end >= begun]
    return Logins(len(attempted), [op for op in failed if op.start > latest or op.end < begun], in_flight)


def _doubt(recorded: Round) -> int:
    """Return how long after t0 the victim may still have lived (ns).

    An agent's clock is only known roughly, and the processes of a killed node end one after another.
    """
    if not recorded.proof.get("agents"):
        return 0
    dying = [
        each["gone_at"] - each["first_gone_at"] for each in recorded.proof.get("victims", ()) if "first_gone_at" in each
    ]
    return int(min(max([recorded.unsure, *dying]), LONGEST_DOUBT_NS))


@checks(HISTORY, TIMELINE, T0, kind=Kind.FAILURES)
def steady(recorded: Round, bound: float, paths: Sequence[str]) -> Finding:
    """Check that at most `bound` operations begun after t0 were bad, summed over `paths`."""
    paths = [recorded.named(path) for path in paths]
    t0 = recorded.hit_at + _doubt(recorded)
    outages = [outage_of(recorded.users_of(path)[0], t0) for path in paths]
    failed = sum(each.failed for each in outages)
    if failed > bound:
        counts = ", ".join(f"{each.failed} of {each.operations} on {each.path}" for each in outages if each.failed)
        operations = (op for path in paths for op in recorded.users_of(path)[0].operations if op.start > t0)
        fact = Fact(What.OPERATIONS_FAILED, count=failed, errors=error_codes(operations), detail=counts)
        return Finding.of("fail", failed, fact)
    thin = [reason for path in paths if (reason := too_thin(recorded, path, t0))]
    if thin:
        return unknown("; ".join(thin))
    return Finding("pass", failed, f"{len(paths)} paths, longest outage {max(each.ms for each in outages):g} ms")


@checks(HISTORY, TIMELINE, T0, kind=Kind.FAILURES)
def bystanders(recorded: Round, bound: float) -> Finding:
    """Check that at most `bound` operations begun after t0 were bad on the stores that the fault did not hit."""
    others = recorded.stores("bystanders")
    paths = [path for path in recorded.paths() if store_of(path) in others]
    if not paths:
        return unknown("round.json names no path on another store")
    return steady(recorded, bound, paths)


def error_codes(operations: Iterable[Operation]) -> list[Errors]:
    """Count the bad operations by their reason, the commonest first."""
    codes = Counter(op.reason or op.outcome for op in operations if op.outcome != "ok")
    return [Errors(count, code) for code, count in codes.most_common(NAMED)]
