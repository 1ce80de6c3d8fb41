"""Stop: shut an instance down in order (SIGTERM) and keep it down until the fault is reverted."""

from __future__ import annotations

import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

from chaosblink._traits import Traits
from chaosblink.faults.effect import Effect, FaultError, Needs, Victim, alive, pairs
from chaosblink.platforms import Instance, processes
from chaosblink.platforms.interface import Supervised
from chaosblink.waiting import until

SHUTDOWN_S = 30.0
"""A supervisor sends SIGTERM, waits (10 s locally, 30 s by a kubelet's default) and then kills."""


class Stop:
    """Orderly shutdown, no restart. t0 is when the first victim's main process was seen gone."""

    needs = Needs.PROCESSES
    traits = Traits(removes="server", builds_on=("stop",), basic=True)

    def __init__(self, target: Supervised) -> None:
        self._target = target

    def inject(self, victims: list[Victim]) -> Effect:
        """Stop every victim at the same time and return once all are down."""
        asked = time.monotonic_ns()
        with ThreadPoolExecutor(max_workers=len(victims)) as pool:
            proofs = list(pool.map(lambda pair: self._stop(*pair), pairs(self._target, victims)))
        return Effect("stop", victims, min(p["gone_at"] for p in proofs), {"asked": asked, "victims": proofs})

    def revert(self, effect: Effect) -> None:
        for victim, instance in pairs(self._target, effect.victims):
            self._target.start(instance)
            until(partial(alive, self._target, instance), 10, f"{victim.instance} is started")

    def residue(self, victims: list[Victim]) -> list[str]:
        return [f"{v.instance} is down" for v, each in pairs(self._target, victims) if not alive(self._target, each)]

    def _stop(self, victim: Victim, instance: Instance) -> dict[str, Any]:
        main = {victim.pid: victim.processes[victim.pid]}
        with processes.held(main) as handles, ThreadPoolExecutor(max_workers=1) as watcher:
            if not handles:
                raise FaultError(f"stop: {victim.instance} ended before it was stopped")
            end = watcher.submit(processes.ends, handles, SHUTDOWN_S)
            self._target.stop(instance)
            gone = end.result()
        if victim.pid not in gone or self._target.lifetime(instance) is not None:
            raise FaultError(f"stop: {victim.instance} is still up")
        return {**victim.life, "gone_at": gone[victim.pid]}
