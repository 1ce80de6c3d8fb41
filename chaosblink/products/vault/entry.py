"""What a platform file may say about Vault or OpenBao."""

from __future__ import annotations

from typing import ClassVar

from chaosblink.components.entry import CA, Entry, Setting, Values

ADMIN_TOKEN = "admin_token"
"""An optional token that may read `sys/storage/raft/autopilot/state`."""


class VaultEntry(Entry):
    """A token, the engine to write to, and the name in the servers' certificates."""

    settings: ClassVar = {
        "mount": Setting("the path of a KV v2 engine, as in secret", r"[\w-]+(/[\w-]+)*", default="secret"),
        "host": Setting("a name in lower case", "[a-z0-9][a-z0-9.-]*"),
    }
    needs_account = True
    account = ("token",)
    optional_account = (CA, ADMIN_TOKEN)
    takes_may_lose = False

    @classmethod
    def for_clients(cls, values: Values, host: str) -> tuple[Values, Values]:
        """Remove white space from tokens, because a client would quote such a token in its error."""
        settings, secrets = super().for_clients(values, host)
        tokens = {name: "".join(secrets[name].split()) for name in ("token", ADMIN_TOKEN) if name in secrets}
        return settings, secrets | tokens
