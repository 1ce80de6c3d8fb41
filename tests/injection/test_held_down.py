"""A killed server stays dead until its fault ends. A thread plays the kubelet; a real one is tested on kind."""

from __future__ import annotations

import shutil
import signal
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from chaosblink.injection import journal
from chaosblink.injection.agent.hold import Hold
from chaosblink.injection.guardian import Guardian
from chaosblink.injection.in_cluster import AgentFault
from chaosblink.platforms import PlatformError
from chaosblink.platforms.kubernetes import agent_client
from chaosblink.waiting import until
from tests.support.injection.agent import Cluster, Cuts
from tests.support.injection.kubelet import POD, Kubelet
from tests.support.injection.kubelet import kubelet as kubelet


@pytest.fixture
def kill(agent: Any, kubelet: Kubelet, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AgentFault:
    monkeypatch.setattr(agent_client, "_heartbeats", {"worker2": None})  # no heartbeats
    cluster: Any = Cluster(agent, {POD: kubelet.asked}, tmp_path / "run-state")
    return AgentFault(cluster, "kill", 60, {"stays_down": True})


def test_no_container_starts_until_the_fault_ends(kill: AgentFault, kubelet: Kubelet, pods: Any) -> None:
    effect = kill.inject(kill.victims("postgresql/*"))
    until(lambda: kubelet.failures > 3, 10, "the kubelet tries again and again")
    assert effect.proof["victims"][0]["held_down"]
    assert not kubelet.restarted
    assert pods.boxes[2].poll() is None  # the sidecar
    assert kill.residue(effect.victims) == [f"{POD} is held down"]
    kill.revert(effect)
    assert kubelet.restarted
    assert kill.residue(effect.victims) == []
    assert [file.relative_to(pods.logs(POD)) for file in pods.logs(POD).parent.glob("*/*")] == [Path("0.log")]


def test_the_hold_ends_when_the_run_is_lost(
    kill: AgentFault, kubelet: Kubelet, monkeypatch: pytest.MonkeyPatch
) -> None:
    kill.inject(kill.victims("postgresql/*"))
    monkeypatch.setattr(Guardian, "SILENCE_LIMIT_S", 0.0)
    until(lambda: kubelet.restarted, 10, "the server runs again")


def test_a_new_agent_ends_the_hold_without_the_api(
    kill: AgentFault, kubelet: Kubelet, agent: Any, pods: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    kill.inject(kill.victims("postgresql/*"))
    monkeypatch.setattr(agent.guardian, "undo_due", list)  # as if it were killed
    agent.stop()
    assert not kubelet.restarted
    pods.away = True
    agent.start()
    assert kubelet.restarted
    assert journal.open_faults(agent.node) == []


def test_a_server_that_ran_in_spite_of_the_hold_is_reported(kill: AgentFault, pods: Any) -> None:
    effect = kill.inject(kill.victims("postgresql/*"))
    pods.pods[POD]["status"]["containerStatuses"][0]["restartCount"] = 1
    with pytest.raises(PlatformError, match="restarted although it should stay down"):
        kill.revert(effect)
    assert kill.residue(effect.victims) == []


def test_a_server_that_cannot_be_held_down_is_not_killed(kill: AgentFault, pods: Any) -> None:
    shutil.rmtree(pods.logs(POD))
    with pytest.raises(PlatformError, match="cannot be held down"):
        kill.inject(kill.victims("postgresql/*"))
    assert all(box.poll() is None for box in pods.boxes)


def test_the_hold_is_closed_when_an_operator_removes_the_pod(
    kill: AgentFault, kubelet: Kubelet, agent: Any, pods: Any
) -> None:
    effect = kill.inject(kill.victims("postgresql/*"))
    kubelet.stop()
    shutil.rmtree(pods.logs(POD).parent)
    pods.delete(POD)
    kill.revert(effect)
    assert journal.open_faults(agent.node) == []


@pytest.mark.parametrize("comm", ["conmon", "conmonrs", "crun"])
def test_cri_os_monitor_and_its_helpers_are_not_the_server(
    kill: AgentFault, kubelet: Kubelet, pods: Any, comm: str
) -> None:
    group = pods.proc / str(pods.run(kubelet.asked["uid"], pods.server(POD), ["sleep", "600"], comm)) / "cgroup"
    if comm == "crun":
        group.write_text(group.read_text().replace("cri-containerd-", "crio-conmon-"))
    monitor = pods.boxes[-1]
    kill.revert(kill.inject(kill.victims("postgresql/*")))
    assert (pods.boxes[1].wait(5), monitor.poll()) == (-signal.SIGKILL, None)


def test_the_packet_filter_in_an_earlier_releases_journal_is_removed(kill: AgentFault, agent: Any) -> None:
    (victim,) = kill.victims("postgresql/*")
    place = {key: value for key, value in victim.place.items() if key not in ("server", "restarts", "pin")}
    journal.plan(agent.node, "kill", {"stays_down": True}, "", [replace(victim, place=place)], 60)
    agent.guardian.undo_due = list
    agent.stop()
    agent.build()
    agent.node._partition = cuts = Cuts()
    Guardian(agent.node.state, lambda: agent.node).undo_due()
    agent.start()
    assert cuts.asked == ["mend"]


def test_the_logs_come_back_beside_those_of_a_faster_kubelet(tmp_path: Path) -> None:
    (folder := tmp_path / "db").mkdir()
    (folder / "0.log").touch()
    Hold(folder).begin()
    folder.unlink()
    folder.mkdir()
    (folder / "1.log").touch()
    Hold(folder).end()
    assert sorted(file.name for file in tmp_path.rglob("*")) == ["0.log", "1.log", "db"]
