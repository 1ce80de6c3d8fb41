"""What a command asks before it acts, and which servers it keeps other commands off."""

import subprocess
import sys
from contextlib import contextmanager

import pytest

from chaosblink.instances import PlatformError
from chaosblink.platforms.file import platform_file
from chaosblink.platforms.hosts import consent, locks
from chaosblink.platforms.hosts.target import HostsTarget
from chaosblink.products.postgresql import description
from chaosblink.runs import from_file, preflight
from tests.support.claims import free_port
from tests.support.user_commands import chaosblink, in_use, written

ORDERS = {"url": "http://127.0.0.1:1/orders?key=hunter2", "body": "a"}


def entry(folder, port=1, name="a"):
    return {"processes": {name: f"127.0.0.1:{port}"}, "pid_file": f"{folder}/pid", "start": "true"}


@contextmanager
def program(folder, name="server"):
    """Run a process of this name whose pid is in the folder."""
    with subprocess.Popen([sys.executable, "-c", "input()", name], stdin=subprocess.PIPE) as process:
        (folder / "pid").write_text(str(process.pid))
        yield
        process.kill()


@pytest.fixture
def check(tmp_path, monkeypatch):
    """Return a function that checks a file with these keys, and returns whether anything was tried."""
    port, tried = free_port(), []
    monkeypatch.setattr(preflight, "check_platform", lambda *_: tried.append(1))
    monkeypatch.setattr(from_file, "apply_rules", lambda _: [])

    def checked(yes=False, **keys):
        tried.clear()
        vault = entry(tmp_path, port) | {"service": "127.0.0.1:1", "account": {"token": f"file:{tmp_path}/pid"}}
        try:
            from_file.check("", written(tmp_path, {"vault": vault, **keys}), print, yes)
        except PlatformError as error:
            if "--yes" not in str(error):
                raise
        return bool(tried)

    with program(tmp_path):
        yield checked


def test_check_asks_once_before_it_writes_through_a_path(check, capsys):
    assert not check(paths={"orders": ORDERS})
    assert capsys.readouterr().out.endswith("  paths.orders: POST http://127.0.0.1:1/orders\n")
    assert check(yes=True, paths={"orders": ORDERS})
    assert check(paths={"orders": ORDERS})
    assert not check(paths={"orders": ORDERS | {"url": "http://127.0.0.1:2/orders"}})


def test_check_asks_before_it_runs_a_locustfile(check, tmp_path):
    (tmp_path / "load.py").touch()
    assert not check(locustfile="load.py")
    assert check(yes=True, locustfile="load.py")


def test_check_does_not_ask_about_a_path_that_only_reads(check):
    assert check(paths={"home": {"url": "http://127.0.0.1:1/"}})


def test_a_runs_consent_names_the_requests_and_covers_check(tmp_path, capsys):
    with in_use(written(tmp_path, {"redis": entry(tmp_path)})) as target:
        consent.require_for_faults(target, yes=True)
    for port in (1, 2):  # first only the requests are new, and then the servers too
        content = {"redis": entry(tmp_path, name=f"a{port}" if port > 1 else "a")}
        paths = {"orders": ORDERS | {"url": f"http://127.0.0.1:{port}/"}}
        with in_use(written(tmp_path, content | {"paths": paths})) as target:
            with pytest.raises(PlatformError, match="--yes"):
                consent.require_for_faults(target, yes=False)
            assert f"paths.orders: POST http://127.0.0.1:{port}/" in capsys.readouterr().out
            consent.require_for_faults(target, yes=True)
            consent.require_for_requests(target.parts, target.state, yes=False)


def test_the_consent_names_a_watchdog_of_patroni_and_asks_again(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(description, "WATCHDOG", str(device := tmp_path / "device"))
    servers = entry(tmp_path) | {"service": "127.0.0.1:2", "username": "app", "account": {"password": "env:HOME"}}
    with program(tmp_path, "patroni"), in_use(written(tmp_path, {"postgresql": servers})) as target:
        consent.require_for_faults(target, yes=True)
        assert "has a watchdog" not in capsys.readouterr().out
        device.touch()
        with pytest.raises(PlatformError, match="--yes"):
            consent.require_for_faults(target, yes=False)
        assert "postgresql: a has a watchdog, which may REBOOT" in capsys.readouterr().out


@contextmanager
def locked(folder, servers):
    folder.mkdir(exist_ok=True)
    file = written(folder, {"redis": servers})
    with locks.lock_servers(HostsTarget.from_file(file, platform_file.read(file))):
        yield


@pytest.mark.parametrize("shared", ["address", "pid file"])
def test_a_server_is_locked_whatever_another_file_calls_it(tmp_path, shared):
    (tmp_path / "link").symlink_to(tmp_path)
    port = free_port()
    same = entry(tmp_path / "2", port, "b") if shared == "address" else entry(tmp_path / "link", free_port(), "b")
    with locked(tmp_path / "1", entry(tmp_path, port)):
        with pytest.raises(PlatformError, match="another run holds the server b"), locked(tmp_path / "2", same):
            pass
        with locked(tmp_path / "3", entry(tmp_path / "3", free_port())):
            pass
    with locked(tmp_path / "2", same):
        pass


def test_a_run_with_another_file_and_state_folder_is_refused(tmp_path, caller):
    servers = entry(tmp_path, free_port())
    vault = servers | {"service": "127.0.0.1:1", "account": {"token": "env:HOME"}}
    with locked(tmp_path / "1", servers):
        caller("CHAOSBLINK_STATE", tmp_path / "another")
        done = chaosblink("run", "--yes", "--platform", written(tmp_path, {"vault": vault}))
    assert (done.returncode, "another run holds the server a" in done.stderr) == (2, True), done.stderr
