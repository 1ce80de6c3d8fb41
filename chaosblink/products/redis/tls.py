"""The TLS settings of all clients of Redis and Sentinel."""

from __future__ import annotations

import os
from typing import Any

from chaosblink.components.tls import BY_ADDRESS, CLIENT_CERTIFICATE, TRUSTED_CA


def for_redis() -> dict[str, Any]:
    """Return redis-py's TLS arguments; none if the platform's servers use no TLS."""
    ca_file = os.environ.get(TRUSTED_CA)
    by_name = BY_ADDRESS not in os.environ
    own = {"ssl_certfile": file} if (file := os.environ.get(CLIENT_CERTIFICATE)) else {}
    return {"ssl": True, "ssl_ca_certs": ca_file, "ssl_check_hostname": by_name, **own} if ca_file else {}
