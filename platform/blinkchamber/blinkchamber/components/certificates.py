"""Renews all certificates through Vault's PKI."""

from __future__ import annotations

from chaosblink.components.server import Group, Http, Server


class Certificates(Server):
    """Runs as the user who started the platform, because it writes to every server's folder."""

    name = "certificates"
    port = 9466
    groups = (Group("certificates"),)
    question = Http("/")
