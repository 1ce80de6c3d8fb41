"""Packages that are unpacked for a platform's servers change nothing of the machine; apt and dpkg are the real ones."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from pathlib import Path
from unittest.mock import Mock

import pytest

from blinkchamber.local import unpacked
from chaosblink.instances import PlatformError
from tests.support.synthetic_machine import Machine

pytestmark = pytest.mark.skipif(not shutil.which("apt-get"), reason="packages are unpacked on Debian only")


@pytest.fixture
def needing(machine: Machine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A folder for the packages of a component `thing`, whose start script a test may change."""
    for name, value in machine.environment.items():
        monkeypatch.setenv(name, value)
    monkeypatch.setattr(unpacked, "CHART", tmp_path / "chart")
    unpacked.packages_to_unpack.cache_clear()
    write(tmp_path, "# Debian packages, unpacked: redis-server haproxy\n# Users: thing www-data\n")
    return tmp_path


def write(root: Path, text: str) -> None:
    script = root / "chart/files/thing/start.sh"
    script.parent.mkdir(parents=True, exist_ok=True)
    script.write_text(f"#!/bin/sh\n{text}")
    unpacked.packages_to_unpack.cache_clear()


def test_packages_and_what_they_need_are_unpacked_and_nothing_is_installed(machine: Machine, needing: Path) -> None:
    before = machine.etc()
    told: list[str] = []
    place = unpacked.ensure_unpacked(["thing"], needing, told.append)
    assert (place / "etc/haproxy.cfg").read_text() == "as packaged\n"
    assert (place / "usr/bin/redis-server").exists()
    assert (place / "usr/lib/systemd/system/redis-server.service").exists()
    assert (machine.packages(), machine.etc()) == (set(), before)
    assert unpacked.ensure_unpacked(["thing"], needing, told.append) == place
    assert len(told) == 1


def test_apt_is_asked_again_only_after_its_files_have_changed(needing: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    status = needing / "status"
    status.touch()
    monkeypatch.setattr(unpacked, "DPKG_STATUS", status)
    place = unpacked.ensure_unpacked(["thing"], needing, print)
    asked = Mock(wraps=unpacked._packages_to_download)
    monkeypatch.setattr(unpacked, "_packages_to_download", asked)
    assert (unpacked.ensure_unpacked(["thing"], needing, print), asked.call_count) == (place, 0)
    os.utime(status, (0, 0))
    assert (unpacked.ensure_unpacked(["thing"], needing, print), asked.call_count) == (place, 1)


def test_their_users_are_added_to_those_of_the_machine(needing: Path) -> None:
    accounts = (unpacked.ensure_unpacked(["thing"], needing, print) / "etc/passwd").read_text()
    assert accounts.startswith(Path("/etc/passwd").read_text())
    assert re.findall("^(thing|www-data):", accounts, re.MULTILINE) == ["www-data", "thing"]


def test_a_package_that_does_not_exist_is_named(needing: Path) -> None:
    write(needing, "# Debian packages, unpacked: no-such-package\n")
    with pytest.raises(PlatformError, match="no-such-package"):
        unpacked.ensure_unpacked(["thing"], needing, print)
    assert not (needing / "unpacked").exists()


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can mount")
def test_only_the_servers_that_need_them_see_them(needing: Path) -> None:
    (needing / "packages").symlink_to(unpacked.ensure_unpacked(["thing"], needing, print))
    seen = [
        "unshare",
        "--mount",
        "sh",
        "-ec",
        f"{unpacked.MOUNT_OVERLAYS_SCRIPT} cat /etc/haproxy.cfg /etc/hostname",
        str(needing),
    ]
    assert subprocess.run(seen, capture_output=True, text=True, check=True).stdout.startswith("as packaged\n")
    assert "packages on /usr" not in subprocess.run(["mount"], capture_output=True, text=True, check=True).stdout


def test_two_platforms_may_unpack_at_the_same_time(needing: Path) -> None:
    others: list[Path] = []
    place = unpacked.ensure_unpacked(
        ["thing"], needing, lambda _: others.append(unpacked.ensure_unpacked(["thing"], needing, print))
    )
    assert others == [place] == list({each.resolve() for each in place.parent.iterdir()})
