"""Adds a remedy to a server's own words, but only where those words or a further observation name the cause."""

from __future__ import annotations

import re
import socket

from chaosblink.instances import Instance
from chaosblink.platforms.kubernetes.described_target import DescribedTarget

CONNECTS_WITHIN_S = 3.0
REMEDIES = {
    "password authentication failed|SASL authentication failed|WRONGPASS|invalid username-password|NOAUTH"
    "|Authentication required|role .* does not exist": "correct the account in its Secret",
    "database .* does not exist|no such database": "set dbname",
    "no pg_hba.conf entry": "admit the pods of the namespace chaosblink in pg_hba.conf",
    "serializable mode in a hot standby": "use an account whose default_transaction_isolation is 'read committed'",
    "NOPERM|no permissions to": "allow the user ROLE, INFO, RPUSH, LRANGE and DEL on chaos:*",
    "certificate verify failed": "check ca.crt, and for Vault the host",
    "certificate required": "add tls.crt and tls.key",
    "wrong version number|server does not support SSL": "the server speaks no TLS, so leave out ca.crt",
    "HTTP request to an HTTPS server": "add ca.crt",
    "Connection refused|Connect call failed": "check the port",
    r"\bis sealed": "unseal it",
    "servers lead": "the selector must name exactly one leader and its followers",
    "is detached|is not ready|servers run|no new writes": "repair it, or leave it out of the selector",
}
"""Messages of servers, TLS libraries and the kernel that have one cause; the first that an error contains counts."""
IN_MESH = (
    "the pod has an Istio proxy, whose strict mTLS rejects clients outside the mesh: "
    "add a PeerAuthentication with PERMISSIVE for this port"
)
SILENCE = re.compile(r"(?i)time ?out|timed out|unreachable|no route to host")
HANG_UP = re.compile(r"(?i)reset by peer|closed by server|closed the connection|disconnected|EOF|broken pipe")


def remedy(target: DescribedTarget, kind: str, said: str) -> str:
    """Return the next step after an error of this kind's servers; empty if nothing shows the cause."""
    if known := next((fix for pattern, fix in REMEDIES.items() if re.search(f"(?i){pattern}", said)), ""):
        return known
    named = [each for each in target.instances(kind) if said.startswith(f"{each.name} ")]
    servers = named or target.instances(kind)
    if HANG_UP.search(said):
        if any(_in_mesh(target, each) for each in servers):
            return IN_MESH
        if kind in ("redis", "sentinel"):
            return "Redis closes a connection without a reason if it expects TLS: check ca.crt, tls.crt and tls.key"
    elif SILENCE.search(said):
        places = [(each.address, each.port) for each in servers]
        if not named and (service := target.services()[kind]).address:
            places.append((service.address, service.port))
        if all(_connects(*place) for place in places):
            return "its port accepts connections, so the network lets them pass"
        return "no connection is made: let the namespace chaosblink pass your NetworkPolicies"
    return ""


def _in_mesh(target: DescribedTarget, server: Instance) -> bool:
    spec = (target.member(server).pod or {}).get("spec", {})
    return any(box["name"] == "istio-proxy" for box in (*spec.get("containers", ()), *spec.get("initContainers", ())))


def _connects(address: str, port: int) -> bool:
    try:
        socket.create_connection((address, port), CONNECTS_WITHIN_S).close()
    except OSError:
        return False
    return True
