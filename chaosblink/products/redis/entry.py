"""What a platform file may say about Redis and its Sentinels."""

from __future__ import annotations

from typing import ClassVar

from chaosblink.components.entry import CA, Entry, Setting, Values
from chaosblink.components.tls import BY_ADDRESS, CLIENT_CERTIFICATE, TRUSTED_CA
from chaosblink.instances import Service

USERNAME = Setting("a name")
"""Not taken from the account unasked: a secret that other servers share may name their user."""


class RedisEntry(Entry):
    """An optional account and certificates. Clients find the master by themselves."""

    settings: ClassVar = {"username": USERNAME}
    has_service = False
    account = ("password",)
    optional_account = ("username", CA, "tls.crt", "tls.key")

    @classmethod
    def for_clients(cls, values: Values, host: str) -> tuple[Values, Values]:
        """Put a client certificate and its key into one file."""
        settings, secrets = super().for_clients(values, host)
        if "tls.crt" in values and "tls.key" in values:
            secrets["certificate"] = f"{values['tls.crt']}\n{values['tls.key']}\n"
        return settings, secrets

    @classmethod
    def environment(cls, service: Service) -> dict[str, str]:
        """Name the certificates, which the Sentinels' clients use too."""
        certificate = service.files.get("certificate", "")
        return {TRUSTED_CA: service.ca_file, BY_ADDRESS: "yes", CLIENT_CERTIFICATE: certificate}


class SentinelEntry(Entry):
    """The name of the watched master, and an optional account."""

    settings: ClassVar = {
        "username": USERNAME,
        "master": Setting("the Sentinels' name of the master", r"[\w.-]+", default="mymaster"),
    }
    has_service = has_data = takes_may_lose = False
    account = ("password",)
    optional_account = ("username",)
