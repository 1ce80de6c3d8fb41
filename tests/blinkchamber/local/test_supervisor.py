"""What supervisord starts sees each value as it was given; supervisord itself ends whatever its parent does."""

from __future__ import annotations

import os
import subprocess
import time
from pathlib import Path

from blinkchamber.local.layout import Layout, load_values
from blinkchamber.local.supervisor import Supervisor, write_supervisor_configuration
from chaosblink.system.processes import start_tick
from chaosblink.waiting import until

VALUE = """a"b' %(x)s %c $HOME `id` \\ , ; é"""
UNREAPED = 'tail -f "$0/supervisord.conf" & echo $! >"$0/pid"; mv "$0/pid" "$0/supervisord.pid"; exec sleep 60'


def test_a_value_of_any_characters_reaches_its_server(tmp_path: Path) -> None:
    values = load_values()
    values["redis"]["env"]["GIVEN"] = VALUE
    write_supervisor_configuration(Layout("test", values, "127.18.0", False), tmp_path)
    start = tmp_path / "files" / "redis" / "start.sh"
    start.parent.mkdir(parents=True)
    start.write_text('#!/bin/sh\nprintf %s "$GIVEN"\n')
    start.chmod(0o755)
    done = subprocess.run([tmp_path / "programs" / "redis-master-0"], capture_output=True, text=True, check=True)
    assert done.stdout == VALUE


def test_supervisord_counts_as_gone_even_if_it_is_not_reaped(tmp_path: Path) -> None:
    """As in a container whose first process is `tail -f /dev/null`."""
    (tmp_path / "supervisord.conf").touch()
    pidfile = tmp_path / "supervisord.pid"
    with subprocess.Popen(["sh", "-c", UNREAPED, tmp_path]) as parent:
        try:
            command = Path("/proc", until(pidfile.read_text, within=30, what="it runs").strip(), "cmdline")
            until(lambda: command.read_text().startswith("tail"), within=30, what="its exec is complete")
            Supervisor(tmp_path).kill()
            assert start_tick(int(pidfile.read_text())) is None
        finally:
            parent.kill()


def test_the_stores_and_the_servers_of_a_login_have_precedence_if_root_starts_them(tmp_path: Path) -> None:
    write_supervisor_configuration(Layout("test", load_values(), "127.18.0", False), tmp_path)
    for name in ("edge-0", "identity-0", "pgpool-0", "postgresql-0", "redis-master-0", "sentinel-0", "vault-0"):
        assert ("nice -n -10" in (tmp_path / "programs" / name).read_text()) == (os.geteuid() == 0)
    assert "nice" not in (tmp_path / "programs" / "eventrelay-0").read_text()


def test_a_restarted_server_that_lost_its_signal_is_killed(tmp_path: Path) -> None:
    """It would otherwise serve for ten seconds of a fault that should keep it down."""
    supervisor = Supervisor(tmp_path)
    with subprocess.Popen(["sleep", "5"], process_group=0) as deaf:
        told = {"pid": deaf.pid, "start": int(time.time()) - 1}
        supervisor._call = lambda *_, **__: told | {"statename": "STOPPING" if deaf.poll() is None else "STOPPED"}
        supervisor.stop("redis-master-0")
    assert deaf.returncode == -9
