"""What installing and removing packages may touch on a person's machine; apt and dpkg are the real ones."""

from __future__ import annotations

import shutil
import subprocess
import sys

import pytest

from tests.support.synthetic_machine import Machine

pytestmark = pytest.mark.skipif(not shutil.which("apt-get"), reason="packages are installed on Debian only")
DOCKER = {"docker-ce", "containerd.io"}
META = "chaosblink-packages"


def test_installing_and_removing_leave_the_machine_as_it_was(machine: Machine) -> None:
    machine.apt("install", "postgresql-17", "curl")
    packages, etc = machine.packages(), machine.etc()
    assert "etc/postgresql/17/main" in etc
    assert " haproxy " in machine.install().stdout
    done = machine.install("--kind")
    assert done.returncode == 0, done.stderr
    assert {"haproxy", "podman", "postgresql-17-repmgr"} <= machine.packages()
    assert machine.etc().keys() - etc.keys() == {"etc/haproxy.cfg"}
    assert machine.install("--kind").stdout == ""
    done = machine.install("--remove")
    assert done.returncode == 0, done.stderr
    assert (machine.packages(), machine.etc()) == (packages, etc)
    assert not (machine.root / "var/lib/chaosblink").exists()


@pytest.mark.long
def test_programs_need_no_folder_for_temporary_files(machine: Machine) -> None:
    """It may be mounted noexec."""
    machine.environment["TMPDIR"] = "/nonexistent"
    assert machine.install().returncode == 0
    assert "started" not in str(machine.etc().keys())


def test_a_dry_run_names_the_packages_and_changes_nothing(machine: Machine) -> None:
    assert " libpgpool2 " in machine.install("--dry-run").stdout
    assert machine.packages() == set()


@pytest.mark.long
def test_a_cluster_on_kind_needs_nothing_that_displaces_docker(machine: Machine) -> None:
    machine.apt("install", "docker-ce")
    assert machine.install("--kind").returncode == 0
    assert DOCKER | {"podman", "crun"} <= machine.packages()
    machine.install("--remove")
    assert machine.packages() == DOCKER


def test_a_cluster_alone_gets_no_package_of_the_local_platform(machine: Machine) -> None:
    machine.program("bin/go", "#!/bin/sh\necho go1.24.0\n")
    assert machine.install("--kind-only").returncode == 0
    assert machine.packages() & {"podman", "haproxy", "ffmpeg", "postgresql-17-repmgr"} == {"podman"}


def test_a_conflict_is_named_and_nothing_is_done(machine: Machine) -> None:
    machine.apt("install", "my-ingress")
    done = machine.install()
    assert done.returncode == 2
    assert "my-ingress : Conflicts: haproxy" in done.stderr
    assert machine.packages() == {"my-ingress"}


@pytest.mark.parametrize("signal", ["INT", "TERM", "KILL"])
@pytest.mark.long
def test_an_interrupted_installation_enables_nothing_and_can_be_removed(machine: Machine, signal: str) -> None:
    etc = machine.etc()
    (machine.root / "signal").write_text(signal)
    assert machine.install().returncode != 0
    (machine.root / "signal").unlink()
    assert machine.install().returncode == 0  # waits for apt, which keeps running
    assert machine.etc().keys() - etc.keys() == {"etc/haproxy.cfg"}
    machine.install("--remove")
    assert (machine.packages(), machine.etc()) == (set(), etc)


@pytest.mark.long
def test_a_failed_installation_says_why_and_leaves_nothing(machine: Machine) -> None:
    etc = machine.etc()
    (machine.root / "fail").touch()
    done = machine.install()
    assert done.returncode == 1
    assert "redis-server" in done.stderr
    assert (machine.packages(), machine.etc()) == (set(), etc)


@pytest.mark.long
def test_configuration_that_was_here_before_stays(machine: Machine) -> None:
    machine.apt("install", "haproxy")
    (machine.root / "etc/haproxy.cfg").write_text("mine\n")
    machine.apt("remove", "haproxy")
    etc = machine.etc()
    machine.install()
    machine.install("--remove")
    assert (machine.packages(), machine.etc()) == (set(), etc)


@pytest.mark.long
def test_a_package_that_is_now_needed_elsewhere_is_kept(machine: Machine) -> None:
    machine.install()
    machine.apt("install", "curl", "my-search", "my-firewall")
    assert "kept, since you or other packages need them: curl libjq1 nftables" in machine.install("--remove").stdout
    assert machine.install("--remove").returncode == 0
    assert machine.packages() == {"curl", "my-search", "libjq1", "my-firewall", "nftables"}


def test_nothing_is_removed_that_is_in_use(machine: Machine) -> None:
    machine.install("--kind")
    packages = machine.packages()
    (machine.root / "etc/haproxy.cfg").write_text("mine\n")
    (machine.root / "etc/postgresql/17/main").mkdir(parents=True)
    (machine.root / "etc/postgresql/17/main/postgresql.conf").touch()
    (machine.root / "etc/systemd").mkdir()
    (machine.root / "etc/systemd/podman.socket").symlink_to("/usr/lib/systemd/user/podman.socket")
    program = machine.root / "usr/bin/redis-server"
    program.unlink()
    shutil.copy(shutil.which("sleep") or "", program)
    with subprocess.Popen([program, "60"]) as running:
        done = machine.install("--remove")
        running.kill()
    assert done.returncode == 2
    found = [line.partition(":")[0] for line in done.stderr.splitlines()[1:-1]]
    assert found == ["haproxy", "podman", "postgresql-17", "redis-tools"]
    assert machine.packages() == packages


def test_the_command_line_passes_its_options_on(machine: Machine) -> None:
    call = "from blinkchamber.cli.platform_commands import packages; packages()"
    done = machine.run(sys.executable, "-c", call, "--kind", "--dry-run")
    assert "podman" in done.stdout, done.stderr
    done = machine.run(sys.executable, "-c", call, "--remove")
    assert "has added no package" in done.stdout, done.stderr
