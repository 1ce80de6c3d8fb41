"""An upgrade as a run sees it: the host does it, and it must replace every victim or add pods."""

from __future__ import annotations

from typing import Any

import pytest

from blinkchamber.chart import chart_names
from blinkchamber.cluster import release_listing
from blinkchamber.cluster.target import ReleaseTarget
from blinkchamber.faults import upgrade
from chaosblink.faults import pods
from chaosblink.faults.effect import FaultError
from chaosblink.injection.driver import residue, rollback
from chaosblink.injection.injection import inject
from chaosblink.judgement.checkers.proof import proven_victims
from chaosblink.platforms import PlatformError
from chaosblink.platforms.kubernetes import changes
from chaosblink.platforms.kubernetes.agent_client import Reply
from tests.support.kubernetes.fake_cluster import FakeCluster

RELEASE = {"instance": "blinkchamber", "pid": 1, "started": 0.0, "processes": {}}
VALUES = {"postgresql-ha.postgresql.replicaCount": "5"}


class Host:
    """The driver on the host; if `rolls` is false, the upgrade changes no pod's settings."""

    node = "this cluster's host"

    def __init__(self, target: ReleaseTarget) -> None:
        self._target, self.rolls, self.changed = target, True, False
        self.told: list[str] = []

    def ask(self, verb: str, body: dict[str, Any], within: float = 10.0) -> Reply:  # noqa: ARG002
        self.told.append(verb)
        answers = {"release": RELEASE, "residue": ["other values"] if self.changed else []}
        if verb in ("upgrade", "undo"):
            assert body["victims"] == [RELEASE]
            self.changed = verb == "upgrade"
            if self.rolls:
                changes.restart_workload(self._target.api, "StatefulSet", "database", "postgresql")
        done = {"t0": 1, "proof": {"victims": [{"instance": "blinkchamber", "before": 1, "revision": 2}]}}
        return Reply(answers.get(verb, done), 0, 0, 0, 0)


@pytest.fixture
def host(cluster: FakeCluster, target: ReleaseTarget, monkeypatch: pytest.MonkeyPatch) -> Host:
    assert cluster
    made = Host(target)
    monkeypatch.setenv(chart_names.NODE_DRIVER_VARIABLE, "127.0.0.1")
    monkeypatch.setattr(ReleaseTarget, "node_driver", lambda _: made)
    monkeypatch.setattr(upgrade, "start_heartbeat", lambda _: None)
    return made


def test_every_victim_is_proven_to_be_replaced(target: ReleaseTarget, host: Host) -> None:
    effect = inject(target, "upgrade", "postgresql/*", values=VALUES)
    assert proven_victims(effect.proof) == ["postgresql-0", "postgresql-1", "postgresql-2"]
    assert (effect.proof["release"]["revision"], effect.proof["values"]) == (2, VALUES)
    assert "other values" in " ".join(residue(target))
    (line,) = rollback(target)
    assert "undone, nothing is left" in line
    assert host.told.count("undo") == 1
    assert residue(target) == []


def test_an_upgrade_may_only_add_pods(
    target: ReleaseTarget, host: Host, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    def ask(verb: str, *more: Any) -> Reply:
        if verb == "upgrade":
            cluster.set["spec"]["replicas"] = 4
            cluster.pods["postgresql-3"] = cluster._born("postgresql-3", "worker0")
        return Host.ask(host, verb, *more)

    monkeypatch.setattr(release_listing, "WORKLOADS_FRESH_S", 0.0)
    monkeypatch.setattr(host, "ask", ask)
    host.rolls = False
    effect = inject(target, "upgrade", "postgresql/*", values=VALUES)
    assert proven_victims(effect.proof) == ["postgresql-0", "postgresql-1", "postgresql-2"]
    assert [entry["beside"] for entry in effect.proof["victims"]] == [["postgresql-3"]] * 3


def test_an_upgrade_that_replaces_no_pod_fails(
    target: ReleaseTarget, host: Host, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(pods, "GONE_TIMEOUT_S", 0.3)
    host.rolls = False
    with pytest.raises(FaultError, match="did not replace postgresql-0, postgresql-1, postgresql-2"):
        inject(target, "upgrade", "postgresql/*", values=VALUES)
    assert not host.changed


def test_arguments_of_other_faults_are_refused(target: ReleaseTarget, host: Host) -> None:
    with pytest.raises(PlatformError, match="upgrade: got an unexpected keyword argument 'force'"):
        inject(target, "upgrade", "postgresql/*", values=VALUES, force=True)
    assert host.told == []
