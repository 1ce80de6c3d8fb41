"""Checks the round itself: its fault hit, the fault is fully undone, and its recording is dense enough to count."""

from __future__ import annotations

from typing import Any

from chaosblink.judgement.checkers.client_outage import outage_of
from chaosblink.judgement.checkers.coverage import (
    count_operations,
    describe_truncated_files,
    why_load_is_unproven,
    why_too_few_operations,
)
from chaosblink.judgement.checkers.facts import Fact, What, join_names
from chaosblink.judgement.checkers.finding import Finding, Kind, checks, unknown
from chaosblink.judgement.checkers.rounds import T0, Round
from chaosblink.recording.files import HISTORY, TIMELINE


@checks(TIMELINE, kind=Kind.PROOF)
def check(recorded: Round, bound: float) -> Finding:
    """Check that at most `bound` victims lack proof that the fault hit them. Otherwise the finding is unknown."""
    # First, each fault of the round must have taken effect, and must have lasted until we undid it.
    took_effect = recorded.fault_events("bitten")
    if not took_effect:
        return unknown("there is no proof that the fault hit")
    proven_faults = {event.data.get("id") for event in took_effect}
    failed = [event.data for event in recorded.fault_events("injecting") if event.data.get("id") not in proven_faults]
    if failed:
        return unknown(f"no proof that the fault hit: {failed[0].get('fault')} of {failed[0].get('selector')}")
    if lapsed := [event.data for event in recorded.fault_events("lapsed")]:
        which = f"{lapsed[0]['fault']} of {join_names(lapsed[0]['victims'])}"
        return unknown(f"something else ended the fault before we did: {which}")

    # Then the faults' proofs must have evidence for each victim.
    victims = [str(victim) for victim in recorded.settings.get("victims", [])]
    if not victims:
        return unknown("round.json names no victim")
    hit = {name for event in took_effect for name in proven_victims(event.data.get("proof") or {})}
    unproven = [victim for victim in victims if victim not in hit]
    if len(unproven) > bound:
        return Finding("unknown", len(unproven), f"no proof that the fault hit {join_names(unproven)}")
    return Finding("pass", len(unproven), f"proven for {join_names(victims)}")


@checks()
def not_run(_recorded: Round, bound: float | None, why: str) -> Finding:  # noqa: ARG001
    """Stand in for the checker of a promise that cannot be tested on this platform."""
    return Finding("not run", None, why)


def proven_victims(proof: dict[str, Any]) -> list[str]:
    return [str(entry["instance"]) for entry in proof.get("victims", []) if _has_evidence(entry)]


def _has_evidence(entry: dict[str, Any]) -> bool:
    """Return whether an entry has evidence beside the victim's name, as `{"instance": "vault-0", "gone_at": 123}` has.

    A null in it means that the effect was not seen.
    """
    return len(entry) > 1 and all(value is not None for value in entry.values())


@checks(TIMELINE)
def residue(recorded: Round, bound: float) -> Finding:
    """Check that `residue` in round.json is empty, and that the timeline last reports the fault as `healed`."""
    leftovers = recorded.settings.get("residue")
    if leftovers is None:
        return unknown("round.json does not say whether the fault is completely undone")
    if len(leftovers) > bound:
        return Finding.of("fail", len(leftovers), Fact(What.RESIDUE, ids=[*dict.fromkeys(map(str, leftovers))]))
    endings = [*recorded.fault_events("healed"), *recorded.fault_events("residue")]
    if not endings:
        return unknown("the end of the fault was not recorded, so it may still be active")
    last_ending = max(endings, key=lambda event: event.at)
    if last_ending.data["event"] == "residue":
        return Finding.of(
            "fail", 1, Fact(What.NOT_UNDONE, detail=str(last_ending.data.get("proof") or last_ending.data))
        )
    return Finding("pass", len(leftovers), "nothing is left")


@checks(HISTORY, TIMELINE, T0, sampled=False)
def recording(recorded: Round, bound: float) -> Finding:
    """Check that each path in focus skipped at most `bound` % of its due operations. Otherwise the finding is unknown.

    It is also unknown if too few operations succeeded, the load is missing or stops early, or a file is cut short.
    """
    paths = recorded.paths(focus=True)
    if not paths:
        return unknown("round.json names no path of the component under fault")
    recovered_at = {path: outage_of(recorded.clients[path], recorded.fault_at).failures.recovered_at for path in paths}
    gaps: list[Fact | str] = [
        why for path in paths if (why := why_too_few_operations(recorded, path, recovered_at[path]))
    ]
    if load_problem := why_load_is_unproven(recorded):
        gaps.append(load_problem)
    gaps += describe_truncated_files(recorded)

    shares = [count_operations(recorded, path, recovered_at[path]).issued_share for path in paths]
    skipped_percent = round(100 * (1 - min(shares)), 1)
    if gaps:
        return Finding.of("unknown", skipped_percent, *gaps)
    if skipped_percent > bound:
        return Finding.of("unknown", skipped_percent, f"{skipped_percent:g} % of due operations were not issued")
    return Finding(
        "pass",
        skipped_percent,
        f"{len(paths)} paths checked, at most {skipped_percent:g} % of due operations not issued",
    )
