"""A server that stays down: the platform's own alert reaches its receiver, once, and ends with the cause."""

from __future__ import annotations

import time

import pytest

from blinkchamber.components.monitoring import Receiver
from blinkchamber.components.vault import Vault
from chaosblink.platforms import open_target
from chaosblink.waiting import until
from tests.support.running.commands import Cli

pytestmark = pytest.mark.long

FIRES_S = 100
"""The owner's minute, and what scraping and grouping add."""
ENDS_S = 60


def test_the_alert_for_a_dead_standby_comes_once_and_ends_with_it(cli: Cli, platform: str) -> None:
    target = open_target(platform)
    vault, began = Vault(target), time.time()
    standby = next(instance for instance in vault.instances() if vault.role(instance) == "standby")

    def told() -> list[tuple[str, str]]:
        return [(each["alert"], each["status"]) for each in Receiver(target).alerts(began)]

    cli("stop", "--name", platform, standby.name)
    try:
        until(told, FIRES_S, "an alert reaches the receiver", every=1)
    finally:
        cli("start", "--name", platform, standby.name)
    until(lambda: told()[-1][1] == "resolved", ENDS_S, "it ends", every=1)
    assert told() == [("VaultSealed", "firing"), ("VaultSealed", "resolved")]
