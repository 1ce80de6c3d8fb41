"""Postfix: accepts mail from the fronts, stores it on disk and delivers it to Dovecot."""

from __future__ import annotations

from blinkchamber.components.deployed import Deployed, Group, LocalPlan
from chaosblink.components.server import Answer, Known, Line
from chaosblink.instances import Instance


class Postfix(Deployed):
    """Its greeting shows that it accepts mail."""

    name = "postfix"
    port = 10025
    groups = (Group("postfix"),)
    question = Line()

    @classmethod
    def variables(cls, layout: LocalPlan, _instance: Instance) -> dict[str, str]:
        """The networks that may report the logged-in user."""
        return {"MAIL_FRONTS": " ".join(front.address for front in layout.instances("mailfront"))}

    @classmethod
    def read(cls, reply: bytes, _instance: Instance, _known: Known) -> Answer:
        """active, once it greets."""
        return Answer("active" if reply.startswith(b"220 ") else "")
