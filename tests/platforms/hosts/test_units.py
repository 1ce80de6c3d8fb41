"""Units, with a model of systemctl that restarts a real process unless `Restart=no` overrides that."""

import os
import signal
import subprocess
from contextlib import suppress

import pytest

from chaosblink.faults import FaultError
from chaosblink.injection import driver
from chaosblink.platforms.hosts import process, shell
from chaosblink.system import processes
from tests.support.user_commands import in_use, inject, injected, written

pytestmark = pytest.mark.skipif(bool(os.geteuid()), reason="units need root")
SYSTEMCTL = """#!/bin/sh
cd "$(dirname "$0")" && echo "$*" >>calls
alive() { grep -qs '^State:.[^Z]' "/proc/$(cat pid)/status"; }
launch() { setsid sleep 600 >/dev/null 2>&1 & echo $! >pid; }
case $1 in
  daemon-reload) cat system/db@a.service.d/*.conf >loaded 2>/dev/null || : ;;
  start) rm -f stopped; alive || launch ;;
  stop) : >stopped; kill "$(cat pid)" ;;
  show)
    if alive || [ -e stopped ]; then :; elif grep -qs Restart=no loaded; then : >stopped; else launch; fi
    if [ "$3" != MainPID ]; then echo "$3="; elif alive; then echo "MainPID=$(cat pid)"; else echo MainPID=0; fi ;;
esac
"""


@pytest.fixture
def file(tmp_path, caller, monkeypatch):
    (tmp_path / "systemctl").write_text(SYSTEMCTL)
    (tmp_path / "systemctl").chmod(0o755)
    (tmp_path / "pid").write_text("0")
    caller("PATH", f"{tmp_path}:{os.environ['PATH']}")
    units = str(tmp_path / "system")
    monkeypatch.setattr(
        process, "load_script", lambda name: shell.load_script(name).replace("/run/systemd/system/", f"{units}/")
    )
    subprocess.run(["systemctl", "start"], check=True)
    yield written(tmp_path, {"sentinel": {"processes": {"a": "127.0.0.1:1"}, "unit": "db@{name}"}})
    with suppress(ProcessLookupError):
        os.kill(int((tmp_path / "pid").read_text()), signal.SIGKILL)


def test_a_killed_unit_stays_down_although_it_has_a_restart_policy(file, tmp_path):
    with in_use(file) as target:
        [server] = target.instances()
        with injected(target, "kill", "sentinel/any", stays_down=True):
            assert target.lifetime(server) is None
        assert target.lifetime(server)
    assert not list((tmp_path / "system").iterdir())
    assert "start --no-block -- db@a.service" in (tmp_path / "calls").read_text()


def test_a_server_that_restarts_while_it_is_held_down_is_reported(file, tmp_path):
    with in_use(file) as target:
        inject(target, "kill", "sentinel/any", stays_down=True)
        subprocess.run(["systemctl", "start"], check=True)
        with pytest.raises(FaultError, match="a restarted although it should stay down"):
            driver.undo_all(target)
    assert not list((tmp_path / "system").iterdir())


def test_a_unit_is_frozen_and_stopped(file):
    with in_use(file) as target:
        with injected(target, "pause", "sentinel/any") as effect:
            assert processes.is_stopped(effect.victims[0].pid)
        assert not processes.is_stopped(effect.victims[0].pid)
        with injected(target, "stop", "sentinel/any"):
            assert target.lifetime(target.instances()[0]) is None
