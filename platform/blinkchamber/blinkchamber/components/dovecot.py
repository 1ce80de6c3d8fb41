"""Dovecot: the only server with mailboxes."""

from __future__ import annotations

from typing import ClassVar

from blinkchamber.components.deployed import Deployed, Group, LocalPlan
from chaosblink.components.server import Answer, Known, Line
from chaosblink.instances import Instance


class Dovecot(Deployed):
    """Its greeting shows that mail can be read."""

    name = "dovecot"
    port = 143
    groups = (Group("dovecot", user="mail"),)
    question = Line()
    intervals: ClassVar = {"fresh": 250, "read": 400, "webmail": 400}
    deadline_ms = 5000  # a mail needs a login

    @classmethod
    def variables(cls, layout: LocalPlan, instance: Instance) -> dict[str, str]:  # noqa: ARG003
        """The networks that may report a client's address."""
        return {"MAIL_FRONTS": " ".join(front.address for front in layout.instances("mailfront"))}

    @classmethod
    def read(cls, reply: bytes, _instance: Instance, _known: Known) -> Answer:
        """active, once it greets."""
        return Answer("active" if reply.startswith(b"* OK ") else "")
