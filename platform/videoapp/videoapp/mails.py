"""Notifies users once by mail when their film is ready, whatever dies.

Due mails are in PostgreSQL. If an instance dies while it sends one, another instance sends it again after a while. Both
have the same Message-ID, so the platform's mail servers keep only one.
"""

from __future__ import annotations

import asyncio
import smtplib
import ssl
from contextlib import suppress
from email.message import EmailMessage
from email.policy import SMTP
from typing import Any

import psycopg
from psycopg_pool import PoolTimeout

from videoapp.films import Films
from videoapp.settings import HOME, Settings

SENDER = "videoapp@blinkchamber.test"
HOST, SUBMISSION = "mail.blinkchamber.test", 465
WITHIN_S = 10
LOOK_EVERY_S = 3


class Mails:
    """Sends due mails; does nothing if no mail servers are deployed."""

    def __init__(self, settings: Settings, films: Films) -> None:
        self._settings, self._films = settings, films

    async def run(self) -> None:
        """Send mails until cancelled, and retry failed ones later."""
        while self._settings.mail_fronts:
            with suppress(smtplib.SMTPException, OSError, psycopg.Error, PoolTimeout):
                while film := await self._films.next_to_notify():
                    await asyncio.to_thread(self._send, film)
                    await self._films.mark_notified(film["id"])
            await asyncio.sleep(LOOK_EVERY_S)

    def _send(self, film: dict[str, Any]) -> None:
        mail = EmailMessage(SMTP)
        mail["From"], mail["To"] = SENDER, film["email"]
        mail["Subject"] = f"Your film is ready: {' '.join(film['title'].split())}"
        mail["Message-ID"] = f"<{film['id']}@{HOME.removeprefix('https://')}>"
        mail.set_content(f"{film['title']}\n\n{HOME}/\n")
        for number, front in enumerate(self._settings.mail_fronts, 1):
            try:
                with _Submission(front, self._settings.ca_file) as server:
                    server.login(SENDER, self._settings.mail_password)
                    server.send_message(mail)
                return
            except (OSError, smtplib.SMTPException):
                if number == len(self._settings.mail_fronts):
                    raise


class _Submission(smtplib.SMTP_SSL):
    """A connection to a front's address that expects a certificate for `HOST`."""

    def __init__(self, front: str, ca_file: str) -> None:
        context = ssl.create_default_context(cafile=ca_file)
        own_name = HOME.removeprefix("https://")  # otherwise smtplib asks DNS for the machine's name
        super().__init__(front, SUBMISSION, own_name, timeout=WITHIN_S, context=context)

    def _get_socket(self, host: str, port: int, timeout: float) -> ssl.SSLSocket:
        self._host = HOST  # the name that the certificate must have
        return super()._get_socket(host, port, timeout)  # type: ignore[misc]
