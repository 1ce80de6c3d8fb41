"""Settings of one node, read once from the environment and from secret files."""

from __future__ import annotations

import hmac
import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from zitadel_standin.names import API_CLIENT, LOGIN_CLIENT


class SettingsError(Exception):
    """A setting is missing or wrong; the message is one line and names the variable, never a secret."""


@dataclass(frozen=True, slots=True)
class Settings:
    """All a node needs to know. Times are seconds; secrets stay out of `repr`."""

    instance: str
    address: str
    port: int
    external_url: str
    database_host: str
    database_port: int
    database_name: str
    database_user: str
    redis_host: str
    redis_port: int
    trusted_ca: str = field(default="", kw_only=True)
    """File of the CA where every server speaks TLS, else empty; libpq has variables of its own."""
    certificate: tuple[str, str] | None = field(default=None, kw_only=True)
    """Files of this node's own certificate and key, where it speaks TLS itself."""
    seed_users: int
    bcrypt_cost: int
    pool_size: int
    pool_idle: int
    acquire_timeout: float
    connection_lifetime: float
    breaker_open: float
    admin_token_file: str = field(default="", kw_only=True)
    """Where the node leaves the administrator's token for the installer, if anywhere."""
    database_password: str = field(repr=False)
    redis_password: str = field(repr=False)
    login_client_token: str = field(repr=False)
    api_client_secret: str = field(repr=False)
    masterkey: bytes = field(repr=False)
    user_password: str = field(repr=False)
    generated: Mapping[str, str] = field(default_factory=dict, repr=False)
    """`client_id`, `api_client_id` and `api_secret` from Vault; empty on a platform that has only the fixed ids."""

    @property
    def admin_token(self) -> str:
        """The first administrator's token, which is the same on every node."""
        return hmac.digest(self.masterkey, b"administrator", "sha256").hex()

    @property
    def applications(self) -> set[str]:
        """The ids of the public application."""
        return {LOGIN_CLIENT, self.generated.get("client_id", LOGIN_CLIENT)}

    @property
    def apis(self) -> dict[str, str]:
        """The ids that may introspect tokens, with their secrets."""
        more = {self.generated["api_client_id"]: self.generated["api_secret"]} if self.generated else {}
        return {API_CLIENT: self.api_client_secret, **more}


def from_environment(environment: Mapping[str, str]) -> Settings:
    """Read every variable and secret file; SettingsError names the first that is missing or wrong."""
    read = _Reader(environment)
    login_client_token = read.secret("LOGIN_CLIENT_TOKEN_FILE")
    seed_users = read.number("SEED_USERS", 0, at_least=0)
    return Settings(
        instance=read.text("INSTANCE", "identity"),
        address=read.text("ADDRESS"),
        port=read.number("PORT", 8080, at_least=1),
        external_url=read.text("EXTERNAL_URL", "https://identity.blinkchamber.test").rstrip("/"),
        database_host=read.text("DATABASE_HOST"),
        database_port=read.number("DATABASE_PORT", 5432, at_least=1),
        database_name=read.text("DATABASE_NAME", "zitadel"),
        database_user=read.text("DATABASE_USER", "zitadel"),
        database_password=read.secret("DATABASE_PASSWORD_FILE"),
        redis_host=read.text("REDIS_HOST"),
        redis_port=read.number("REDIS_PORT", 6379, at_least=1),
        trusted_ca=environment.get("TRUSTED_CA", ""),
        certificate=read.certificate(),
        redis_password=read.secret("REDIS_PASSWORD_FILE"),
        login_client_token=login_client_token,
        api_client_secret=read.secret("API_CLIENT_SECRET_FILE", login_client_token),
        generated=_generated(read.secret("CLIENTS_FILE", "{}")),
        masterkey=_masterkey(read.secret("MASTERKEY_FILE")),
        seed_users=seed_users,
        user_password=read.secret("USER_PASSWORD_FILE") if seed_users else "",
        bcrypt_cost=read.number("BCRYPT_COST", 10, at_least=4),
        pool_size=read.number("DATABASE_MAX_OPEN_CONNS", 10, at_least=1),
        pool_idle=read.number("DATABASE_MAX_IDLE_CONNS", 5, at_least=0),
        acquire_timeout=read.number("DATABASE_ACQUIRE_TIMEOUT_S", 5, at_least=1),
        connection_lifetime=read.number("DATABASE_MAX_CONN_LIFETIME_S", 60, at_least=1),
        breaker_open=read.number("CACHE_BREAKER_OPEN_S", 60, at_least=1),
        admin_token_file=environment.get("ADMIN_TOKEN_FILE", ""),
    )


def _generated(text: str) -> dict[str, str]:
    keys = ("client_id", "api_client_id", "api_secret")
    try:
        given = json.loads(text)
        return {key: str(given[key]) for key in keys} if "client_id" in given else {}
    except (ValueError, KeyError, TypeError):
        raise SettingsError(f"CLIENTS_FILE must be a JSON object with {', '.join(keys)}") from None


def _masterkey(value: str) -> bytes:
    """ZITADEL refuses any masterkey that is not exactly 32 bytes; so does this node."""
    key = value.encode()
    if len(key) != 32:
        raise SettingsError(f"MASTERKEY_FILE: the masterkey must be 32 bytes, it is {len(key)}")
    return key


@dataclass(frozen=True, slots=True)
class _Reader:
    environment: Mapping[str, str]

    def text(self, name: str, default: str | None = None) -> str:
        value = self.environment.get(name) or default
        if not value:
            raise SettingsError(f"{name} is not set")
        return value

    def certificate(self) -> tuple[str, str] | None:
        """The files of certificate and key, where there are any."""
        if "CERTIFICATE_FILE" not in self.environment:
            return None
        return self.text("CERTIFICATE_FILE"), self.text("KEY_FILE")

    def number(self, name: str, default: int, at_least: int) -> int:
        value = self.text(name, str(default))
        if not value.isdecimal() or int(value) < at_least:
            raise SettingsError(f"{name} must be a whole number of at least {at_least}")
        return int(value)

    def secret(self, name: str, default: str | None = None) -> str:
        """Return a secret file's content without its trailing newline."""
        path = self.environment.get(name)
        if not path and default is not None:
            return default
        if not path:
            raise SettingsError(f"{name} is not set")
        try:
            value = Path(path).read_text(encoding="utf-8").rstrip("\r\n")
        except (OSError, UnicodeDecodeError) as error:
            raise SettingsError(f"{name}: cannot be read ({type(error).__name__})") from None
        if not value:
            raise SettingsError(f"{name}: the file is empty")
        return value
