"""Turns a round's age into named switches, so that a stored run keeps its verdicts and its signature.

A round is the recording of one fault. It may be judged again by a later release, whose rules have changed. The checkers
therefore ask these switches which rules the round's own release had. A promise is a bound that the platform must keep,
and a late time is `not timed`, instead of a failure, if a slow machine explains it.

To add a rule that would change a stored verdict, add a switch with the next release, and raise CURRENT_RELEASE.
"""

from __future__ import annotations

from dataclasses import dataclass

from chaosblink.recording.round_facts import RoundFacts

CURRENT_RELEASE = (0, 8)
"""The release that a new round states as `rules` in round.json."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RoundRules:
    """The rules of judgement that do not apply to every stored round. All of them apply to a new one."""

    slow_stretches: bool = False
    """A late time is judged by when the machine was slow. Otherwise, it is judged by its speed before the fault."""
    total_loss_fails: bool = False
    """Losing most writes, back to the first, breaks even a promise that allows some loss."""
    staying_down_fails: bool = False
    """A slow machine does not excuse service that stays down after the machine is quick again."""
    failed_baseline_excuses: bool = False
    """The fault is not blamed for failures that the platform already had before it."""
    confined_to_its_set: bool = False
    """If a product has several replica sets, a fault in one of them proves nothing about another."""
    refusing_is_down: bool = False
    """An application that refuses every request from the fault on is down, and our credentials are not blamed."""
    full_cores_excuse: bool = False
    """A late time is not timed if the cores were full before the fault."""
    own_actions_must_succeed: bool = False
    """An experiment has not run to its end if one of the user's own actions has failed."""
    counts_held_requests: bool = False
    """A promise limits the outage, which includes held requests. Otherwise, it limits only the time with failures."""
    short_windows: bool = False
    """Ten good operations in 3 s prove a client's service, unless it is in doubt. Otherwise, a whole window must."""
    timeouts_are_relapses: bool = False
    """Timeouts that keep coming after the recovery break a promise, unless other services have them too."""

    @classmethod
    def of(cls, facts: RoundFacts) -> RoundRules:
        """Return the rules for the round with this round.json."""
        release = _release(facts)
        return cls(
            slow_stretches=release >= (0, 2),
            total_loss_fails=release >= (0, 5),
            staying_down_fails=release >= (0, 5),
            failed_baseline_excuses=release >= (0, 5),
            confined_to_its_set=release >= (0, 5),
            refusing_is_down=release >= (0, 7),
            full_cores_excuse=release >= (0, 8),
            own_actions_must_succeed=release >= (0, 8),
            counts_held_requests=release >= (0, 8),
            short_windows=release >= (0, 8),
            timeouts_are_relapses=release >= (0, 8),
        )


def _release(facts: RoundFacts) -> tuple[int, int]:
    """Return the release that a round states. Early ones state none, so a key that they introduced gives them away."""
    match facts.get("rules"):
        case [int(major), int(minor)]:
            return major, minor
    if "rules" in facts:  # a damaged value must not choose laxer rules
        return CURRENT_RELEASE
    if "locust_rate" in facts:
        return 0, 5
    return (0, 2) if "machine_watched" in facts else (0, 1)
