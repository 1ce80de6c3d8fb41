"""How clients reach Vault."""

from __future__ import annotations

from dataclasses import dataclass
from typing import ClassVar, Self

from chaosblink.clients.spec import Route, Spec


@dataclass(frozen=True, slots=True)
class VaultRoute(Route):
    """How clients reach Vault; `host` is used in SNI, certificate check and Host header. One AppRole value per file.

    Without `ca_file`, clients use plain HTTP.
    """

    name: ClassVar = "vault"
    address: str
    port: int
    ca_file: str
    role_id_file: str
    secret_id_file: str
    host: str = "vault.blinkchamber.test"
    standby_reads: bool = True
    """False for HashiCorp Vault, whose standbys send every read to the leader."""
    token_file: str = ""
    """A token to use instead of the AppRole."""
    mount: str = "secret"
    curve: str = ""
    """The curve of the key exchange; empty for a platform installed by others, which may accept only some."""

    @classmethod
    def described(cls, spec: Spec) -> Self | None:
        if not (service := spec.services.get(cls.name)):
            return None
        role_id, secret_id, token = (service.files.get(name, "") for name in ("role_id", "secret_id", "token"))
        host, mount, curve = map(service.value, ("host", "mount", "curve"))
        place = (service.address, service.port, service.ca_file)
        return cls(*place, role_id, secret_id, host, service.states("standby_reads"), token, mount, curve)
