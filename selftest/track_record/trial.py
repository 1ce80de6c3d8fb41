"""A few servers from the chart's files, with the suite's own writers, observer, faults and checkers."""

from __future__ import annotations

import json
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any

from blinkchamber.local.target import LocalTarget
from chaosblink import components, faults
from chaosblink.clients.final_reads import read_all_stores
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.clients.workload import BYSTANDER_DEADLINE_MS
from chaosblink.faults.effect import snapshot_victim
from chaosblink.history import Event, append_records, read_operations
from chaosblink.instances import Instance
from chaosblink.judgement import promises
from chaosblink.judgement.checkers import get_checker
from chaosblink.judgement.checkers.finding import Finding
from chaosblink.observer.spec import ObserverSpec
from chaosblink.products.postgresql.route import PostgresqlRoute
from chaosblink.products.redis.route import RedisRoute
from chaosblink.recording import round_folder
from chaosblink.recording.files import FINAL_READS, HISTORY, TIMELINE
from chaosblink.system.child_process import ChildProcess
from chaosblink.waiting import Timeout, until

WITHIN_S = 90.0
"""Seconds for a step that must succeed with both configurations."""
INTERVAL_MS = 40
SUCCESSES = 100
"""Operations in a row after which a path counts as working."""


def watch(condition: Callable[[], object], seconds: float) -> None:
    """Wait for what only one of the two configurations does; a checker judges the result."""
    with suppress(Timeout):
        until(condition, seconds, "", every=0.5)


class Trial:
    """One entry with one configuration, recorded in `folder` like a round."""

    def __init__(self, target: LocalTarget, bad: bool, folder: Path) -> None:
        self.target, self.folder, self._bad = target, folder, bad
        self.children = ExitStack()
        self.settings: dict[str, Any] = {}
        """The contents of round.json."""
        self.told: list[str] = []
        """Lines for the summary."""

    def misconfigure(self, file: str, ours: str, bad: str) -> None:
        """Replace a text in the servers' copy of a file of the chart, for the bad configuration only."""
        copy = self.target.state / "files" / file
        text = copy.read_text()
        assert ours in text, f"platform/chart/files/{file} no longer contains {ours!r}: update this entry"
        if self._bad:
            copy.write_text(text.replace(ours, bad))

    def start(self, *names: str) -> None:
        """Start every instance of these components."""
        for name in names:
            for instance in self.target.instances(name):
                self.target.start(instance)

    def component(self, name: str) -> Any:
        """Return the suite's view of a component: its roles and clients."""
        return components.for_target(self.target, name)

    def until_redundant(self, name: str) -> None:
        """Wait until the component can lose an instance."""

        def redundant() -> bool:
            found = self.component(name).whole()
            assert found.ok, found.why
            return True

        until(redundant, WITHIN_S, f"{name} is redundant", every=1)

    def leads(self, instance: Instance) -> bool:
        """Return whether the server says that it takes writes."""
        return self.component(instance.component).role(instance) in components.LEADER_ROLES

    def write(self, path: str, *patient: PathSpec) -> None:
        """Start the suite's writer through PgPool or the Sentinels, and any patient ones; wait for its baseline."""
        pgpool = self.target.instances("pgpool")[0]
        for name in ("chaos-role-id", "chaos-secret-id"):  # the services name them, but Vault was never set up
            self.target.secret_file("redis-password").with_name(name).touch(0o600)
        self._spec = Spec(
            "track-record",
            str(self.folder),
            [PathSpec(path, INTERVAL_MS, BYSTANDER_DEADLINE_MS, connections=4), *patient],
            self.target.instances(),
            services=self.target.services(),
        ).using(
            PostgresqlRoute(pgpool.address, pgpool.port, str(self.target.secret_file("chaos-password"))),
            RedisRoute(str(self.target.secret_file("redis-password"))),
        )
        self.settings["paths"] = {path: {"focus": True, "interval_ms": INTERVAL_MS}}
        self._accompany("clients", self._spec)
        until(self.writes_succeed, WITHIN_S, f"{path} has its baseline", every=0.5)

    def writes_succeed(self, since: int = 0) -> bool:
        """Return whether the latest writes since this moment (ns) succeeded, enough of them for a round to count."""
        operations = sorted(read_operations(self.folder / HISTORY), key=lambda op: op.start)
        return sum(op.outcome == "ok" and op.start > since for op in operations[-SUCCESSES:]) == SUCCESSES

    def observe_postgresql(self) -> None:
        """Start the suite's observer, and wait until it has seen the primary."""
        password, servers = str(self.target.secret_file("chaos-password")), self.target.instances("postgresql")
        self._accompany("observer", ObserverSpec(str(self.folder), [], servers, files={"chaos-password": password}))
        until(lambda: '"primary"' in (self.folder / TIMELINE).read_text(), WITHIN_S, "the primary is observed")

    def _accompany(self, name: str, spec: Spec | ObserverSpec) -> None:
        command = [sys.executable, "-m", f"chaosblink.{name}", str(spec.write(self.folder / f"{name}.json"))]
        self.children.enter_context(ChildProcess(name, command, self.folder / f"{name}.log"))

    @contextmanager
    def fault(self, name: str, victim: Instance, **arguments: Any) -> Iterator[int]:
        """Hold one of the suite's faults, and yield when it hit (ns). The first fault is the one that is judged."""
        fault = faults.create(name, self.target, **arguments)
        effect = fault.inject([snapshot_victim(self.target, victim)])
        self.hit(victim, effect.t0, effect.proof)
        yield effect.t0
        fault.revert(effect)
        self.event("fault", event="reverted")
        until(lambda: not fault.residue(effect.victims), WITHIN_S, f"nothing of the {name} is left")

    def hit(self, victim: Instance, at: int, proof: dict[str, Any]) -> None:
        """Record that a fault took effect."""
        self.settings.setdefault("component", victim.component)
        self.event("fault", at, event="bitten", proof=proof)

    def event(self, kind: str, at: int = 0, **data: Any) -> None:
        """Add to the timeline; by default, at the current time."""
        append_records(self.folder / TIMELINE, [Event(at or time.monotonic_ns(), kind, data)])

    def read_back(self) -> None:
        """Wait for the recovery, stop the writer, and record what every server holds."""
        self.until_redundant(self.settings["component"])
        self.children.close()
        append_records(self.folder / FINAL_READS, read_all_stores(self._spec))

    def judge(self, promise_id: str) -> Finding:
        """Stop recording, and apply the checker and bound of a promise to the paths that were written."""
        self.children.close()
        (self.folder / "round.json").write_text(json.dumps(self.settings))
        promise = {each.id: each for each in promises.load()}[promise_id]
        paths = {"paths": [*self.settings["paths"]]} if "paths" in promise.arguments else {}
        return get_checker(promise.checker)(round_folder.load(self.folder), promise.bound, **promise.arguments | paths)

    def refused_with(self, reason: str) -> bool:
        """Return whether a write failed for this reason."""
        return any(op.reason == reason for op in read_operations(self.folder / HISTORY))

    def logged(self, component: str, text: str) -> bool:
        """Return whether an instance of the component has logged this text."""
        return any(text in self.target.log(instance) for instance in self.target.instances(component))

    def expect(self, finding: Finding, symptom: bool) -> None:
        """Require a pass with our configuration, and with the bad one a failure that has the entry's own symptom."""
        self.told.insert(0, f"{finding.verdict}: {finding.why}")
        assert finding.verdict == ("fail" if self._bad else "pass"), f"{finding.why} (see {self.folder})"
        assert symptom or not self._bad, f"it failed, but for another reason: {finding.why} (see {self.folder})"
