"""Writes secrets to Vault's KV v2 store, and decides which failures prove that nothing was stored."""

from __future__ import annotations

import asyncio
import contextlib
from dataclasses import dataclass
from typing import ClassVar, Self

import aiohttp

from chaosblink.clients.connections import Attempt, Kept, Refused, judge
from chaosblink.clients.https import session, trust
from chaosblink.clients.prober import RETRY_AFTER_S
from chaosblink.clients.spec import PathSpec, Route, Spec, secret
from chaosblink.components.asking import NO_TLS
from chaosblink.history import Outcome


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

    def role(self) -> dict[str, str]:
        """Return what an AppRole's login takes."""
        return {"role_id": secret(self.role_id_file), "secret_id": secret(self.secret_id_file)}

    @classmethod
    def described(cls, spec: Spec) -> Self | None:
        if not (service := spec.services.get(cls.name)):
            return None
        role_id, secret_id, token = (service.files.get(name, "") for name in ("role_id", "secret_id", "token"))
        host, mount, curve = map(service.value, ("host", "mount", "curve"))
        place = (service.address, service.port, service.ca_file)
        return cls(*place, role_id, secret_id, host, service.states("standby_reads"), token, mount, curve)


STATUSES = {
    400: "malformed: refused",
    403: "permission denied or token gone: refused by the policy check before the backend saw it",
    404: "no such mount: refused",
    405: "operation not supported: refused",
    412: "the standby has not caught up yet: refused",
    413: "too large: refused",
    429: "over a rate quota: refused",
}
"""HTTP status and why nothing was written (Vault API, "HTTP status codes").

5xx is deliberately missing. After a 500, the next leader may still commit the write's Raft entry, which a leader
appended before it stepped down. With 502 to 504, an edge may have lost the answer.
"""
SECRET = b'{"data":{"chaos":"1"}}'
FIRST_VERSION = b'{"data":{"chaos":"1"},"options":{"cas":0}}'
"""The same secret in the form that an engine with `cas_required` accepts too."""
LEADER_WITHIN = aiohttp.ClientTimeout(total=2)
"""How long a Vault server may take to say whether it leads."""


class Answered(Exception):
    """Vault answered with a status other than 2xx."""

    def __init__(self, status: int) -> None:
        super().__init__(f"http-{status}")
        self.status = status


def is_certain(error: BaseException) -> bool:
    """Whether an error proves that the write did not and will not happen."""
    return isinstance(error, Answered) and error.status in STATUSES


def reason(error: BaseException) -> str:
    """Return a short name: the status, or what happened to the connection."""
    if isinstance(error, Answered):
        return str(error)
    if isinstance(error, TimeoutError):
        return "deadline"
    if isinstance(error, aiohttp.ClientConnectorError):
        return "refused" if isinstance(error.os_error, ConnectionRefusedError) else "connect-failed"
    if isinstance(error, aiohttp.ServerDisconnectedError | aiohttp.ClientOSError | ConnectionResetError):
        return "connection-lost"
    return type(error).__name__


def folder(run: str) -> str:
    """Return the folder of a run's secrets below `secret/data/` and `secret/metadata/`.

    Each operation writes one secret into this folder, so the final read needs only one LIST. KV v2 stores a version
    before the metadata that a LIST shows, so a listed id was written (OpenBao, builtin/logical/kv/path_data.go).
    """
    return f"chaos/{run}"


async def log_in(client: aiohttp.ClientSession, route: VaultRoute) -> str:
    """Return a token for the AppRole files; `Answered` or an aiohttp error on failure."""
    if route.token_file:
        return secret(route.token_file)
    async with client.post(url(route, "auth/approle/login"), json=route.role()) as answer:
        if answer.status != 200:
            raise Answered(answer.status)
        return str((await answer.json())["auth"]["client_token"])


def url(route: VaultRoute, path: str, port: int = 0) -> str:
    """Return the URL of an API path under the route's host name, at the route's port unless another is given."""
    return f"{'https' if route.ca_file else 'http'}://{route.host}:{port or route.port}/v1/{path}"


class VaultPath:
    """`vault/persistent` and `vault/fresh`; a fresh one makes a TLS connection for every operation."""

    op = "kv-write"

    def __init__(self, spec: Spec, path: PathSpec) -> None:
        """ValueError when the spec has no route to Vault."""
        self._spec, self._route = spec, VaultRoute.of(spec)
        self._content = SECRET if spec.states("vault", "may_overwrite") else FIRST_VERSION
        self._fresh, self._limit = path.path.endswith("/fresh"), path.connections
        self._folder = f"{self._route.mount}/data/{folder(spec.run)}/"
        self._token = ""
        self._client: aiohttp.ClientSession | None = None

    async def open(self) -> None:
        """Log in once, because a token survives a change of leader."""
        # no limit for fresh connections: every due operation opens one while older ones hang
        self._client = self._session(self._route.address, 0 if self._fresh else self._limit)
        while not self._token:
            try:
                self._token = await log_in(self._client, self._route)
            except (aiohttp.ClientError, Answered, OSError):
                await asyncio.sleep(0.5)

    async def operate(self, attempt: Attempt) -> None:
        """Write the attempt's id as a new secret. Uses POST, because aiohttp repeats a PUT by itself."""
        if self._client is None or not self._token:
            raise Refused("no-token")
        await self._write(self._client, attempt)

    def _session(self, address: str, limit: int) -> aiohttp.ClientSession:
        context = trust(self._route.ca_file, curve=self._route.curve) if self._route.ca_file else NO_TLS
        return session(address, context, limit, self._fresh)

    async def _write(self, client: aiohttp.ClientSession, attempt: Attempt, own_port: int = 0) -> None:
        """Write through the edge, or at one server's `own_port`; that server must not pass the write on."""
        headers = {"X-Vault-Token": self._token} | ({"X-Vault-No-Request-Forwarding": "true"} if own_port else {})
        async with client.post(
            url(self._route, self._folder + attempt.id, own_port),
            data=self._content,
            headers=headers,
            allow_redirects=not own_port,
            trace_request_ctx=attempt,
        ) as answer:
            await answer.read()
            if not 200 <= answer.status < 300:
                raise Answered(answer.status)
            attempt.server = answer.headers.get("X-Vault-Raft-Node-ID", answer.headers.get("X-Served-By", ""))

    async def close(self) -> None:
        """Close every connection."""
        if self._client is not None:
            await self._client.close()

    def verdict(self, error: BaseException, attempt: Attempt) -> tuple[Outcome, str]:
        """A 4xx and anything before sending is certain; a 5xx or a lost answer is unknown."""
        return judge(error, attempt, is_certain(error), reason(error))


class DirectVault(VaultPath):
    """Writes secrets at the server that says it leads, and does not let it forward them."""

    def __init__(self, spec: Spec, path: PathSpec) -> None:
        super().__init__(spec, path)
        self._kept = Kept(self._find_leader, path.connections, RETRY_AFTER_S, full=True)

    async def operate(self, attempt: Attempt) -> None:
        """Write the attempt's id as a new secret, and search for the leader again after any error."""
        if not self._token:
            raise Refused("no-token")
        client, port = await self._kept.take()
        try:
            await self._write(client, attempt, port)
        except BaseException:
            self._kept.drop()
            await client.close()
            raise
        self._kept.give((client, port))

    async def close(self) -> None:
        """Close every connection."""
        for client, _ in self._kept.idle():
            await client.close()
        await super().close()

    async def _find_leader(self) -> tuple[aiohttp.ClientSession, int]:
        for server in self._spec.of("vault"):
            async with contextlib.AsyncExitStack() as unused:
                client = await unused.enter_async_context(self._session(server.address, limit=1))
                with contextlib.suppress(aiohttp.ClientError, OSError):
                    async with client.get(url(self._route, "sys/health", server.port), timeout=LEADER_WITHIN) as answer:
                        await answer.read()
                    if answer.status == 200:
                        unused.pop_all()
                        return client, server.port
        raise Refused("no-leader")
