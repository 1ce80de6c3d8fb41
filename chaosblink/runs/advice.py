"""Adds a remedy to a server's own words, but only where those words or a further observation name the cause."""

from __future__ import annotations

import re
import socket

from chaosblink import components
from chaosblink.components.advice import PlaceAdvice
from chaosblink.platforms import Target

CONNECTS_WITHIN_S = 3.0
REMEDIES = {
    "certificate verify failed": "check ca.crt",
    "certificate required": "add tls.crt and tls.key",
    "wrong version number": "the server speaks no TLS, so leave out ca.crt",
    "HTTP request to an HTTPS server": "add ca.crt",
    "Connection refused|Connect call failed": "check the port",
    "servers lead": "the entry must name exactly one leader and its followers",
    "is detached|is not ready|servers run|no new writes": "repair it, or leave it out of the platform file",
}
"""Messages of TLS libraries, the kernel and our checks that have one cause. A product's own remedies come first."""
SILENCE = re.compile(r"(?i)time ?out|timed out|unreachable|no route to host")
HANG_UP = re.compile(r"(?i)reset by peer|closed by server|closed the connection|disconnected|EOF|broken pipe")


def remedy(target: Target, kind: str, said: str) -> str:
    """Return the next step after an error of this kind's servers; empty if nothing shows the cause."""
    product, place = components.KNOWN[kind].advice(), getattr(target, "advice", PlaceAdvice())
    for pattern, step in (*product.remedies.items(), *REMEDIES.items()):
        if re.search(pattern, said, re.IGNORECASE):
            return step.replace("{accounts}", place.accounts).replace("{clients}", place.clients)
    named = [each for each in target.instances(kind) if said.startswith(f"{each.name} ")]
    servers = named or target.instances(kind)
    if HANG_UP.search(said):
        return place.if_it_hangs_up(servers) or product.if_it_hangs_up
    if not SILENCE.search(said):
        return ""
    addresses = [(each.address, each.port) for each in servers]
    if not named and (service := target.services()[kind]).address:
        addresses.append((service.address, service.port))
    if all(_connects(*address) for address in addresses):
        return "its port accepts connections, so the network lets them pass"
    return f"no connection is made: {place.if_unreachable}"


def _connects(address: str, port: int) -> bool:
    try:
        socket.create_connection((address, port), CONNECTS_WITHIN_S).close()
    except OSError:
        return False
    return True
