"""Watches the installation of a user's chart: shows what it waits for, gives up when it is stuck, and saves the logs.

Kubernetes retries for ever, and a crash often ends once another pod is up. So a trouble (obstacles.py) ends the
installation only after a time without any progress, which `HANDLING_BY_TROUBLE` has for each kind.

An `NotReady` is a pod, workload or Job that is not ready, with a `WaitReason` as its `why`.
"""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Collection
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from blinkchamber.own_chart.obstacles import NotReady, Snapshot, WaitReason
from chaosblink.conformance.charts.objects import mappings_at, text_at
from chaosblink.instances import PlatformError
from chaosblink.platforms.kubernetes import names
from chaosblink.platforms.kubernetes.api import APPS, CORE, Api, Json
from chaosblink.platforms.kubernetes.listing import is_pod_ready, why_not_ready
from chaosblink.platforms.redaction import without_secrets
from chaosblink.system.redaction import MIN_SECRET_LENGTH
from chaosblink.system.state import write_private

Progress = Callable[[str], None]
SYSTEM_NAMESPACES = ("kube-system", "local-path-storage", names.NAMESPACE)
STUCK_AFTER_S = 600
"""Seconds without progress after which any installation is given up. Kubernetes pauses up to 360 s between retries."""
WHILE_A_JOB_RUNS_S = 240
"""Seconds without progress for which a trouble may last while a Job that may cure it is running."""


class Handling(NamedTuple):
    """The seconds without any progress after which a trouble ends the installation, and the advice for the user."""

    patience_s: float
    cure: str


HANDLING_BY_TROUBLE = {
    WaitReason.FAILED: Handling(0, "correct it"),
    WaitReason.NO_IMAGE: Handling(
        0, "correct its name, load a local one with --image, or add a pull secret with --manifest"
    ),
    WaitReason.PULL_FAILS: Handling(STUCK_AFTER_S, "check the network, or pull it yourself and load it with --image"),
    WaitReason.REFUSED: Handling(60, "correct the chart, or supply what is missing with --manifest"),
    WaitReason.NO_NODE: Handling(60, "lower its requests or relax its placement in a further values file"),
    WaitReason.LACKS: Handling(60, "supply it with --manifest, --before-install or --after-vault"),
    WaitReason.CRASHES: Handling(120, "correct it, or turn that part off in a further values file"),
    WaitReason.JOB_RETRIES: Handling(STUCK_AFTER_S, "correct it, or turn that part off in a further values file"),
}
_KEYS_OF_NAMES = re.compile("(?i)(user(name)?|dbname|database|host|port|mount|issuer)$")
"""Keys of Secrets whose values are names. Removing those would garble the names of pods."""
_SHOWN_EVERY_S = 10
"""Seconds between two lines on what is awaited. An unchanged line is repeated six times less often."""
_MAX_NAMES_SHOWN = 6
"""The most objects that a line or an error names."""
_SAVED_LOG_LINES, _ERROR_LOG_LINES = 1000, 15
"""Lines of a container's log that are saved, and that an error shows."""


class InstallationWatch:
    """Watches these namespaces, or with None all that do not belong to Kubernetes or the suite."""

    def __init__(
        self,
        api: Api,
        namespaces: Collection[str] | None,
        progress: Progress,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self._api = api
        self._namespaces = namespaces
        self._progress = progress
        self._clock = clock
        self._reached: set[str] = set()  # the milestones so far
        self._reported: set[tuple[str, WaitReason]] = set()  # the troubles that the user has been told of
        self._started: dict[str, int] = {}
        """How many attempts of each crashing pod had started at the last progress."""
        self._last_progress = clock()
        self._shown_at = -float("inf")
        self._shown_line = ""

    def listed(self, root: str, resource: str, **query: Any) -> list[Json]:
        """Return the objects of one kind in the watched namespaces."""
        if self._namespaces is not None:
            paths = [f"{root}/namespaces/{namespace}/{resource}" for namespace in self._namespaces]
            return [one for path in paths for one in self._api.ask(f"list {resource}", path, **query)["items"]]
        found = self._api.ask(f"list {resource}", f"{root}/{resource}", **query)["items"]
        return [one for one in found if one["metadata"]["namespace"] not in SYSTEM_NAMESPACES]

    def pods(self) -> list[Json]:
        return self.listed(CORE, "pods")

    def snapshot(self) -> Snapshot:
        workloads = [one for kind in ("deployments", "statefulsets", "daemonsets") for one in self.listed(APPS, kind)]
        warnings = sorted(self.listed(CORE, "events", fieldSelector="type=Warning"), key=_event_time)
        return Snapshot(self.pods(), workloads, self.listed("/apis/batch/v1", "jobs"), warnings)

    def moved(self) -> None:
        """Note progress that the cluster's objects do not show."""
        self._last_progress = self._clock()
        self._started.clear()

    def is_done(self, seen: Snapshot, also: Collection[NotReady] = ()) -> bool:
        """Show what is awaited, and return whether nothing is; PlatformError if the installation is stuck."""
        milestones = seen.milestones()
        if milestones - self._reached:
            self._reached |= milestones
            self.moved()
        awaited = [*seen.awaited(), *also]
        troubles = [one for one in awaited if one.why.is_trouble]
        self._report_new(troubles)
        idle_s = self._clock() - self._last_progress
        reasons = {one.why for one in awaited}
        retried = [one for one in troubles if self._was_retried(one) or idle_s >= STUCK_AFTER_S]
        if lasting := [one for one in retried if idle_s >= _patience_s(one.why, reasons)]:
            cure = HANDLING_BY_TROUBLE[lasting[0].why].cure
            raise self.failure(f"the chart does not start; {cure}", lasting)
        if awaited and idle_s >= STUCK_AFTER_S:
            raise self.failure(f"the installation has made no progress for {STUCK_AFTER_S} s", awaited)
        self._show(awaited)
        return not awaited

    def _report_new(self, troubles: list[NotReady]) -> None:
        """Tell the user once of each trouble that does not end the installation at once."""
        for trouble in troubles:
            if HANDLING_BY_TROUBLE[trouble.why].patience_s and (trouble.name, trouble.why) not in self._reported:
                self._reported.add((trouble.name, trouble.why))
                self._progress(f"not ready yet, Kubernetes retries: {without_secrets(str(trouble))}")

    def _was_retried(self, trouble: NotReady) -> bool:
        """Return whether a trouble has outlasted the last progress: a crashing pod must have failed a new attempt."""
        if trouble.why is not WaitReason.CRASHES:
            return True
        before = self._started.setdefault(trouble.name, trouble.started)
        return trouble.failed > before

    def _show(self, awaited: list[NotReady]) -> None:
        short_names = [one.name.rpartition("/")[2] for one in awaited]
        line = ", ".join(short_names[:_MAX_NAMES_SHOWN])
        if len(short_names) > _MAX_NAMES_SHOWN:
            line += f" and {len(short_names) - _MAX_NAMES_SHOWN} more"
        pause_s = _SHOWN_EVERY_S * (6 if line == self._shown_line else 1)
        if line and self._clock() - self._shown_at >= pause_s:
            self._shown_at = self._clock()
            self._shown_line = line
            self._progress(f"waiting for {line}")

    def failure(self, headline: str, causes: list[NotReady]) -> PlatformError:
        """Return an error that lists the causes, and has the end of the first one's log."""
        secret_values = self.secrets()
        error = PlatformError(
            without_secrets("\n  ".join([headline, *map(str, causes[:_MAX_NAMES_SHOWN])]), secret_values)
        )
        if container := next((one.container for one in causes if one.container), None):
            log = self._log(*container, _ERROR_LOG_LINES, previous=True) or self._log(*container, _ERROR_LOG_LINES)
            error.log_tail = without_secrets(log, secret_values)
        return error

    def secrets(self) -> set[str]:
        """Return the values of the Secrets, so that they can be removed from what is shown."""
        values: set[str] = set()
        with suppress(PlatformError):
            for one in self.listed(CORE, "secrets", fieldSelector="type!=helm.sh/release.v1"):
                data = self._api.secret(one["metadata"]["namespace"], one["metadata"]["name"])
                values |= {
                    value.decode(errors="replace").strip()
                    for key, value in data.items()
                    if not _KEYS_OF_NAMES.search(key)
                }
        return {value for value in values if len(value) >= MIN_SECRET_LENGTH}

    def save(self, folder: Path) -> None:
        """Write the pods' states, the events and the end of each container's log, all without secrets."""
        secret_values = self.secrets()
        pods = self.pods()
        texts = {
            "pods.txt": [
                f"{text_at(pod, 'metadata', 'name')}: ready" if is_pod_ready(pod) else why_not_ready(pod)
                for pod in pods
            ],
            "events.txt": [
                f"{_event_time(one)} {one.get('type')} {text_at(one, 'involvedObject', 'name')}: {one.get('message')}"
                for one in sorted(self.listed(CORE, "events"), key=_event_time)
            ],
        }
        for pod in pods:
            for container in (
                *mappings_at(pod, "status", "initContainerStatuses"),
                *mappings_at(pod, "status", "containerStatuses"),
            ):
                source = pod["metadata"]["namespace"], pod["metadata"]["name"], container["name"]
                earlier = self._log(*source, _SAVED_LOG_LINES, previous=True) if container["restartCount"] else ""
                texts[f"{'_'.join(source)}.log"] = [earlier, self._log(*source, _SAVED_LOG_LINES)]
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        for name, lines in texts.items():
            if content := "\n".join(filter(None, lines)):
                write_private(folder / name, f"{without_secrets(content, secret_values)}\n".encode())

    def _log(self, namespace: str, pod: str, container: str, lines: int, previous: bool = False) -> str:
        try:
            found = self._api.log_lines(namespace, pod, container, tailLines=lines, previous=str(previous).lower())
            log = "\n".join(line[:2000] for line in found)
        except PlatformError:  # it has never run
            return ""
        return "" if log.startswith("unable to retrieve container logs") else log


def _patience_s(trouble: WaitReason, others: set[WaitReason]) -> float:
    """Return the seconds for which a trouble may last, given the reasons why anything else is awaited.

    It gets more time while something may still cure it: a pod that waits for its image, or a Job.
    """
    seconds = HANDLING_BY_TROUBLE[trouble].patience_s
    if seconds and others & {WaitReason.PULLING, WaitReason.PULL_FAILS}:
        return STUCK_AFTER_S
    if trouble not in (WaitReason.LACKS, WaitReason.CRASHES):
        return seconds
    if WaitReason.JOB_RETRIES in others:
        return STUCK_AFTER_S
    return WHILE_A_JOB_RUNS_S if WaitReason.WORKING in others else seconds


def _event_time(event: Json) -> str:
    return text_at(event, "lastTimestamp") or text_at(event, "eventTime")
