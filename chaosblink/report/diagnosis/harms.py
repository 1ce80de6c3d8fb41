"""Words the headline of a diagnosis, such as `writes were down for 16 s (limit 6 s)`.

A promise's own sentence says what should have happened. This says what happened instead, by the promise's checker.
"""

from __future__ import annotations

from collections.abc import Sequence

from chaosblink.history import OWN_PATH, kind_of, store_of
from chaosblink.judgement.checkers.coverage import LOGIN
from chaosblink.judgement.checkers.facts import What, names, seconds
from chaosblink.judgement.impact.downtime import downtimes
from chaosblink.judgement.impact.measured import total
from chaosblink.judgement.impact.stages import victims_of
from chaosblink.recording.verdicts import Verdict
from chaosblink.report.cells import AFTER, allowed_loss
from chaosblink.report.rounds.figures import RoundFigures
from chaosblink.report.wording import counted

READS = {"reads_in_order": "reads were stale", "transfers": "transactions were not serializable"}
DATA = {
    "durability": "{loss}",
    "bounded_loss": "{loss}",
    "single_leader": "two leaders accepted writes",
    "steps_down": "the old leader did not step down in time",
    **READS,
}
"""The harm by checker. In each of these tables, the first one that is broken makes the headline."""
SERVICE = {
    "served_without": "there was no service without {victims}",
    **dict.fromkeys(("outage", "after_heal", "each_outage"), "{clients} {down}"),
    **dict.fromkeys(("applications", "each_stock_outage"), "client libraries{libraries} {down}"),
    "total_outage": "the interruptions added up to more than allowed",
    "logins": "logins failed, although none may",
    "recovers_unaided": "service did not recover by itself",
    "normal_service": "service stayed worse than before the fault",
}
LEADERS = dict.fromkeys(("failover", "leader_stays"), "the leader changed more often than allowed")
SERVERS = {"redundancy": "a server {back}"}


def harm(broken: Verdict, rounds: Sequence[RoundFigures]) -> str:
    """Return the harm as a clause, with the figure that broke the limit."""
    limit = seconds(broken.bound)
    took = f"{seconds(broken.worst)}{AFTER.get(broken.checker, '')} (limit {limit})"
    late = [fact for fact in broken.facts if not fact.is_about(What.UNUSED_LIBRARY)]
    libraries = list(dict.fromkeys(kind_of(client) for fact in late for client in fact.clients))
    worst_facts = [fact for fact in broken.facts if fact.ms == broken.worst]
    is_unsteady = worst_facts and all(fact.is_about(What.UNSTEADY) for fact in worst_facts)
    down = f"did not recover for good within {limit}" if is_unsteady else f"were down for {took}"
    return (DATA | SERVICE | LEADERS | SERVERS)[broken.checker].format(
        loss=_loss(broken, rounds) if broken.checker in DATA else "",
        victims=names(sorted({name for one in rounds for name in victims_of(one.recorded)})),
        clients=_clients(broken, rounds),
        libraries=f" ({names(libraries)})" if libraries else "",
        down=down if broken.has_every_figure else f"did not recover (limit {limit})",
        back=f"was missing for {took}" if broken.exceeds_bound else f"was not back in service within {limit}",
    )


def _clients(broken: Verdict, rounds: Sequence[RoundFigures]) -> str:
    if own := [store_of(path).removeprefix(OWN_PATH) for path in broken.terms.paths if path.startswith(OWN_PATH)]:
        return f"requests to {names(own)}"
    if LOGIN not in broken.terms.paths:
        return "reads" if all(path.endswith("/read") for path in broken.terms.paths) else "writes"
    return "logins" if len(broken.terms.paths) == 1 or downtimes([broken], rounds)[0].in_time else "writes or logins"


def _loss(broken: Verdict, rounds: Sequence[RoundFigures]) -> str:
    chosen = broken.terms.stores or "all"
    stores = total([each for one in rounds for each in one.stores if each.store in one.recorded.stores(chosen)])
    where = f" by {chosen.removeprefix(OWN_PATH)}" if chosen.startswith(OWN_PATH) else ""
    terms = f" (allowed: {allowed_loss(broken)})" if broken.checker == "bounded_loss" else ""
    counts = [
        (stores.lost, "acknowledged write", f"lost{where}{terms}"),
        (stores.phantom, "write", "stored although refused or never sent"),
        (stores.duplicate, "write", "stored twice"),
    ]
    clauses = [
        f"{counted(count, noun)} {'was' if count == 1 else 'were'} {fate}" for count, noun, fate in counts if count
    ]
    return ", and ".join(clauses) or (
        "existing data has vanished"
        if broken.facts_about(What.VANISHED)
        else "a server's data differs from what was acknowledged"
    )
