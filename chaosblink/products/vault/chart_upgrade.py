"""Checks whether an upgrade changes Vault's storage or seal, which needs a migration, for `vault-migration`."""

from __future__ import annotations

from chaosblink.conformance.charts.release import Container
from chaosblink.conformance.charts.rules import HOLDS, ChartFindings, Undecided, Violation
from chaosblink.conformance.charts.upgrade.versions import Upgrade
from chaosblink.products.vault.chart_config import seals_of, storage_of


def check_storage_and_seal(upgrade: Upgrade, old: Container, new: Container) -> ChartFindings:
    """Compare two versions of a server, if the manifests show both configurations and the old one has kept data."""
    old_storage, new_storage = storage_of(old)[0], storage_of(new)[0]
    if old_storage in ("", "inmem") or not new_storage:
        return
    yield HOLDS
    if old_storage != new_storage:
        why = f"the storage of {new} changes from {old_storage} to {new_storage}"
        if upgrade.adds_command(new, "operator migrate"):
            yield Undecided(f"{why}, and a new script may migrate its data")
        else:
            yield Violation(why, "keep the earlier storage, or first copy the data with `vault operator migrate`")
    old_seals, new_seals = (seals_of(server) or {"shamir"} for server in (old, new))
    if not old_seals & new_seals:  # with several seals, one that stays is enough
        why = f"the seal of {new} changes from {min(old_seals)} to {min(new_seals)}"
        if unseen := old.unseen_settings or new.unseen_settings:
            yield Undecided(f"{why}, unless {unseen} holds a seal")
        elif upgrade.adds_command(new, "unseal.* -migrate"):
            yield Undecided(f"{why}, and a new script may migrate its keys")
        else:
            fix = "keep the earlier seal, or plan `vault operator unseal -migrate` and turn this rule off"
            yield Violation(why, fix, settings=(r'\bseal +"',))
