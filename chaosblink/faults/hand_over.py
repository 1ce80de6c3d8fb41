"""Hand-over: the command from the description asks a leader to hand over. It runs in the leader's own container."""

from __future__ import annotations

import shlex
import time
from typing import Any

from chaosblink import components
from chaosblink.faults.effect import Effect, Victim
from chaosblink.faults.pods import PodFault
from chaosblink.faults.switchover import way_to_hand_over

ENDS_WITHIN_S = 120.0


class HandOver(PodFault):
    """t0 is when the command was sent. `{leader}` and `{follower}` in it stand for the names of pods."""

    def inject(self, victims: list[Victim]) -> Effect:
        """Run the command and wait for its end. The caller checks which server leads afterwards."""
        return handed_over(self._target, victims)

    def residue(self, victims: list[Victim]) -> list[str]:  # noqa: ARG002
        """Return nothing: no process is held and no packet dropped."""
        return []


def handed_over(target: Any, victims: list[Victim]) -> Effect:
    """Run the command beside the leader, with the target's `output_of`."""
    [victim] = victims
    kind = victim.place["component"]
    component = components.of(target, kind)
    command = way_to_hand_over(target, kind)
    leader = next(each for each in component.instances() if each.name == victim.instance)
    follower = next(each.name for each in component.instances() if each != leader and component.healthy(each))
    words = [word.replace("{leader}", leader.name).replace("{follower}", follower) for word in shlex.split(command)]
    asked = time.monotonic_ns()
    target.output_of(leader, words, within=ENDS_WITHIN_S)
    proof = {"instance": victim.instance, "signalled": asked, "command_ended": time.monotonic_ns()}
    return Effect("switchover", victims, asked, {"victims": [proof]})
