"""Real Locust processes against a mock of an OpenID provider on loopback."""

from __future__ import annotations

import json
import signal
import sys
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from itertools import pairwise
from pathlib import Path
from typing import Any

import psutil
import pytest

from chaosblink.clients import locust
from chaosblink.history import Arrival, read_arrivals, read_events
from chaosblink.recording.files import ARRIVALS
from chaosblink.system.child_process import ChildProcess
from chaosblink.waiting import until
from tests.support.servers.provider import serving

ISSUER = "http://id.shop.test"


class Scene:
    """A provider that answers, refuses or hangs, and the people who arrive there. A login has three requests."""

    load: ChildProcess
    workers: list[ChildProcess]

    def __init__(self, folder: Path) -> None:
        self.folder, self.status, self.answers = folder, 200, threading.Event()
        self.answers.set()

    def __call__(self, *_: Any) -> Any:
        self.answers.wait(60)
        places = {"token_endpoint": f"{ISSUER}/token", "userinfo_endpoint": f"{ISSUER}/me"}
        return self.status, places | {"access_token": "yours", "sub": "1"}

    def people(self, wanted: Callable[[Arrival], bool], fewest: int = 1) -> list[Arrival]:
        def found() -> list[Arrival]:
            self.load.check()
            return [each for each in read_arrivals(self.folder / ARRIVALS) if wanted(each)]

        until(lambda: len(found()) >= fewest, 120, "such people arrive", every=0.1)
        return found()

    def processes(self) -> list[psutil.Process]:
        """Return Locust's processes. Earlier tests may have left others, which are ending or dead."""
        children = psutil.Process().children(recursive=True)
        return [each for each in children if str(self.folder) in _command_line(each)]

    def gaps_ms(self) -> list[int]:
        dues = sorted(each.due for each in read_arrivals(self.folder / ARRIVALS))
        return [round((later - earlier) / 1e6) for earlier, later in pairwise(dues)]


def _command_line(process: psutil.Process) -> str:
    try:
        return " ".join(process.cmdline())
    except psutil.NoSuchProcess:
        return ""


@contextmanager
def arriving(folder: Path, *options: str, workers: Sequence[list[str]] = ()) -> Iterator[Scene]:
    scene, account = Scene(folder), folder / "account"
    account.write_text(json.dumps({"username": "tester", "password": "example", "client_id": "shop"}))
    with serving(scene) as port, ExitStack() as started:
        command = [
            sys.executable,
            str(locust.LOCUSTFILE.with_name("alone.py")),
            "-f",
            str(locust.LOCUSTFILE),
            "--headless",
        ]
        command += [f"--host=http://127.0.0.1:{port}", f"--logins={folder}/logins.jsonl", "--rate=30", "-t300"]
        told = {"LOGIN_ISSUER": ISSUER, "LOGIN_ACCOUNT_FILE": str(account)}
        scene.workers = [
            started.enter_context(ChildProcess("worker", command[:4] + each, folder / "log", told)) for each in workers
        ]
        with ChildProcess("locust", [*command, *options], folder / "log", told) as scene.load:
            try:
                scene.people(lambda each: each.outcome == "in", 3)
                yield scene
            finally:
                scene.answers.set()


def test_people_keep_arriving_and_each_one_is_accounted_for(tmp_path: Path) -> None:
    with arriving(tmp_path, "--most-open=15", "--retries=1") as scene:
        scene.status = 503
        assert {each.tries for each in scene.people(lambda each: each.outcome == "gave up")} == {2}
        scene.answers.clear()
        scene.people(lambda each: each.outcome == "crowded", 3)
        scene.status = 200
        scene.answers.set()
        scene.people(lambda each: each.outcome == "in" and each.tries == 2)
        assert min(scene.gaps_ms()) == 100

        [process] = scene.processes()
        process.send_signal(signal.SIGSTOP)
        with pytest.raises(psutil.TimeoutExpired):
            process.wait(0.7)
        process.send_signal(signal.SIGCONT)
        scene.people(lambda each: each.outcome == "behind")
        assert read_events(tmp_path / "timeline.jsonl")[-1].kind == "tick"


@pytest.mark.long
def test_workers_share_the_rate_and_all_end_when_one_dies(tmp_path: Path) -> None:
    with arriving(tmp_path, "--users=2", "--spawn-rate=2", *locust.worker_process_options(2)) as scene:
        dues = [each.due for each in scene.people(bool, 14)]
        processes = scene.processes()
        processes[-1].kill()
        assert scene.load.wait(60) == 1
    assert len({due % 200_000_000 for due in dues}) == 2, "each of two workers sends a person every 200 ms"
    assert len(processes) == 3
    assert not psutil.wait_procs(processes, 30)[1]


@pytest.mark.long
def test_separate_workers_get_the_rate_from_their_master(tmp_path: Path) -> None:
    *_, host, port, master = locust.worker_process_options(2)
    options = ["--users=2", "--spawn-rate=2", "--master", "--expect-workers=2", "--together", host, port]
    with arriving(tmp_path, *options, workers=[["--worker", master]] * 2) as scene:
        dues = [each.due for each in scene.people(bool, 14)]
        scene.workers[0].stop()
        assert scene.load.wait(60) == 1
    assert len({due % 200_000_000 for due in dues}) == 2
