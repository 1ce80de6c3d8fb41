"""Release 0.6.0 injects a fault into a real Redis and ends. Today's code undoes it from that release's journal."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from chaosblink.injection import driver
from chaosblink.injection.stages import peers_of
from chaosblink.platforms.selectors import resolve
from chaosblink.waiting import until
from tests.support.hosts import over_ssh
from tests.support.injection import two_servers
from tests.support.servers.redis_servers import until_steady
from tests.support.user_commands import call, in_use, repeated

ROOT, RELEASE = Path(__file__).parents[2], "5a24545"
INJECTOR = "f1318968"
"""The commit whose tests/support/injection/left_open.py injects a fault with that release's names."""
ARGUMENTS = {
    "kill": {"stays_down": True},
    "stop": {},
    "pause": {},
    "isolate": {},
    "power-off": {},
    "packet-loss": {"percent": 30},
    "lag": {},
    "slow-disk": {},
    "full-disk": {},
}
pytestmark = [pytest.mark.long, over_ssh.pytestmark]
machines, file, writing = over_ssh.machines, over_ssh.file, over_ssh.writing
pair, load = two_servers.pair, two_servers.load


@pytest.fixture(scope="module")
def release(tmp_path_factory):
    """Return a function that lets the release inject a fault."""
    folder = tmp_path_factory.mktemp("release")
    for commit, *paths in ((RELEASE, "chaosblink", "platform"), (INJECTOR, "tests")):
        files = subprocess.run(["git", "archive", commit, *paths], cwd=ROOT, capture_output=True)
        if files.returncode:
            pytest.skip("needs the repository's history")
        subprocess.run(["tar", "-x", "-C", folder], input=files.stdout, check=True)
    # The release sees today's entry points, but had this fault in the plug-in.
    (folder / "chaosblink/faults/stop.py").write_text("from blinkchamber.faults.stop import Stop\n")
    path = f"{folder}:{folder}/platform/blinkchamber"

    def inject(place, where, fault, followers):
        arguments = {"followers": followers} if fault == "lag" else ARGUMENTS.get(fault, {})
        words = [sys.executable, "-P", "-m", "tests.support.injection.left_open", place, where, fault]
        environment = os.environ | {"PYTHONPATH": path}
        assert call(*words, json.dumps(arguments), env=environment).startswith(str(folder))

    return inject


def undo(target):
    assert len(driver.residue(target)) > 1, "the entry is open, and the fault has traces"
    [line] = driver.undo_all(target)
    assert "undone, nothing is left" in line
    assert not driver.residue(target)


def rules_beside(pair):
    inside = two_servers.network.nsenter_prefix
    said = [call(*inside(node), "nft", "list", "ruleset") for node in (pair.victim.node, f"{pair.layout.name}-fabric")]
    return "drop" in "".join(said)


def followers_of(pair):
    """Return the other end of the load's connection, which plays a follower."""
    return {"load": two_servers.network.host_address(pair.layout)}


@pytest.mark.usefixtures("load")
@pytest.mark.parametrize("fault", [*ARGUMENTS, "delay"])
def test_on_a_local_platform(release, pair, fault):
    release("local", pair.state, fault, followers_of(pair))
    undo(pair)
    assert not rules_beside(pair)
    until(lambda: two_servers.ask(pair.victim, "SET", "key", "1"), 30, "it takes writes")


@pytest.mark.usefixtures("load")
@pytest.mark.parametrize("fault", [each for each in ARGUMENTS if each != "stop"])
def test_in_a_pod(release, pair, fault):
    (logs := pair.state / "logs/shop_pod_uid/redis").mkdir(parents=True)
    release("pod", pair.state, fault, followers_of(pair))
    with repeated(lambda: logs.is_dir() and pair.start(pair.victim)):  # as a kubelet does
        undo(two_servers.node_of(pair))
    assert not rules_beside(pair)
    until(lambda: two_servers.ask(pair.victim, "SET", "key", "1"), 30, "it takes writes")


@pytest.mark.parametrize("fault", ARGUMENTS)
def test_on_a_machine(release, machines, file, fault, request):
    if "disk" in fault:
        request.getfixturevalue("writing")
    with in_use(file) as target:
        [master] = resolve(target, "redis/master")
        followers = {each.name: each.address for each in peers_of(target, master)}
    release("file", file, fault, followers)
    with in_use(file) as target:
        undo(target)
    assert not any("chaosblink" in machines.rules(name) for name in machines.addresses)
    until_steady(machines.sentinels)
