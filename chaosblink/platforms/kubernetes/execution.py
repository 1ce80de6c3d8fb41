"""Runs commands in containers like `kubectl exec`, and copies the results of runs out of the cluster.

A run in a cluster writes its results to a run folder on our persistent volume. `reader` starts a pod that mounts this
volume, and copies the folders from there with `tar`.
"""

from __future__ import annotations

import io
import json
import secrets
import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import IO, Any
from urllib.parse import urlencode

from kubernetes.stream.ws_client import ERROR_CHANNEL, WSClient, get_websocket_url
from websocket import WebSocketBadStatusException

from chaosblink.instances import PlatformError
from chaosblink.platforms.kubernetes import names
from chaosblink.platforms.kubernetes.api import CORE, Api, Away, Throttled, connection, retry_after
from chaosblink.platforms.kubernetes.manifests import Applier, render
from chaosblink.waiting import wait_or_fail

ENDS_WITHIN_S = 1800.0
"""Timeout of a command in seconds; copying a run folder takes longest."""


def execute(
    api: Api,
    place: tuple[str, str, str],
    command: list[str],
    output: IO[bytes],
    typed: bytes = b"",
    within: float = ENDS_WITHIN_S,
) -> None:
    """Run a command in `place` (namespace, pod, container); PlatformError if it cannot start, fails or does not end.

    `typed` is written to its standard input, which is never closed, so the command must know how much to read.
    `within` is in seconds.
    """
    namespace, pod, _ = place
    socket = api.patiently(lambda: _open_exec(api, place, command, stdin=bool(typed)))  # retries while throttled
    deadline = time.monotonic() + within
    broken = f"the connection to {pod} broke off"
    with closing(socket):
        if typed:
            with connection(broken):
                socket.write_stdin(typed)
        while socket.is_open():
            if time.monotonic() > deadline:
                raise PlatformError(f"{command[0]} in {namespace}/{pod} did not end within {within:g} s")
            with connection(broken):
                socket.update(timeout=1)
                printed = socket.read_stdout(timeout=0)
            output.write(printed or b"")
        output.write(socket.read_stdout() or b"")
        stderr = socket.read_stderr() or b""
        outcome = socket.read_channel(ERROR_CHANNEL)  # the final Status, also after a success
    if not outcome:
        raise Away(f"{broken} before {command[0]} had ended")
    if why := _failure(outcome):
        message = " ".join(stderr.decode(errors="replace").split())[-300:]
        raise PlatformError(f"{command[0]} in {pod} {why}: {message}".rstrip(": "))


def output_of(
    api: Api, place: tuple[str, str, str], command: list[str], typed: bytes = b"", within: float = 20.0
) -> str:
    """Run a short command like `execute` and return its standard output."""
    output = io.BytesIO()
    execute(api, place, command, output, typed, within)
    return output.getvalue().decode(errors="replace")


def _failure(outcome: bytes) -> str:
    """Return why a command failed, from the API's final Status; empty if it succeeded."""
    with connection("the API did not report a command's result"):
        status = dict(json.loads(outcome))
    if status.get("status") == "Success":
        return ""
    causes = (status.get("details") or {}).get("causes") or []
    codes = [str(cause.get("message")) for cause in causes if cause.get("reason") == "ExitCode"]
    return f"ended with {codes[0]}" if codes else f"could not be run: {' '.join(str(status.get('message')).split())}"


def _open_exec(api: Api, place: tuple[str, str, str], command: list[str], stdin: bool) -> Any:
    namespace, pod, container = place
    streams = {"stdin": str(stdin).lower(), "stdout": "true", "stderr": "true"}
    query = urlencode({"container": container, "command": command, **streams}, doseq=True)
    path = f"{CORE}/namespaces/{namespace}/pods/{pod}/exec?{query}"
    with connection(f"cluster {api.cluster} cannot be reached"):
        address = get_websocket_url(f"{api.configuration.host}{path}")
        try:
            return WSClient(api.configuration, address, api.credentials(), capture_all=True, binary=True)
        except WebSocketBadStatusException as error:
            refusal = f"cluster {api.cluster} refuses commands in {pod}: {error.status_code}"
            if error.status_code == 429 and (after_s := retry_after((error.resp_headers or {}).get("retry-after"))):
                raise Throttled(refusal, after_s) from None
            raise PlatformError(refusal) from None


RUNS = f"{names.KEPT}/runs"
"""The folder of the run folders on the suite's volume."""
READY_WITHIN_S = 120.0
"""Seconds for the reader's pod to start."""


class Reader:
    """A pod that mounts the runs' volume."""

    def __init__(self, api: Api, pod: str) -> None:
        self._api = api
        self._place = (names.NAMESPACE, pod, "reader")

    def runs(self) -> list[str]:
        """Return the names of the run folders on the volume."""
        return sorted(self._text("sh", "-c", f"ls -1 {RUNS} 2>/dev/null || true").split())

    def bring(self, run: str, to: Path) -> Path:
        """Copy a whole run folder into the directory `to`, then delete it from the volume; PlatformError on failure."""
        if (to / run).exists():
            raise PlatformError(f"{to / run} exists already")
        to.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=to, prefix=".fetch-") as draft:
            archive = Path(draft) / "run.tar.gz"
            with archive.open("wb") as file:
                execute(self._api, self._place, ["tar", "-C", RUNS, "-czf", "-", "--", run], file)
            _unpack(archive)
            shutil.move(Path(draft) / run, to / run)
        self._text("rm", "-rf", "--", f"{RUNS}/{run}")
        return to / run

    def _text(self, *command: str) -> str:
        return output_of(self._api, self._place, list(command), within=ENDS_WITHIN_S)


def _unpack(archive: Path) -> None:
    """Unpack it in its folder with `tar`, because Debian 12's Python 3.11.2 has no filter against paths outside."""
    command = ["tar", "-C", str(archive.parent), "--no-same-owner", "-xzf", str(archive)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        raise PlatformError(f"the copied run folder is damaged: {' '.join(done.stderr.split())[:200]}")


@contextmanager
def reader(api: Api, image: str) -> Iterator[Reader]:
    """Yield a reader and remove it at the end; PlatformError if its pod does not start."""
    name = f"chaosblink-reader-{secrets.token_hex(3)}"
    objects = render("reader", name=name, image=image)
    applier = Applier(api)
    applier.apply(objects)
    try:
        wait_or_fail(
            lambda: api.pod(names.NAMESPACE, name)["status"].get("phase") == "Running",
            READY_WITHIN_S,
            f"run folders cannot be copied: {name} runs",
            every=0.3,
        )
        yield Reader(api, name)
    finally:
        applier.remove(objects)
