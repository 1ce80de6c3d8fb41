"""Checks the round itself: the recording counts, the fault hit, redundancy is back, and the fault is fully undone.

In the timeline, a fault is `injecting`, then `bitten` once it is proven to have taken effect (t0), `reverted` when it
is undone, and `healed` once no trace is left. It has `lapsed` if it ended early, and `residue` is what it left behind.
Its *victims* are the servers that it hits. `recorded.settings` is the content of the round's round.json.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Literal

from chaosblink.history import Event
from chaosblink.judgement.checkers.coverage import coverage, load_gap, too_thin, truncated_files
from chaosblink.judgement.checkers.durability import LEADERS
from chaosblink.judgement.checkers.facts import Fact, What, names, seconds
from chaosblink.judgement.checkers.finding import Finding, Kind, checks, milliseconds, unknown
from chaosblink.judgement.checkers.outage import outage_of
from chaosblink.judgement.checkers.rounds import T0, Round
from chaosblink.recording.files import HISTORY, JOURNAL, TIMELINE


@checks(TIMELINE, kind=Kind.PROOF)
def check(recorded: Round, bound: float) -> Finding:
    """Check that at most `bound` victims lack proof that the fault hit them. Otherwise the finding is unknown."""
    bites = recorded.faults("bitten")
    if not bites:
        return unknown("there is no proof that the fault hit")
    proven_faults = {bite.data.get("id") for bite in bites}
    if failed := [event.data for event in recorded.faults("injecting") if event.data.get("id") not in proven_faults]:
        return unknown(f"no proof that the fault hit: {failed[0].get('fault')} of {failed[0].get('selector')}")
    if lapsed := [event.data for event in recorded.faults("lapsed")]:
        which = f"{lapsed[0]['fault']} of {names(lapsed[0]['victims'])}"
        return unknown(f"something else ended the fault before we did: {which}")
    victims = [str(victim) for victim in recorded.settings.get("victims", [])]
    if not victims:
        return unknown("round.json names no victim")
    hit = {name for bite in bites for name in proven(bite.data.get("proof") or {})}
    unproven = [victim for victim in victims if victim not in hit]
    if len(unproven) > bound:
        return Finding("unknown", len(unproven), f"no proof that the fault hit {names(unproven)}")
    return Finding("pass", len(unproven), f"proven for {names(victims)}")


@checks()
def not_run(_recorded: Round, bound: float | None, why: str) -> Finding:  # noqa: ARG001
    """Stand in for the checker of a promise that cannot be tested on this platform."""
    return Finding("not run", None, why)


def proven(proof: dict[str, Any]) -> list[str]:
    """Return the instances that the proof shows as hit: those whose entry in `victims` has complete evidence."""
    return [str(entry["instance"]) for entry in proof.get("victims", []) if _has_evidence(entry)]


def _has_evidence(entry: dict[str, Any]) -> bool:
    """Return whether an entry has more than the victim's name, and no null, because `gone_at: null` proves nothing."""
    return len(entry) > 1 and all(value is not None for value in entry.values())


@checks(JOURNAL, kind=Kind.SERVICE)
def steady_state(recorded: Round, bound: float) -> Finding:
    """Check that the experiment completed, with at most `bound` steady-state probes outside their tolerance."""
    journal = recorded.journal  # the Chaos Toolkit's record of the experiment
    if not journal:
        return unknown(f"{JOURNAL} is missing")
    states = journal.get("steady_states") or {}
    checks_of_state = [states.get("before"), *(states.get("during") or ()), states.get("after")]
    probes = [probe for one_check in checks_of_state if one_check for probe in one_check.get("probes", ())]
    missed = list(dict.fromkeys(probe["activity"]["name"] for probe in probes if not probe.get("tolerance_met")))
    if len(missed) > bound:
        return Finding.of("fail", len(missed), Fact(What.PROBES_MISSED, ids=missed))
    if journal["status"] != "completed":
        failed = [step["activity"]["name"] for step in journal.get("run", ()) if step.get("status") == "failed"]
        return unknown(f"the experiment was {journal['status']}" + (f"; failed: {names(failed)}" if failed else ""))
    if recorded.rules.own_actions_must_succeed:
        failed = [why for step in journal.get("run", ()) if (why := _why_action_failed(step))]
        if failed:
            return unknown(f"the experiment did not run as written: {names(failed)}")
    if states.get("before") and not (states.get("after") or states.get("during")):
        return unknown("the steady state was not probed again after the fault")
    return Finding("pass", len(missed), f"the experiment ran to its end; probes of its steady state: {len(probes)}")


@checks(TIMELINE)
def residue(recorded: Round, bound: float) -> Finding:
    """Check that `residue` in round.json is empty, and that the timeline last reports the fault as `healed`."""
    left = recorded.settings.get("residue")
    if left is None:
        return unknown("round.json does not say whether the fault is completely undone")
    if len(left) > bound:
        return Finding.of("fail", len(left), Fact(What.RESIDUE, ids=[*map(str, left)]))
    last = [*recorded.faults("healed"), *recorded.faults("residue")]
    if not last:
        return unknown("the end of the fault was not recorded, so it may still be active")
    ended = max(last, key=lambda event: event.at)
    if ended.data["event"] == "residue":
        return Finding.of("fail", 1, Fact(What.NOT_UNDONE, detail=str(ended.data.get("proof") or ended.data)))
    return Finding("pass", len(left), "nothing is left")


@checks(TIMELINE, T0, timing=True, needs_servers=True)
def redundancy(recorded: Round, bound: float, since: Literal["t0", "heal"] = "t0") -> Finding:
    """Check that full redundancy returns within `bound` ms, by `redundant_ms` in round.json and by the timeline.

    The time counts from t0. It counts from the fault's end if `since` is `heal`, or if the fault was held until the
    clients were served. A follower whose final read lacks its leader's writes is not back, whatever it reports.
    """
    if since == "heal":
        if recorded.reverted is None:
            return unknown("the end of the fault was not recorded")
        counts_from = recorded.reverted
    else:
        counts_from = recorded.undone_at or recorded.hit_at  # only a fault that was held has `undone_at`
    fault_ms = milliseconds(counts_from - recorded.hit_at)

    reported_ms = recorded.settings.get("redundant_ms")
    answers = _redundancy_events(recorded)
    last_answer = answers[-1].data if answers else {}
    why = last_answer.get("why") or ""
    is_degraded_at_end = last_answer.get("redundant") is False
    if reported_ms is None:
        if is_degraded_at_end and _watched_ms(recorded) - fault_ms > bound:
            return Finding.of("fail", None, Fact(What.NOT_REDUNDANT, limit_ms=bound, detail=why))
        return unknown(f"full redundancy was not recorded again{why and f': {why}'}")
    if is_degraded_at_end:
        return Finding.of("fail", reported_ms, Fact(What.REDUNDANCY_LOST, ms=reported_ms, detail=why))
    if behind := _left_behind(recorded):
        return behind

    after_t0_ms = max(reported_ms, _regained_ms(answers, recorded.hit_at))
    took_ms = round(max(0.0, after_t0_ms - fault_ms), 1)
    template = " from the end of the fault, which had lasted {}" if fault_ms else ""
    origin = template.format(f"{fault_ms:g} ms")
    if took_ms > bound:
        plain_origin = template.format(seconds(fault_ms))
        fact = Fact(What.REDUNDANT_LATE, ms=took_ms, limit_ms=bound, detail=origin, plain_detail=plain_origin)
        return Finding.of("fail", took_ms, fact)
    return Finding("pass", took_ms, f"full redundancy after {took_ms:g} ms{origin}")


def _left_behind(recorded: Round) -> Finding | None:
    """Return a finding if a follower of the store under fault lacks its leader's writes, or could not be read."""
    reads = {read.instance: read for read in recorded.final_reads if read.store == recorded.store}
    leaders = [read for read in reads.values() if read.role in LEADERS and read.complete]
    hit_the_store_itself = recorded.component == recorded.led  # and not its pooler, say
    if not hit_the_store_itself or len(leaders) != 1:
        return None
    leader = leaders[0]
    acknowledged = {op.id for op in recorded.written if op.outcome == "ok"}
    on_leader = acknowledged.intersection(leader.ids)
    for read in reads.values():
        if not read.complete:
            return unknown(f"{read.instance} was not seen to get the writes of {leader.instance}: {read.why}")
        if missing := on_leader.difference(read.ids, read.removed):
            fact = Fact(What.FOLLOWER_BEHIND, server=read.instance, other=leader.instance, count=len(missing))
            return Finding.of("fail", None, fact)
    return None


def _watched_ms(recorded: Round) -> float:
    """Return how long after t0 (ms) the timeline ends."""
    return milliseconds(recorded.events[-1].at - recorded.hit_at)


def _redundancy_events(recorded: Round) -> list[Event]:
    """Return the faulty component's `redundant` events after t0."""
    t0 = recorded.hit_at
    events = [event for event in recorded.events if event.kind == "redundant" and event.at > t0]
    return [event for event in events if event.data.get("component") == recorded.component]


def _regained_ms(answers: list[Event], t0: int) -> float:
    """Return the ms from t0 until redundancy returned for good; 0 if it was never seen to be lost."""
    denials = [position for position, event in enumerate(answers) if not event.data.get("redundant")]
    return milliseconds(answers[denials[-1] + 1].at - t0) if denials else 0.0


@checks(HISTORY, TIMELINE, T0, sampled=False)
def recording(recorded: Round, bound: float) -> Finding:
    """Check that each path in focus skipped at most `bound` % of its due operations. Otherwise the finding is unknown.

    It is also unknown if too few operations succeeded, if the load is missing or stops early, or if a file does.
    """
    paths = recorded.paths(focus=True)  # the clients' routes to the component under fault
    if not paths:
        return unknown("round.json names no path of the component under fault")
    recovered_at = {path: outage_of(recorded.clients[path], recorded.hit_at).failures.recovered_at for path in paths}
    gaps: list[Fact | str] = [why for path in paths if (why := too_thin(recorded, path, recovered_at[path]))]
    if unloaded := load_gap(recorded):
        gaps.append(unloaded)
    gaps += truncated_files(recorded)

    shares = [coverage(recorded, path, recovered_at[path]).issued_share for path in paths]
    skipped = round(100 * (1 - min(shares)), 1)
    if gaps:
        return Finding.of("unknown", skipped, *gaps)
    if skipped > bound:
        return Finding.of("unknown", skipped, f"{skipped:g} % of due operations were not issued")
    return Finding("pass", skipped, f"{len(paths)} paths checked, at most {skipped:g} % of due operations not issued")


def _why_action_failed(step: Mapping[str, Any]) -> str:
    """Say how an action of the user's has failed. The Chaos Toolkit goes on after it, and ignores an exit code."""
    activity = step["activity"]
    provider = activity.get("provider", {})
    name = activity["name"]
    if activity.get("type") != "action" or provider.get("module", "").startswith("chaosblink."):
        return ""
    if step.get("status") == "failed":
        return f"the action {name} failed"
    if provider.get("type") != "process":
        return ""
    exit_code = (step.get("output") or {}).get("status")
    return f"the action {name} exited with {exit_code}" if exit_code else ""
