"""The rule that names each setting and state of Vault whose effect on a failover is not known."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from chaosblink.components.rules import TAKEOVER, Found, NotApplicable, NotUnderstood, Servers, Step, Unexamined, rule
from chaosblink.products.vault import readings
from chaosblink.products.vault import settings as vault_settings
from chaosblink.products.vault.api import CONFIGURATION, HA_STATUS, RAFT, seal_type
from chaosblink.products.vault.readings import Optional

_AUTOPILOTS_SETTINGS = "sys/storage/raft/autopilot/configuration"
_MOST_SKEW_S = 10
"""The largest difference between two clocks that is harmless. A new leader's cluster certificate allows for 30 s."""


@rule(
    "vault-understood",
    TAKEOVER,
    "Every setting and state of Vault is understood",
    effect="a failover may not work",
    fix="prove a failover on a test installation",
    experiment="vault-leader-kill",
    step=Step.PROMOTE,
)
def understood(servers: Servers) -> Found:
    if servers.is_endpoint:
        raise NotApplicable
    leader, working = servers.leader, [one for one, answer in servers.answers.items() if not answer.trouble]
    seals, health = servers.each(readings.seal, working), servers.each(readings.health, working)
    for one, its in (*seals.items(), *((one, its.said) for one, its in health.items())):
        yield from (NotUnderstood(name, one, why) for name, why in vault_settings.in_status(its).items())
    yield from _differing("version", [its["version"] for its in seals.values()])
    yield from _differing("seal", [seal_type(its) for its in seals.values()])
    if (
        health
        and max(x.least_ahead_s for x in health.values()) - min(x.most_ahead_s for x in health.values()) > _MOST_SKEW_S
    ):
        yield NotUnderstood("server_time_utc", why="the clocks differ, so leases may end early on a new leader")

    # A token that was enough for the other rules need not read these.
    paths = CONFIGURATION, HA_STATUS, RAFT, _AUTOPILOTS_SETTINGS
    told = {path: servers.read(Optional(path), leader) for path in paths}
    if refused := [path for path, its in told.items() if its is None]:
        yield Unexamined(f"what {' and '.join(refused)} would show, if the token had `read` there")
    autopilot = vault_settings.in_autopilot(told[_AUTOPILOTS_SETTINGS] or {})
    yield from (NotUnderstood(name, why=why) for name, why in autopilot.items())
    if told[RAFT] and told[HA_STATUS]:
        yield from _moved(told[RAFT]["config"]["servers"], told[HA_STATUS]["nodes"])
    if told[CONFIGURATION]:
        read = replace(servers, gaps=[]).each(Optional(CONFIGURATION), working)
        if silent := [one.name for one in working if not read.get(one.name)]:
            yield Unexamined(f"the configuration of {', '.join(silent)}, which only a leader shows")
        yield from _configured({one: vault_settings.flat(its) for one, its in read.items() if its})


def _configured(settings: dict[str, dict[str, Any]]) -> Found:
    for one, its in settings.items():
        yield from (NotUnderstood(name, one, why) for name, why in vault_settings.in_configuration(its).items())
    for name in vault_settings.ALIKE:
        yield from _differing(name, [its.get(name) for its in settings.values()])


def _differing(name: str, values: list[Any]) -> Found:
    if any(each != values[0] for each in values):
        yield NotUnderstood(name, why="it differs between the servers")


def _moved(members: list[dict[str, Any]], nodes: list[dict[str, Any]]) -> Found:
    """Name a server that announces another address than the one at which Raft looks for it."""
    stored = {each["address"] for each in members}
    for address in (each["cluster_address"].partition("//")[2] for each in nodes):
        if address and address not in stored:
            why = f"Raft's configuration lacks {address}, so the others may not reach that server after a failover"
            yield NotUnderstood("cluster_addr", why=why)
