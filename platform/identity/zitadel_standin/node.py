"""The state of a running node; every handler and every step of the login gets it as its first argument."""

from __future__ import annotations

from dataclasses import dataclass

from joserfc.jwk import RSAKey

from zitadel_standin import errors
from zitadel_standin.cache import Cache
from zitadel_standin.database import Database
from zitadel_standin.settings import Settings


@dataclass(slots=True)
class Node:
    """One server of the stand-in. `key` is None until the database is prepared; before that only `/debug` answers."""

    settings: Settings
    database: Database
    cache: Cache
    key: RSAKey | None = None
    gateway_connected: bool = False

    @property
    def signing_key(self) -> RSAKey:
        """The platform's signing key; RuntimeError before the database was prepared."""
        if self.key is None:
            raise RuntimeError("the database has not been prepared yet")
        return self.key

    def require_gateway(self) -> None:
        """Raise ZITADEL's refusal of a REST call at its start."""
        if not self.gateway_connected:
            raise errors.ApiError(errors.UNAVAILABLE, "connection error: connect: connection refused")
