"""Podman with a store of its own, and where examples/patroni is."""

import os
import subprocess
import tempfile
from contextlib import ExitStack
from pathlib import Path

import pytest

from chaosblink.system.locations import ROOT
from chaosblink.waiting import until
from tests.support.user_commands import call

EXAMPLE, IMAGE, PASSWORD = ROOT / "examples" / "patroni", "localhost/chaosblink-patroni", "pw-of-the-patroni-test"
CONTAINERS_CONF = """
[containers]
default_ulimits = ["nofile=20000:20000", "nproc=20000:20000"]
log_driver = "k8s-file"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
runtime = "runc"
lock_type = "file"
tmp_dir = "{folder}/libpod"
[network]
network_backend = "netavark"
firewall_driver = "iptables"
network_config_dir = "{folder}/networks"
default_subnet_pools = [{{"base" = "198.18.0.0/16", "size" = 24}}]
"""
STORAGE_CONF = '[storage]\ndriver = "overlay"\ngraphroot = "{folder}/store"\nrunroot = "{folder}/run"\n'


@pytest.fixture(scope="module")
def podman():
    """Yield the variables that lead to a Podman with the example's image. CONTAINERS_STORAGE_CONF keeps a store."""
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(ignore_cleanup_errors=True)))
        variables = {"DOCKER_HOST": f"unix://{folder}/socket", "PATRONI_PASSWORD": PASSWORD}
        if "CONTAINERS_STORAGE_CONF" not in os.environ:
            for name, text in {"CONTAINERS_CONF": CONTAINERS_CONF, "CONTAINERS_STORAGE_CONF": STORAGE_CONF}.items():
                (folder / name).write_text(text.format(folder=folder))
                variables[name] = str(folder / name)
            stack.callback(subprocess.run, ["umount", "--quiet", folder / "store" / "overlay"], check=False)
        environment = os.environ | variables
        if not call("podman", "images", "--quiet", IMAGE, env=environment):
            call("mmdebstrap", "--variant=minbase", "bookworm", folder / "debian.tar")
            call("podman", "import", folder / "debian.tar", "localhost/debian", env=environment)
            call(
                "podman",
                "build",
                "--network=host",
                "--build-arg=BASE=localhost/debian",
                "-t",
                IMAGE,
                EXAMPLE,
                env=environment,
            )
        words = ["podman", "system", "service", "--time=0", variables["DOCKER_HOST"]]
        service = stack.enter_context(subprocess.Popen(words, env=environment))
        stack.callback(service.terminate)
        until((folder / "socket").exists, 60, "Podman's service listens")
        yield variables
