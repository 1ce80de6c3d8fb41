"""Settings of one instance, from its environment; secrets are files, as written by an injector."""

from __future__ import annotations

import json
import os
from dataclasses import dataclass, field
from pathlib import Path

CLIENT_ID = "blinkchamber-login"
"""The application's id on a platform without generated ids."""


@dataclass(frozen=True, slots=True)
class Settings:
    """All settings of an instance."""

    instance: str
    address: str
    port: int
    work: Path
    """Folder for films during conversion."""
    database_host: str
    database_port: int
    redis_host: str
    redis_port: int
    trusted_ca: str
    """The CA's file if Redis uses TLS, else empty; libpq has its own variables."""
    files: str
    """Address of the file service."""
    identity: str
    """The identity server's address for this instance; users know it as `ISSUER`."""
    ca_file: str
    mail_fronts: tuple[str, ...]
    """Addresses that accept mail; empty if no mail servers are deployed."""
    lease_s: float
    """Another instance takes over a job after this much silence."""
    database_password: str = field(repr=False)
    redis_password: str = field(repr=False)
    files_key: str = field(repr=False)
    session_key: str = field(repr=False)
    login_client_token: str = field(repr=False)
    mail_password: str = field(repr=False)
    client_id: str = CLIENT_ID


ISSUER = "https://identity.blinkchamber.test"
HOME = "https://app.blinkchamber.test"


def from_environment() -> Settings:
    """Read all settings; KeyError or OSError names a missing one."""
    variables = os.environ

    def secret(name: str) -> str:
        return Path(variables["SECRETS"], name).read_text(encoding="utf-8").strip()

    ids = json.loads(secret("client-ids")) if Path(variables["SECRETS"], "client-ids").exists() else {}
    return Settings(
        instance=variables["INSTANCE"],
        address=variables["ADDRESS"],
        port=int(variables["PORT"]),
        work=Path(variables["DATA"]),
        database_host=variables["DATABASE_HOST"],
        database_port=int(variables["DATABASE_PORT"]),
        redis_host=variables["REDIS_HOST"],
        redis_port=int(variables["REDIS_PORT"]),
        trusted_ca=variables.get("TRUSTED_CA", ""),
        files=f"http://{_address(variables['FILESERVICE_SERVERS'])}:{variables.get('FILESERVICE_PORT', '8081')}",
        identity=variables.get("IDENTITY_URL", f"https://{variables['DATABASE_HOST']}"),
        ca_file=f"{variables['TLS']}/ca.crt",
        mail_fronts=tuple(_address(front) for front in variables.get("MAILFRONT_SERVERS", "").split()),
        lease_s=float(variables.get("VIDEO_LEASE_S", "10")),
        database_password=secret("videoapp-password"),
        redis_password=secret("redis-password"),
        files_key=secret("fileservice-key"),
        session_key=secret("videoapp-session-key"),
        login_client_token=secret("login-client-token"),
        mail_password=secret("videoapp-mail-password"),
        client_id=ids.get("client_id", CLIENT_ID),
    )


def _address(server: str) -> str:
    """Return the address in `name=address`."""
    return server.partition("=")[2]
