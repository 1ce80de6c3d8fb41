"""One round on a described platform: clients start, an agent kills the leader, the store is read and cleaned."""

from __future__ import annotations

import datetime
import json
import random
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from chaosblink import components
from chaosblink.clients.companion import Companion
from chaosblink.clients.described import SERVERS, Identity, Redis
from chaosblink.clients.final_reads import read_servers
from chaosblink.faults.effect import Effect, FaultError
from chaosblink.history import PATIENT, Event, Operation, read_operations, write_lines
from chaosblink.injection import journal
from chaosblink.injection.by_agents import AgentFault
from chaosblink.instances import Instance, PlatformError
from chaosblink.judgement.checkers.durability import durability
from chaosblink.judgement.checkers.rounds import FINAL_READS, HISTORY, TIMELINE
from chaosblink.platforms.kubernetes.api import Away
from chaosblink.platforms.kubernetes.described import DescribedTarget, refuse
from chaosblink.platforms.kubernetes.platform_file import seconds
from chaosblink.platforms.local.bring_up import undisturbed
from chaosblink.runs.described import preflight, roles, routes
from chaosblink.runs.plan import PlannedRound
from chaosblink.runs.round import Calm
from chaosblink.runs.specs import address_book
from chaosblink.runs.streams import FEW, NEEDED, STAYS_UP
from chaosblink.waiting import Timeout, until

LOOK_EVERY_S = 0.5
"""Seconds between two questions for the roles, each of which is a new login."""
STEADY_WITHIN_S = roles.STEADY_WITHIN_S
SETTLES_WITHIN_S = 90.0
"""Seconds for the successes that a recording needs: twice what the slowest path takes."""
CLEAN_WITHIN_S = 45.0
"""Seconds to wait for a leader that removes the scratch data: half of the pod's grace period."""


class DescribedRound:
    """A planned round on a described platform, run once. `about` collects what belongs into its round.json."""

    def __init__(
        self,
        target: DescribedTarget,
        kind: str,
        copies: int,
        run: Path,
        planned: PlannedRound,
        say: Callable[..., None],
    ) -> None:
        self._target, self._kind, self._copies, self._planned, self._say = target, kind, copies, planned, say
        self._folder, self._store = run / planned.folder, routes.store(kind)
        self._spec = routes.clients(target, kind, f"{run.name}-{planned.round}", self._folder)
        self._servers = SERVERS[kind](self._spec, self._store)
        timed = [path for path in self._spec.paths if not path.patient]
        self._focus = {path.path: path.path != "login" or kind == "identity" for path in timed}
        self.about: dict[str, Any] = {"described": True, "residue": [], "redundant_ms": None}
        self.about["patient_paths"] = [path.path for path in self._spec.paths if path.patient]
        self.about["paths"] = {
            path.path: {"interval_ms": path.interval_ms, "deadline_ms": path.deadline_ms, "focus": focus}
            for path, focus in zip(timed, self._focus.values(), strict=True)
        }

    def check(self) -> str:
        """Return the servers' version; PlatformError unless they are steady and accept the file's accounts."""
        found = preflight.examine(self._target, [self._kind])
        refuse(line for each in found.values() for line in each.problems)
        return found[self._kind].version

    def run(self) -> None:
        """Record the round in its folder, which must exist; PlatformError if it ends early."""
        self.about |= {"wall": datetime.datetime.now(datetime.UTC).isoformat(), "monotonic_ns": time.monotonic_ns()}
        self._victim()
        try:
            with address_book(self._target, self._folder) as book:
                told = replace(self._spec, book=book, instances=[*self._target.instances(), *self._aliases()])
                command = [sys.executable, "-m", "chaosblink.clients", str(told.write(self._folder / "workload.json"))]
                with Companion("clients", command, self._folder / "clients.log") as clients:
                    self._baseline(clients)
                    self._kill(self._victim(), clients)
            self._read()
        finally:
            with undisturbed():
                self._clean()

    def _look(self) -> roles.Look:
        seen = roles.look(self._target, self._kind, self._servers, self._copies)
        if self._folder.exists():
            write_lines(self._folder / TIMELINE, seen.events)
        return seen

    def _mark(self, kind: str, at: int = 0, **data: Any) -> None:
        write_lines(self._folder / TIMELINE, [Event(at or time.monotonic_ns(), kind, data)])

    def _aliases(self) -> list[Instance]:
        """Return the servers under the other addresses at which the clients may write."""
        try:
            return self._servers.aliases() if isinstance(self._servers, Redis) else []
        except Exception as error:  # client libraries raise their own types
            raise PlatformError(f"the Sentinels do not name their servers: {roles.one_line(error)}") from None

    def _victim(self) -> Instance:
        """Return the leader, or any identity node; PlatformError unless every server is in service."""
        if (seen := roles.steady(self._look)).amiss:
            raise PlatformError(f"{self._kind} must be healthy before a kill, but {seen.amiss[0]}")
        return random.Random(self._planned.seed).choice(seen.leaders or list(seen.roles))

    def _baseline(self, clients: Companion) -> None:
        def late() -> list[str]:
            self._look()
            paths = [*self._focus, *self.about["patient_paths"]]
            return [path for path in paths if clients.succeeded(path) < (NEEDED if self._focus.get(path) else FEW)]

        with suppress(Timeout):
            until(lambda: clients.ended or not late(), SETTLES_WITHIN_S, "every path works", every=1.0)
        if paths := late():
            errors = [op.reason for op in self._operations() if op.path == paths[0] and op.reason]
            raise PlatformError(f"{paths[0]} does not work before the fault ({errors[-1] if errors else 'too slow'})")
        self._mark("baseline", event="reached")
        threading.Event().wait(self._planned.delay_ms / 1000)  # the planned delay, not a wait for an event

    def _kill(self, instance: Instance, clients: Companion) -> None:
        target, part = self._target, self._target.parts[self._kind]
        if not isinstance(self._servers, Identity):
            [held] = read_servers(self._store, self._servers, {instance: components.ALL[self._kind].leading})
            if not held.ids:
                why = held.why or "correct the selector or the service"
                raise PlatformError(f"the clients' writes were not found on {instance.name}: {why}")
        within = max(seconds(part.back_within), seconds(part.redundant_within))
        fault = AgentFault(target, "kill", within + 2 * SETTLES_WITHIN_S, {})
        pod = target.pod_reference(instance) | {"container": target.member(instance).box, "node": instance.node}
        [life] = target.agent(instance.node).ask("lifetimes", {"pods": [pod]}).result
        victim = replace(journal.victim_of(life), place=life["place"] | pod)
        whom: dict[str, Any] = {"selector": "/".join(self._planned.experiment.split("-")[:2]), "victims": [pod["name"]]}
        label = {"id": "kill", "fault": "kill", **whom}
        self.about |= whom
        self._mark("fault", event="injecting", **label)
        effect = fault.inject([victim])
        self._mark("fault", effect.t0, event="bitten", proof=effect.proof, **label)
        self._say(f"  {instance.name} is killed")
        self._recover(effect, clients, within)
        try:
            fault.revert(effect)
            self._mark("fault", event="healed", **label)
        except FaultError as error:
            self.about["residue"].append(str(error))

    def _recover(self, effect: Effect, clients: Companion, within: float) -> None:
        """Record roles until every server is back and every path is calm, or until the bounds have passed."""
        calm = Calm(clients, {path: FEW + (NEEDED if focus else STAYS_UP) for path, focus in self._focus.items()})

        def over() -> bool:
            quiet, amiss = calm(), self._look().amiss
            self._mark("redundant", component=self._kind, redundant=not amiss, why="; ".join(amiss))
            ms = (time.monotonic_ns() - effect.t0) / 1e6
            self.about["redundant_ms"] = None if amiss else self.about["redundant_ms"] or ms
            return quiet and (not amiss or ms > 1000 * within)

        try:
            until(over, within + SETTLES_WITHIN_S, "every path goes on after the kill", LOOK_EVERY_S)
        except Timeout as timeout:
            self._mark("mark", text=str(timeout))

    def _read(self) -> None:
        reads = []
        if not isinstance(self._servers, Identity):
            with suppress(Away):  # without reads, the verdict is unknown
                reads = read_servers(self._store, self._servers, roles.steady(self._look).roles)
        write_lines(self._folder / FINAL_READS, reads)
        copies = durability(self._operations(), reads, self._store)
        if lost := {copy.instance: copy.lost for copy in copies if copy.lost}:
            (self._folder / "lost.json").write_text(json.dumps(lost, indent=1))

    def _operations(self) -> list[Operation]:
        return read_operations(self._folder / HISTORY) + read_operations(self._folder / PATIENT)

    def _clean(self) -> None:
        def cleaned() -> bool:
            [leader] = self._look().leaders
            self._servers.clean(leader)
            return True

        try:
            until(lambda: self._kind not in routes.SCRATCH or cleaned(), CLEAN_WITHIN_S, "cleaning", every=1.0)
        except Timeout:
            left = f"{routes.SCRATCH[self._kind].format(run=self._spec.run)} in {self._kind}"
            self.about["residue"].append(left)
            self._say(f"  could not remove {left}: remove them yourself")
