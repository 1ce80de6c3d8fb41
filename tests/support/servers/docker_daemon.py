"""Docker's own daemon with one Debian image, in a network namespace that the tests join and that leads nowhere."""

import ctypes
import os
import secrets
import shutil
import subprocess
import tempfile
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import pytest

from chaosblink.waiting import until
from tests.support.user_commands import call

IMAGE, NETWORK, PREFIX = "localhost/servers", "servers", "198.19.1"
PACKAGES = "dbus iproute2 libpam-systemd nftables openssh-server procps redis-sentinel redis-server sudo systemd-sysv"
PROGRAMS = ("docker", "dockerd", "containerd", "runc", "iptables", "mmdebstrap", "nft", "sshd", "ssh")
MISSING = [name for name in PROGRAMS if not shutil.which(name)]
MARKS = [
    pytest.mark.long,
    pytest.mark.skipif(bool(os.geteuid() or MISSING), reason=f"needs root and programs: {MISSING}"),
]
CLONE_NEWNET = 0x40000000
DAEMON = """
mount -t tmpfs tmpfs /run && mount -t tmpfs tmpfs /opt && mkdir /run/upper /run/work
mount -t overlay -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work overlay /etc
echo {{}} >{folder}/daemon.json
exec dockerd --config-file {folder}/daemon.json --data-root {folder}/data --host unix://{folder}/socket \
  --bridge none --cgroup-parent /{group} --exec-opt native.cgroupdriver=cgroupfs
"""
"""In a mount namespace of its own, it neither finds the machine's Docker nor leaves a file outside its folder."""


def debian(folder):
    """Return the archive of a Debian with `PACKAGES`. SERVERS_ARCHIVE names one that an earlier run has built."""
    archive = Path(os.environ.get("SERVERS_ARCHIVE", folder / "servers.tar"))
    if not archive.exists():
        call("mmdebstrap", "--variant=minbase", f"--include={PACKAGES}", "bookworm", archive)
    return archive


@contextmanager
def own_network():
    """Move this thread, and so all that it starts, into a new network namespace."""
    libc = ctypes.CDLL(None, use_errno=True)
    with Path("/proc/self/ns/net").open("rb") as before:
        assert not libc.unshare(CLONE_NEWNET), os.strerror(ctypes.get_errno())
        try:
            call("ip", "link", "set", "lo", "up")
            yield
        finally:
            assert not libc.setns(before.fileno(), CLONE_NEWNET)


class Docker:
    """Runs `docker` against the daemon."""

    def __init__(self, folder):
        self.folder, self.host = folder, f"unix://{folder}/socket"

    def __call__(self, *words):
        return call("docker", "--host", self.host, *words)

    def answers(self):
        return not subprocess.run(["docker", "--host", self.host, "ps"], capture_output=True, check=False).returncode

    def start(self, name, number, *words):
        """Start a container with this last part of its address, which can read the daemon's folder `shared`."""
        place = ["--network", NETWORK, "--ip", f"{PREFIX}.{number}", "--hostname", name] if number else []
        self("run", "--detach", "--name", name, *place, "--volume", f"{self.folder}/shared:/shared:ro", *words)

    def remove_all(self):
        if containers := self("ps", "--all", "--quiet").split():
            self("rm", "--force", *containers)


@contextmanager
def running(archive):
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        folder.chmod(0o755)
        (folder / "shared").mkdir()
        docker, group = Docker(folder), f"chaosblink-test-{secrets.token_hex(4)}"
        stack.enter_context(own_network())
        stack.callback(_remove_groups, group)
        log = stack.enter_context((folder / "log").open("w"))
        words = ["unshare", "--mount", "sh", "-ec", DAEMON.format(folder=folder, group=group)]
        daemon = stack.enter_context(subprocess.Popen(words, stdout=log, stderr=log))
        stack.callback(daemon.terminate)
        until(lambda: daemon.poll() is not None or docker.answers(), 120, "Docker's daemon answers", every=0.5)
        assert daemon.poll() is None, (folder / "log").read_text()
        stack.callback(docker.remove_all)
        docker("import", "--change", "ENV PATH=/usr/sbin:/usr/bin:/sbin:/bin", archive, IMAGE)
        docker("network", "create", "--subnet", f"{PREFIX}.0/24", NETWORK)
        yield docker


def _remove_groups(name):
    root = Path("/sys/fs/cgroup")
    for top in (root / name, *root.glob(f"*/{name}")):
        for folder, _, _ in os.walk(top, topdown=False):
            with suppress(FileNotFoundError):
                Path(folder).rmdir()
