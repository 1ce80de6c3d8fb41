"""A real kubelet and a real agent: a killed server stays dead, and a partition cuts off the peers and the API."""

from __future__ import annotations

import re
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from chaosblink.faults.effect import Effect
from chaosblink.injection.in_cluster import AgentFault
from chaosblink.platforms.file import platform_file
from chaosblink.platforms.kubernetes import names
from chaosblink.platforms.kubernetes.api import api_for_context
from chaosblink.platforms.kubernetes.described import DescribedTarget
from chaosblink.waiting import until
from tests.support.described import cluster, products
from tests.support.described.cluster import kubectl
from tests.support.described.terminal import Run, allow
from tests.support.described.terminal import mine as mine

pytestmark = [pytest.mark.kind, pytest.mark.usefixtures("installed")]
FILE = """
redis: {namespace: shop, selector: app=cache, back_within: 3s}
sentinel: {namespace: shop, selector: app=cache, master: baskets}
"""
VICTIM, DOWN_AFTER_MS = "cache-2", 10_000
WATCHED_S = 20
"""Longer than a kubelet waits before it tries again to make a container."""
KILL, FREEZE, ALONE = "redis-master-kill", "redis-master-freeze", "redis-master-restart-isolated"


@pytest.fixture(scope="module")
def installed(mine: Path) -> None:
    cluster.build("redis")
    kubectl("shop", "create", "namespace", "shop")
    cluster.apply("shop", products.FILES / "busy.yaml")
    kubectl("shop", "rollout", "status", "statefulset/cache", "--timeout=240s")
    (mine / "shop.yaml").write_text(FILE)
    allow("shop.yaml", "power-off")


@pytest.fixture
def target(tmp_path: Path) -> Iterator[DescribedTarget]:
    made = DescribedTarget(api_for_context("mine"), "shop", platform_file.read(Path("shop.yaml")), tmp_path)
    with made.hold():
        yield made


@pytest.fixture(autouse=True)
def kubeconfig(mine: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("kubernetes.config.kube_config.KUBE_CONFIG_DEFAULT_LOCATION", str(mine / "kubeconfig"))
    monkeypatch.setattr("chaosblink.platforms.kubernetes.agent_client._heartbeats", {})


@pytest.fixture
def writes() -> Iterator[None]:
    """Write to the master, because a disk fault is proven only by a call that it hit."""
    shell = ("exec", "cache-0", "-c", "watcher", "--", "sh", "-c")
    writer = kubectl("shop", *shell, "redis-cli -r -1 -i 0.1 incr beats >/dev/null 2>&1 & echo $!")
    yield
    kubectl("shop", *shell, f"kill {writer}")


def broken(target: DescribedTarget, name: str, **arguments: bool) -> tuple[AgentFault, Effect]:
    fault = AgentFault(target, name, 600, arguments)
    return fault, fault.inject(fault.victims(f"redis/={VICTIM}"))


def on_node(script: str) -> str:
    return kubectl(names.NAMESPACE, "exec", "daemonset/chaosblink-agent", "--", "sh", "-c", script)


def status(field: str, container: str = "store") -> str:
    path = f'{{.status.containerStatuses[?(@.name=="{container}")].{field}}}'
    return kubectl("shop", "get", "pod", VICTIM, f"-ojsonpath={path}")


def containers_with_processes(uid: str) -> set[str]:
    """Return the ids of the pod's containers in which the node's kernel has a process."""
    groups = on_node("cat /proc/[0-9]*/cgroup 2>/dev/null || true").replace("_", "-")
    return set(re.findall(rf"pod{uid}.*([0-9a-f]{{64}})", groups))


def files() -> str:
    listing = ("find", "/data", "-printf", r"%p %s %T@ %C@\n")
    return kubectl("shop", "exec", VICTIM, "-c", "watcher", "--", *listing)


def test_a_server_that_is_held_down_runs_no_process_and_changes_no_file(target: DescribedTarget) -> None:
    uid = kubectl("shop", "get", "pod", VICTIM, "-ojsonpath={.metadata.uid}")
    server, restarts = status("containerID").rpartition("/")[2], int(status("restartCount"))
    running, written = containers_with_processes(uid), files()
    assert server in running
    until(lambda: files() != written, 10, "a running server changes its files")

    fault, effect = broken(target, "kill", stays_down=True)
    written, began = files(), time.monotonic()
    until(lambda: status("state.waiting.reason") == "CreateContainerConfigError", 60, "the kubelet tries to restart it")
    while True:
        assert containers_with_processes(uid) == running - {server}
        assert files() == written
        if time.monotonic() - began > WATCHED_S:
            break
    assert (status("ready"), int(status("restartCount"))) == ("false", restarts)
    peer = ("exec", "cache-1", "-c", "watcher", "--", "redis-cli", "-h", f"{VICTIM}.cache", "-p", "26379", "ping")
    assert kubectl("shop", *peer) == "PONG"  # the pod is not cut off

    fault.revert(effect)
    assert fault.residue(effect.victims) == []
    until(lambda: status("ready") == "true", 60, "the server is back")
    assert files() != written
    assert (int(status("restartCount")), status("restartCount", "watcher")) == (restarts + 1, "0")
    assert "Ready to accept connections" in kubectl("shop", "logs", VICTIM, "-c", "store", "--previous")


def test_a_partition_cuts_off_the_peers_and_the_api(target: DescribedTarget) -> None:
    fault, effect = broken(target, "isolate")
    fault.revert(effect)
    assert effect.proof["victims"][0]["unreachable"] == ["cache-0", "cache-1", "the API"]


@pytest.mark.usefixtures("writes")
@pytest.mark.parametrize("name", ["pause", "isolate", "power-off", "lag", "packet-loss", "slow-disk", "full-disk"])
def test_the_agent_undoes_a_fault_by_itself(target: DescribedTarget, name: str) -> None:
    """The victim is a replica, so what lags here is its acknowledgements."""
    peers = {each.name: each.address for each in target.instances("redis") if each.name != VICTIM}
    fault = AgentFault(target, name, 15, {"followers": peers} if name == "lag" else {})
    effect = fault.inject(fault.victims(f"redis/={VICTIM}"))
    assert fault.residue(effect.victims)
    until(lambda: not fault.residue(effect.victims), 60, "the agent has undone it", every=1)
    until(lambda: status("ready") == "true", 120, "the server is ready")


def test_a_server_comes_back_if_its_agent_is_killed(target: DescribedTarget) -> None:
    restarts = int(status("restartCount"))
    broken(target, "kill", stays_down=True)
    agent = on_node("grep -l 'chaosblink[.]injection[.]agent' /proc/[0-9]*/cmdline || true").split("/")[2]
    on_node(f"(sleep 1; kill -KILL {agent}) >/dev/null 2>&1 &")
    until(lambda: int(status("restartCount")) > restarts and status("ready") == "true", 120, "it is back", every=1)
    until(lambda: not on_node("find /var/log/pods -name '.*.held'"), 60, "the new agent has left nothing", every=1)
    kubectl(names.NAMESPACE, "wait", "--for=condition=Ready", "pods", "-l", names.AGENT_LABEL, "--timeout=120s")


def test_a_kill_lasts_until_the_failover_although_the_bound_has_passed() -> None:
    run = Run("shop.yaml", KILL)
    assert "failed over:" in run.of(KILL, "one-failover")["why"]
    assert run.of(KILL, "writes-within")["measured"]["max"] > DOWN_AFTER_MS / 2


def test_a_freeze_holds_until_its_undo() -> None:
    assert "failed over:" in Run("shop.yaml", FREEZE).of(FREEZE, "one-failover")["why"]


def test_a_leader_restarts_inside_a_partition() -> None:
    counts = "-ojsonpath={.items[*].status.containerStatuses[*].restartCount}"
    before = sum(map(int, kubectl("shop", "get", "pods", counts).split()))
    run = Run("shop.yaml", ALONE)
    assert sum(map(int, kubectl("shop", "get", "pods", counts).split())) == before + 1
    assert "failed over:" in run.of(ALONE, "one-failover")["why"]
