"""The CAs that the platform's clients trust, from a file that may change while they run."""

from __future__ import annotations

import os
import ssl
from pathlib import Path
from typing import Any

TRUSTED_CA = "CHAOSBLINK_TRUSTED_CA"
"""Environment variable: the CA's file if all servers use TLS, else empty. The process that opens a platform sets it,
also for its children, so that connections need no extra argument."""
BY_ADDRESS = "CHAOSBLINK_BY_ADDRESS"
"""Environment variable: set if clients connect to addresses that no certificate contains, such as those of pods."""
CLIENT_CERTIFICATE = "CHAOSBLINK_CLIENT_CERTIFICATE"
"""Environment variable: a file with a certificate and its key, for a Redis that demands one from its clients."""


def for_libpq() -> dict[str, str]:
    """Return libpq's TLS parameters for PostgreSQL and PgPool: a verified host name, or no TLS.

    Without TLS, libpq does not read `~/.postgresql`.
    """
    ca_file = os.environ.get(TRUSTED_CA)
    mode = "verify-ca" if BY_ADDRESS in os.environ else "verify-full"
    secured = {"sslmode": mode, "sslrootcert": ca_file} if ca_file else {"sslmode": "disable"}
    return {**secured, "gssencmode": "disable"}


def for_redis() -> dict[str, Any]:
    """Return the same for a redis-py client."""
    ca_file = os.environ.get(TRUSTED_CA)
    by_name = BY_ADDRESS not in os.environ
    own = {"ssl_certfile": file} if (file := os.environ.get(CLIENT_CERTIFICATE)) else {}
    return {"ssl": True, "ssl_ca_certs": ca_file, "ssl_check_hostname": by_name, **own} if ca_file else {}


class Trust(ssl.SSLContext):
    """Trusts the CAs that a file contains at each handshake. A removed CA stays trusted until the process ends.

    A server must present a certificate for `host`, whatever its address; the default is the name in the request.
    """

    host = ""
    _file: Path
    _read_at = -1

    def wrap_socket(self, *arguments: Any, **options: Any) -> ssl.SSLSocket:
        """Used by sockets and `requests`."""
        return super().wrap_socket(*arguments, **self._options(options))

    def wrap_bio(self, *arguments: Any, **options: Any) -> ssl.SSLObject:
        """Used by asyncio."""
        return super().wrap_bio(*arguments, **self._options(options))

    def read(self) -> None:
        """Load the file's CAs if it has changed; OSError or SSLError if it cannot be used."""
        if (written_at := self._file.stat().st_mtime_ns) != self._read_at:
            self.load_verify_locations(self._file)
            self._read_at = written_at

    def _options(self, given: dict[str, Any]) -> dict[str, Any]:
        self.read()
        return {**given, "server_hostname": self.host} if self.host else given


CHEAP_CURVE = "prime256v1"
"""P-256, which every TLS 1.3 server must support. A machine's OpenSSL settings may prefer P-384, which costs both ends
several times as much, and the load would then depend on the machine."""


def trust(ca_file: str | Path, host: str = "", curve: str = "") -> Trust:
    """Return a context that trusts the CAs in a file; OSError or SSLError when it cannot be used.

    `curve` is the only one offered for the key exchange; by default, the machine's settings decide.
    """
    context = Trust(ssl.PROTOCOL_TLS_CLIENT)
    if curve:
        context.set_ecdh_curve(curve)
    context.host, context._file = host, Path(ca_file)
    context.read()
    return context
