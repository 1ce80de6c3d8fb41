"""Backups of PostgreSQL, taken from a dedicated standby that never becomes primary and for which no commit
waits.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from blinkchamber.components.deployed import Deployed, InstanceGroup, LocalPlan
from blinkchamber.components.postgresql import pg_bin
from blinkchamber.components.vault import Vault
from chaosblink.components.server import Answer, Known
from chaosblink.instances import Instance
from chaosblink.products.postgresql.server import Sql
from chaosblink.waiting import Timeout, until

PAUSED_S = 15.0


class Backup(Deployed):
    name = "backup"
    port = 5432
    groups = (InstanceGroup("backup", user="postgres"),)
    question = Sql(b"SELECT pg_is_in_recovery() AS standby")

    @classmethod
    def variables(cls, layout: LocalPlan, instance: Instance) -> dict[str, str]:
        return {"PG_BIN": pg_bin(), **Vault.variables(layout, instance)}

    @classmethod
    def read(cls, reply: list[dict[str, Any]], _instance: Instance, _known: Known) -> Answer:
        """Return the role `active`; empty if it was promoted, because it then no longer follows."""
        return Answer("active" if reply[0]["standby"] else "")

    def version(self) -> str:
        if standbys := self.instances():
            with suppress(Timeout):
                until(lambda: any(map(self.version_of, standbys)), PAUSED_S, "the backups' standby answers")
        return super().version()
