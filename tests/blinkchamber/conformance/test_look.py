"""Inspecting an instance returns a real process's environment and secrets, or reports that it found no process."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any, cast

import psutil
import pytest

from blinkchamber.cluster.target import ReleaseTarget
from blinkchamber.conformance.exposure import inspect_instance
from chaosblink.platforms import Instance, Target
from chaosblink.waiting import until

SERVER = Instance("vault-0", "vault", 0, "127.0.0.1", 8200, "")


class Here:
    """A minimal local platform to inspect."""

    kind = "local"

    def __init__(self, secrets: Path, pids: list[int]) -> None:
        self._secrets, self._pids = secrets, pids

    def processes(self, _instance: Instance) -> list[int]:
        return self._pids

    def inside(self, _instance: Instance, command: list[str]) -> tuple[list[str], dict[str, str]]:
        return command, {"SECRETS": str(self._secrets), "PATH": os.environ["PATH"]}


def here(secrets: Path, *pids: int) -> Target:
    return cast(Target, Here(secrets, list(pids)))


@pytest.fixture
def carrier() -> Iterator[subprocess.Popen[bytes]]:
    """A process that carries a secret where it must not."""
    process = subprocess.Popen(["sleep", "60"], env={"PATH": os.environ["PATH"], "REDISCLI_AUTH": "s3cr3t"})
    started = psutil.Process(process.pid)
    until(lambda: started.name() == "sleep" and started.environ(), 20, "the program has its name and environment")
    yield process
    process.kill()
    process.wait()


def test_environment_and_files_are_seen(tmp_path: Path, carrier: subprocess.Popen[bytes]) -> None:
    (tmp_path / "seal-key").write_text("x")
    seen = inspect_instance(here(tmp_path, carrier.pid), SERVER)
    assert list(seen.environments) == [f"{carrier.pid} sleep"]
    assert b"REDISCLI_AUTH=s3cr3t" in seen.environments[f"{carrier.pid} sleep"]
    assert seen.secret_files == {"seal-key"}


def test_an_instance_without_a_process_does_not_pass(tmp_path: Path) -> None:
    with pytest.raises(RuntimeError, match="no process"):
        inspect_instance(here(tmp_path), SERVER)


def test_an_instance_without_a_mount_has_no_secrets(tmp_path: Path) -> None:
    assert inspect_instance(here(tmp_path / "none", os.getpid()), SERVER).secret_files == frozenset()


@pytest.fixture
def pod(monkeypatch: pytest.MonkeyPatch) -> Any:
    """A platform in a cluster, in whose pods every command prints what the test says."""

    def answering(text: str) -> Target:
        monkeypatch.setattr(ReleaseTarget, "output_of", lambda *_: text)
        return cast(Target, ReleaseTarget.__new__(ReleaseTarget))

    return answering


def test_the_environment_of_every_process_of_a_pod_is_looked_at(pod: Any) -> None:
    told = "seal-key\n\2token\n\2\1/proc/1\0A=1\0MANY=lines\nof it\0\1/proc/7\0B=2\0\1/proc/9\0"
    assert inspect_instance(pod(told), SERVER) == (
        {"/proc/1": b"A=1\0MANY=lines\nof it\0", "/proc/7": b"B=2\0"},
        {"seal-key"},
        True,
    )


def test_without_the_servers_own_process_nothing_was_seen(pod: Any) -> None:
    """The only remaining process may be the inspecting shell."""
    with pytest.raises(RuntimeError, match="no process"):
        inspect_instance(pod("\2\2\1/proc/1\0\1/proc/7\0B=2\0"), SERVER)
