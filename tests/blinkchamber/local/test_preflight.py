"""If a platform cannot come up, one line gives the reason and the next step before anything starts."""

from __future__ import annotations

import multiprocessing
import os
import pwd
import subprocess
import sys
import tempfile
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from types import SimpleNamespace
from typing import Any

import pytest

from blinkchamber.cli import doctor_check, doctor_local
from blinkchamber.local import preflight
from chaosblink.platforms import PlatformError

NOBODY = pwd.getpwnam("nobody").pw_uid
NAMELESS = 54321
WITH_A_TAKEN_PORT = """
import socket
from blinkchamber.local import preflight
with socket.create_server(("0.0.0.0", 9464)):
    print(preflight.check_and_choose_namespaces("auto"))
    preflight.check_and_choose_namespaces("loopback")
"""

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can become another user")


def as_user(uid: int, function: Callable[..., Any], *arguments: Any) -> Any:
    """What the function returns or raises when this user calls it."""
    with ProcessPoolExecutor(
        1, mp_context=multiprocessing.get_context("fork"), initializer=os.setuid, initargs=(uid,)
    ) as process:
        return process.submit(function, *arguments).result()


def test_a_user_without_a_name_cannot_run_postgresql() -> None:
    with pytest.raises(PlatformError, match="user id 54321 has no entry in /etc/passwd"):
        as_user(NAMELESS, preflight.check_and_choose_namespaces, "auto")


@pytest.mark.parametrize("home", ["/nonexistent", "/proc", "/root"])
def test_an_unwritable_home_is_named_with_the_next_step(home: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("CHAOSBLINK_STATE", raising=False)
    monkeypatch.setenv("HOME", home)
    with pytest.raises(PlatformError, match=f"cannot be in {home}/.local/state.*CHAOSBLINK_STATE=FOLDER"):
        as_user(NOBODY, preflight.check_and_choose_namespaces, "auto")


def test_a_folder_that_the_servers_cannot_enter_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    with tempfile.TemporaryDirectory() as folder:  # mode 0700
        monkeypatch.setenv("CHAOSBLINK_STATE", f"{folder}/state")
        with pytest.raises(PlatformError, match=f"may not enter {folder}"):
            preflight.check_and_choose_namespaces("auto")


@pytest.mark.parametrize("folder", ["/tmp/of Jane", "/tmp/" + 66 * "x"])
def test_a_path_that_servers_cannot_use_is_refused(folder: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CHAOSBLINK_STATE", folder)
    with pytest.raises(PlatformError, match="CHAOSBLINK_STATE=FOLDER puts it elsewhere"):
        preflight.check_and_choose_namespaces("auto")


@pytest.mark.parametrize(
    ("flags", "free", "why"),
    [
        (os.ST_NOEXEC, 10**6, "is mounted noexec"),
        (os.ST_RDONLY, 10**6, "is read-only"),
        (0, 1000, "has 4 MiB left, and 300 are needed"),
    ],
)
def test_an_unsuitable_file_system_is_refused(flags: int, free: int, why: str, monkeypatch: pytest.MonkeyPatch) -> None:
    system = SimpleNamespace(f_flag=flags, f_bavail=free, f_frsize=4096)
    monkeypatch.setattr(os, "statvfs", lambda _: system)
    with pytest.raises(PlatformError, match=f"{why}.*CHAOSBLINK_STATE=FOLDER puts it elsewhere"):
        preflight.check_and_choose_namespaces("auto")


def test_loop_devices_are_created_in_a_container() -> None:
    """A container's /dev is a copy that was made at its start."""
    empty = "mount -t tmpfs tmpfs /mnt; cp -a /dev/null /dev/loop-control /mnt/; mount --bind /mnt /dev"
    script = f'{empty}; sh "$0"; test -b "$(losetup --find)"'
    done = subprocess.run(
        ["unshare", "--mount", "sh", "-ec", script, preflight.LOOP_DEVICES_SCRIPT],
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr


def test_a_port_that_is_taken_everywhere_is_taken_on_loopback_too() -> None:
    """It has its own network, because the port would also stop the platforms of tests in other workers."""
    command = ["unshare", "--net", sys.executable, "-c", WITH_A_TAKEN_PORT]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.stdout == "True\n", done.stderr
    assert "PlatformError: a server of this machine listens on port 9464 of every address" in done.stderr


def test_the_doctor_says_what_up_would_say() -> None:
    found = {
        check.found for check in as_user(NAMELESS, doctor_local.run_checks) if doctor_check.LOCAL in check.needed_for
    }
    with pytest.raises(PlatformError) as refused:
        as_user(NAMELESS, preflight.check_and_choose_namespaces, "auto")
    assert str(refused.value) in found
