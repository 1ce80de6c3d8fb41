"""The driver's upgrades of the release, over mTLS, with a record of revisions in Helm's place."""

from __future__ import annotations

from typing import Any

import pytest

from blinkchamber.node_driver import faults
from chaosblink.injection import journal
from chaosblink.injection.guardian import Guardian
from chaosblink.platforms import PlatformError
from chaosblink.waiting import until


class Helm:
    """Revisions of one release by their number; a rollback is a new one with old values, as Helm does it."""

    def __init__(self) -> None:
        self.revisions: list[dict[str, Any]] = [{"redis": {"replica": {"replicaCount": 3}}}]
        self.status, self.fails = "deployed", False

    def revision(self) -> int:
        return len(self.revisions)

    def helm_status(self) -> str:
        return self.status

    def chosen_values(self, revision: int | None = None) -> dict[str, Any]:
        return self.revisions[(revision or len(self.revisions)) - 1]

    def upgrade(self, chosen: dict[str, Any]) -> None:
        self.revisions.append(chosen)
        if self.fails:
            self.status = "failed"
            raise PlatformError("upgrade of blinkchamber failed: a pod is not ready")

    def rollback(self, revision: int) -> None:
        self.revisions.append(self.chosen_values(revision))
        self.status = "deployed"


@pytest.fixture
def helm(monkeypatch: pytest.MonkeyPatch) -> Helm:
    found = Helm()
    monkeypatch.setattr(faults, "Release", lambda _context, _run: found)
    return found


def body(driver: Any, **more: Any) -> dict[str, Any]:
    """Return a run's request: the release as the driver reports it, and new values."""
    victims = [driver.client().ask("release", {}).result]
    arguments = {"values": {"redis.replica.replicaCount": "6"}}
    return {"fault": "upgrade", "victims": victims, "arguments": arguments, "ttl": 60, **more}


def test_new_values_are_applied_and_rolled_back(driver: Any, helm: Helm) -> None:
    asked = body(driver)
    reply = driver.client().ask("upgrade", asked)
    assert reply.received <= reply.result["t0"] <= reply.replied
    assert reply.result["proof"]["victims"] == [{"instance": "blinkchamber", "before": 1, "revision": 2}]
    assert helm.chosen_values() == {"redis": {"replica": {"replicaCount": 6}}}
    assert driver.client().ask("residue", asked).result == ["blinkchamber has other values than in revision 1"]
    (line,) = driver.client().ask("undo", asked).result
    assert "nothing is left" in line
    assert helm.chosen_values() == helm.chosen_values(1)
    assert driver.client().ask("residue", asked).result == []


def test_an_upgrade_that_fails_is_rolled_back(driver: Any, helm: Helm) -> None:
    helm.fails = True
    with pytest.raises(PlatformError, match="a pod is not ready"):
        driver.client().ask("upgrade", body(driver))
    assert (helm.chosen_values(), helm.status) == (helm.chosen_values(1), "deployed")
    assert journal.open_faults(driver.node) == []


def test_a_release_that_was_changed_meanwhile_is_left_alone(driver: Any, helm: Helm) -> None:
    asked = body(driver)
    helm.revisions.append({"theirs": True})
    with pytest.raises(PlatformError, match="another change is in progress"):
        driver.client().ask("upgrade", asked)


def test_it_is_rolled_back_when_the_run_is_lost(driver: Any, helm: Helm, monkeypatch: pytest.MonkeyPatch) -> None:
    driver.client().ask("upgrade", body(driver, ttl=600))
    monkeypatch.setattr(Guardian, "SILENCE_LIMIT_S", 1.0)
    until(lambda: helm.chosen_values() == helm.chosen_values(1), 10, "the release has its old values")


def test_no_upgrade_without_a_time_to_live(driver: Any, helm: Helm) -> None:
    with pytest.raises(PlatformError, match="the time to live must be between"):
        driver.client().ask("upgrade", body(driver, ttl=0))
    assert len(helm.revisions) == 1


def test_a_restarted_driver_rolls_back_its_open_upgrade(driver: Any, helm: Helm) -> None:
    asked = body(driver)
    driver.stop()
    victims = [journal.victim_from_json(victim) for victim in asked["victims"]]
    journal.plan(driver.node, "upgrade", asked["arguments"], "blinkchamber", victims, 600)
    helm.revisions.append({"redis": {"replica": {"replicaCount": 6}}})
    driver.start()
    assert helm.chosen_values() == helm.chosen_values(1)
    assert journal.open_faults(driver.node) == []
