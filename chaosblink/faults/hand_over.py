"""Hand-over: the command from a platform file asks a leader to hand over. It runs in the leader's own container."""

from __future__ import annotations

import shlex
import time

from chaosblink import components
from chaosblink.faults.effect import Effect, FaultError, Victim
from chaosblink.faults.pods import PodFault

ENDS_WITHIN_S = 120.0


class HandOver(PodFault):
    """t0 is when the command was sent. `{leader}` and `{follower}` in it stand for the names of pods."""

    def inject(self, victims: list[Victim]) -> Effect:
        """Run the command and wait for its end. The caller checks which server leads afterwards."""
        [victim] = victims
        kind = victim.place["component"]
        component = components.of(self._target, kind)
        if not (command := self._target.settings[kind].get("hand_over")):
            raise FaultError(f"the platform file names no command for it: add {kind}.hand_over")
        leader = next(each for each in component.instances() if each.name == victim.instance)
        follower = next(each.name for each in component.instances() if each != leader and component.healthy(each))
        words = [word.replace("{leader}", leader.name).replace("{follower}", follower) for word in shlex.split(command)]
        asked = time.monotonic_ns()
        self._target.output_of(leader, words, within=ENDS_WITHIN_S)
        proof = {"instance": victim.instance, "signalled": asked, "command_ended": time.monotonic_ns()}
        return Effect("switchover", victims, asked, {"victims": [proof]})

    def residue(self, victims: list[Victim]) -> list[str]:  # noqa: ARG002
        """Return nothing: no process is held and no packet dropped."""
        return []
