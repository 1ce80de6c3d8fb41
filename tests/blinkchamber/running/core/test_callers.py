"""A platform works regardless of its caller's user, folder, rights and settings."""

from __future__ import annotations

import os
import pwd
import subprocess
import tempfile
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

import pytest

from blinkchamber.chart import vault_download
from tests.support.running.commands import CHAOSBLINK, SMALL

NOWHERE = "127.0.0.1:1"
SETTINGS = {
    "ALL_PROXY": f"socks://{NOWHERE}",
    "BAO_ADDR": f"http://{NOWHERE}",
    "LANGUAGE": "de",
    "LOGNAME": "nobody",
    "PATH": "/usr/bin:/bin",
    "PGSSLMODE": "require",
    "PYTEST_ADDOPTS": "--exitfirst --collect-only",
    "VAULT_NAMESPACE": "team-a",
    "https_proxy": f"http://{NOWHERE}",
}
"""Settings that a process inherits from cron, `su` or a corporate network; none may affect the platform."""

NOBODY = pwd.getpwnam("nobody")
NO_ROOT = "--reuid=nobody --regid=nogroup --clear-groups --securebits=+no_setuid_fixup"
READS_ALL = "--inh-caps=-all,+dac_read_search --ambient-caps=+dac_read_search"
"""Lets the user read the checkout and its Python, which may be root's alone."""
CALLERS = {
    "root in a container without NET_ADMIN": ["setpriv", "--bounding-set=-net_admin", "--inh-caps=-all"],
    "a user without root": ["setpriv", *NO_ROOT.split(), *READS_ALL.split()],
}

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can become another user")

Call = Callable[..., None]


@pytest.fixture
def call() -> Iterator[Call]:
    """The command line with SETTINGS, from /tmp, behind a prefix, on a platform of its own."""
    name = f"caller-{os.getpid()}"

    def called(command: str, *options: str, prefix: Sequence[str] = ()) -> None:
        done = subprocess.run(
            [*prefix, CHAOSBLINK, command, "--name", name, *options],
            env=SETTINGS | {"HOME": home},
            cwd="/tmp",
            umask=0o027,
            capture_output=True,
            text=True,
            check=False,
            timeout=240,
        )
        assert done.returncode == 0, done.stdout + done.stderr

    with tempfile.TemporaryDirectory() as home:  # shorter than pytest's, for the state's socket paths
        Path(home, ".locust.conf").write_text("run-time = 1s\n")
        os.chown(home, NOBODY.pw_uid, NOBODY.pw_gid)
        yield called


@pytest.mark.parametrize("caller", CALLERS)
@pytest.mark.long
def test_a_platform_starts_answers_and_is_removed(caller: str, call: Call) -> None:
    vault = vault_download.fetch(print)  # behind that dead proxy, a new user could not download it
    call("up", f"--set={SMALL},vault.program={vault}", prefix=CALLERS[caller])
    try:
        call("status", prefix=CALLERS[caller])
    finally:
        call("down", prefix=CALLERS[caller])
