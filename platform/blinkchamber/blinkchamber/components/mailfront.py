"""The mail fronts: nginx, which terminates TLS for submission, IMAP, POP3 and webmail."""

from __future__ import annotations

from blinkchamber.components.deployed import Deployed, Group
from chaosblink.components.server import Answer, Http, Known, Page
from chaosblink.instances import Instance

HOST = "mail.blinkchamber.test"
SUBMISSION, STARTTLS, IMAP, POP3 = 465, 587, 993, 995
"""Its other ports."""


class Mailfront(Deployed):
    """Queried for a page that nginx serves itself."""

    name = "mailfront"
    port = 443
    groups = (Group("mailfront", user="www-data"),)
    question = Http("/healthz", HOST)

    @classmethod
    def read(cls, reply: Page, _instance: Instance, _known: Known) -> Answer:
        """active, when it serves the page."""
        return Answer("active" if reply.status == 200 else "")
