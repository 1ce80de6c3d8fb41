"""When the mail client counts a mail as accepted, refused or unknown, and how it recognises a delivered mail."""

from __future__ import annotations

import asyncio
import socketserver
import ssl
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from blinkchamber.chart.certificates import CertificateAuthority
from blinkchamber.clients.mail import MailPath
from blinkchamber.clients.mail_format import compose_mail, id_checked_against_digest
from blinkchamber.clients.routes import MailRoute
from chaosblink.clients.connections import Attempt
from chaosblink.clients.spec import PathSpec, Spec

HOST = "mail.blinkchamber.test"
ANSWERS = {b"EHLO": b"250-here\r\n250 AUTH PLAIN", b"AUTH": b"235 yes", b"DATA": b"354 go on", b"QUIT": b"221 bye"}


class Server(socketserver.ThreadingTCPServer):
    """Speaks SMTP over TLS; `answers` override the defaults, and an empty one ends the connection."""

    daemon_threads = allow_reuse_address = True

    def __init__(self, context: ssl.SSLContext) -> None:
        super().__init__(("127.0.0.1", 0), Conversation)
        self.context, self.answers, self.before = context, dict(ANSWERS), lambda _verb: None
        self.taken: list[bytes] = []
        self.time_out: Callable[[], object] = lambda: None
        """Makes the client's deadline expire now."""


class Conversation(socketserver.StreamRequestHandler):
    """One client."""

    server: Server

    def setup(self) -> None:
        self.request = self.server.context.wrap_socket(self.request, server_side=True)
        super().setup()

    def handle(self) -> None:
        self.wfile.write(b"220 here\r\n")
        while line := self.rfile.readline():
            verb = line[:4].upper()
            self.server.before(verb)
            if not (answer := self.server.answers.get(verb, b"250 yes")):
                return
            self.wfile.write(answer + b"\r\n")
            if answer.startswith(b"354"):
                mail = b"".join(iter(self.rfile.readline, b".\r\n"))
                self.server.taken.append(mail)
                if not (answer := self.server.answers.get(b".", b"250 queued")):
                    return
                self.wfile.write(answer + b"\r\n")


@pytest.fixture
def server(tmp_path: Path) -> Iterator[Server]:
    CertificateAuthority("x").issue(tmp_path, ["127.0.0.1"], [HOST])
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "tls.pem")
    with Server(context) as made:
        threading.Thread(target=made.serve_forever, args=(0.05,), daemon=True).start()
        yield made
        made.shutdown()


@pytest.fixture
def send(server: Server, tmp_path: Path) -> Callable[[], tuple[str, str]]:
    """Send one mail and return outcome and reason."""
    (tmp_path / "password").write_text("secret")
    route = MailRoute("127.0.0.1", str(tmp_path / "ca.crt"), str(tmp_path / "password"), server.server_address[1])
    path = PathSpec("dovecot/fresh", 100, 2000)
    client = MailPath(Spec("run", str(tmp_path), [path], []).using(route), path)

    def sent() -> tuple[str, str]:
        attempt = Attempt("1", 0, 0, 60)

        async def operate() -> None:
            loop = asyncio.get_running_loop()
            async with asyncio.timeout(attempt.deadline_s) as deadline:
                server.time_out = lambda: loop.call_soon_threadsafe(deadline.reschedule, loop.time())
                await client.operate(attempt)

        try:
            asyncio.run(operate())
        except Exception as error:
            return client.verdict(error, attempt)
        return "ok", ""

    return sent


def test_a_delivered_mail_is_recognised_and_a_changed_one_is_not() -> None:
    sent = compose_mail("run", "id-1", "a@x", "b@x")
    received = b"Received: from somewhere\r\n\tby here\r\n" + sent
    assert id_checked_against_digest(received) == "id-1"
    assert id_checked_against_digest(received.replace(b"single dot", b"double dot")) == "id-1 (changed)"
    assert id_checked_against_digest(received + b"\r\n") == "id-1 (changed)"


def test_a_mail_is_accepted_when_the_server_says_so(
    server: Server, send: Callable[[], tuple[str, str]], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("socket.getfqdn", lambda: pytest.fail("DNS was asked for this machine's name"))
    assert send() == ("ok", "")
    assert len(server.taken) == 1


@pytest.mark.parametrize(
    ("verb", "answer", "outcome"),
    [
        (b"AUTH", b"454 later", ("fail", "login:454")),
        (b"RCPT", b"554 no", ("fail", "envelope:554")),
        (b"MAIL", b"", ("fail", "envelope:connection-lost")),
        (b"DATA", b"", ("unknown", "data:connection-lost")),
        (b".", b"", ("unknown", "data:connection-lost")),
        (b".", b"451 later", ("unknown", "data:451")),
    ],
)
def test_only_a_failure_before_data_is_certain(
    server: Server, send: Callable[[], tuple[str, str]], verb: bytes, answer: bytes, outcome: tuple[str, str]
) -> None:
    server.answers[verb] = answer
    assert send() == outcome


def test_an_abandoned_mail_is_not_sent_later(server: Server, send: Callable[[], tuple[str, str]]) -> None:
    late, over = threading.Event(), threading.Event()

    def before(verb: bytes) -> None:
        if verb == b"RCPT":
            server.time_out()
            late.wait(60)
        elif verb in (b"DATA", b"QUIT", b"RSET"):
            over.set()

    server.before = before
    assert send() == ("fail", "envelope:deadline")
    late.set()
    over.wait(10)
    assert server.taken == []
