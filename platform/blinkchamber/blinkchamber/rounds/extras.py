"""What a round does on BlinkChamber beyond what every platform gets."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from functools import cached_property
from pathlib import Path
from typing import Any

from blinkchamber.clients import routes
from blinkchamber.components import identity
from chaosblink.clients.extras import Extras
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.clients.workload import BYSTANDER_DEADLINE_MS
from chaosblink.history import EDGE_REDIS, append_records
from chaosblink.instances import Services
from chaosblink.recording.files import EVENT_READS, METRICS
from chaosblink.system.child_process import ChildProcess
from chaosblink.waiting import until

MOVE_CONTROL_MODULE = "blinkchamber.cluster.move_to_worker"
MOVED_WITHIN_S, ENDED_WITHIN_S = 600.0, 60.0
"""Seconds for a move, and then for its process to end."""
EVENT_INTERVAL_MS, EVENT_DEADLINE_MS = 200, 20000
"""Milliseconds between two events, and for which the delivery of each is awaited."""
EDGE_PATH_INTERVALS_MS = dict.fromkeys(
    ("vault/persistent", "vault/fresh", "postgresql/persistent", "postgresql/fresh"), 100
)
"""All paths through the edge besides logins and its Redis entrance, at most as often as in that store's own
experiments."""
NODE_PATH_INTERVALS_MS = {
    **dict.fromkeys(("postgresql/persistent", "postgresql/fresh", "vault/persistent", "vault/fresh"), 100),
    **{f"redis-{number}/{kind}": 100 for number in (1, 2, 3) for kind in ("persistent", "read")},
}
"""For node faults every store is under fault, each at a rate that the machine can sustain for all of them."""


def special_paths(component: str, whole_node: bool = False) -> list[PathSpec]:
    if whole_node:
        return [PathSpec(path, interval, BYSTANDER_DEADLINE_MS) for path, interval in NODE_PATH_INTERVALS_MS.items()]
    if component == "eventrelay":
        return [PathSpec("eventrelay/persistent", EVENT_INTERVAL_MS, EVENT_DEADLINE_MS)]
    if component == "edge":
        through = {**EDGE_PATH_INTERVALS_MS, f"{EDGE_REDIS}/fresh": 50}
        return [PathSpec(path, interval, BYSTANDER_DEADLINE_MS) for path, interval in through.items()]
    return []


class PlatformExtras(Extras):
    """The Chaos Toolkit's probes need only the users, so the other modules are imported on demand."""

    @cached_property
    def servers_move(self) -> bool:
        return self.target.kind != "local"

    @cached_property
    def secrets(self) -> str:
        return str(self.target.secret_file("user-password").parent)

    @cached_property
    def ca_file(self) -> str:
        return str(self.target.ca_file)

    def background(self) -> list[str]:
        # A server with the key `part` belongs to an optional part of the platform.
        optional = [name for name, server in self.target.settings.get("servers", {}).items() if server.get("part")]
        return ["edge", "eventrelay", *optional]

    def cores_under_load(self) -> float:
        from chaosblink.runs.run_rates import LOGINS_PER_SECOND

        values = self.target.settings
        if identity.logs_in_through_forms(values):
            return identity.CORES_WITH_ZITADEL + LOGINS_PER_SECOND * identity.LOGIN_V2_S
        return identity.CORES_WITH_ZITADEL if identity.runs_real_zitadel(values) else identity.CORES_WITH_STAND_IN

    def services(self) -> Services:
        return self.target.services() | routes.services_of_users(self.target)

    def focus_paths(self, component: str, whole_node: bool) -> list[PathSpec]:
        return special_paths(component, whole_node)

    def prepare(self, controls: list[dict[str, Any]], folder: Path) -> bool:
        """Run the experiment's controls that move victims to workers, and return whether it has any.

        PlatformError if a move fails.
        """
        providers = [control.get("provider", {}) for control in controls]
        moves = [each for each in providers if each.get("module") == MOVE_CONTROL_MODULE]
        for provider in moves:
            command = [sys.executable, "-P", "-m", MOVE_CONTROL_MODULE, json.dumps(provider.get("arguments", {}))]
            folder.mkdir(exist_ok=True)
            self._move(command, folder / "moves.log")
        return bool(moves)

    def _move(self, command: list[str], log: Path) -> None:
        with ChildProcess("the move to a worker", command, log, {"CHAOSBLINK_PLATFORM": self.target.name}) as move:
            until(lambda: move.ended, MOVED_WITHIN_S, "the victims are on workers", every=0.2)
            exit_code = move.wait(ENDED_WITHIN_S)
            if exit_code:
                move.check()  # raises with the end of its log

    @contextmanager
    def watching(self, component: str, folder: Path) -> Iterator[None]:
        from blinkchamber.rounds import cache_watch, forms_watch

        has_forms = identity.needs_forms_watch(self.target.settings)
        forms = (
            forms_watch.recording_form_logins(routes.login_route(self.target), folder) if has_forms else nullcontext()
        )
        with forms, cache_watch.recording_cache_use(self.target, component, folder):
            yield

    def record(self, experiment: str, component: str, writers: Spec, since: float) -> None:
        """Store the monitoring's data and the events since `since` (Unix time), and give every server a log file.

        `writers` is the configuration of the round's clients.
        """
        from blinkchamber.clients.event_reads import read_events_of_round
        from blinkchamber.rounds.monitored import read_monitoring

        folder = Path(writers.folder)
        append_records(folder / METRICS, read_monitoring(self.target, experiment, since))
        if component == "eventrelay":
            append_records(folder / EVENT_READS, read_events_of_round(self.target, writers, since))
        for instance in writers.instances:
            (folder / "logs" / f"{instance.name}.log").touch()
