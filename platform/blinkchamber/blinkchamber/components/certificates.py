"""Describes the server that renews all certificates through Vault's PKI (its code is in servers/certificates.py).

`question` is the request with which the engine checks that it is alive. `groups` says how a local platform starts
it.
"""

from __future__ import annotations

from blinkchamber.components.deployed import Deployed, InstanceGroup
from chaosblink.components.server import Http


class Certificates(Deployed):
    """Runs as the user who started the platform, because it writes to every server's folder."""

    name = "certificates"
    port = 9466
    groups = (InstanceGroup("certificates"),)
    question = Http("/")
