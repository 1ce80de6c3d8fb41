"""Mail, healthy: it arrives unchanged, only its owner can read it, and none leaves the platform."""

from __future__ import annotations

import contextlib
import imaplib
import poplib
import secrets
import smtplib
import socket
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psutil
import pytest

from blinkchamber.clients.mail import CLIENT_HOST_NAME, mail_tls_context
from blinkchamber.clients.mail_format import compose_mail, id_checked_against_digest, id_in_header
from blinkchamber.components.mail import HOST, IMAP, POP3, STARTTLS, SUBMISSION
from blinkchamber.conformance.exposure import instances_or_skip
from chaosblink.components import https
from chaosblink.platforms import Instance, Target
from chaosblink.products.postgresql import libpq
from chaosblink.waiting import until
from suites.mail.webmail import Webmail

DOMAIN = "blinkchamber.test"
SENDER, RECIPIENT = f"user-30@{DOMAIN}", f"user-31@{DOMAIN}"
"""The load uses other addresses."""
WITHIN_S = 10.0

pytestmark = pytest.mark.unaffected_by("events", "redis", "sentinel", "storage")


class Mail:
    """A mail front, accessed by the usual mail protocols."""

    def __init__(self, target: Target, front: Instance) -> None:
        self.front, self.password = front, target.secret("user-password")
        self.target, self._trust = target, mail_tls_context(str(target.ca_file))

    def submission(self, person: str = "") -> smtplib.SMTP:
        """Return a connection for sending, logged in if a user is given."""
        client = smtplib.SMTP_SSL(
            self.front.address, SUBMISSION, CLIENT_HOST_NAME, timeout=WITHIN_S, context=self._trust
        )
        client.ehlo()
        if person:
            client.login(person, self.password)
        return client

    def starttls(self) -> smtplib.SMTP:
        """Return a connection that starts without TLS."""
        return smtplib.SMTP(self.front.address, STARTTLS, CLIENT_HOST_NAME, timeout=WITHIN_S)

    def secure(self, client: smtplib.SMTP) -> None:
        """Switch to TLS."""
        client.starttls(context=self._trust)

    def mailbox(self, person: str = RECIPIENT) -> imaplib.IMAP4:
        """Open a user's inbox by IMAP."""
        client = imaplib.IMAP4_SSL(self.front.address, IMAP, ssl_context=self._trust, timeout=WITHIN_S)
        client.login(person, self.password)
        client.select()
        return client

    def pop(self, person: str = RECIPIENT) -> poplib.POP3:
        """Open a user's inbox by POP3."""
        client = poplib.POP3_SSL(self.front.address, POP3, context=self._trust, timeout=WITHIN_S)
        client.user(person)
        client.pass_(self.password)
        return client

    def arrived(self, text: str, person: str = RECIPIENT) -> bytes:
        """Wait for a mail with this text in its headers, remove it from the inbox and return it."""
        with self.mailbox(person) as client:

            def found() -> bytes:
                client.noop()
                return bytes(client.search(None, "HEADER", "Subject", f'"{text}"')[1][0])

            until(found, WITHIN_S, f"a mail about {text} arrives", every=0.2)
            number = found().decode()
            answer = client.fetch(number, "(RFC822)")[1]
            client.store(number, "+FLAGS", r"\Deleted")
            client.expunge()
        # The server may also report changed flags.
        return next(bytes(part[1]) for part in answer if isinstance(part, tuple))

    def browser(self) -> Webmail:
        """Return a browser without cookies."""
        return Webmail(
            https.client(self.target, self.front.address, 443, HOST, timeout=WITHIN_S, follow_redirects=True)
        )


@pytest.fixture
def mailfront(target: Target) -> Mail:
    """Return one of the fronts."""
    return Mail(target, target.instances("mailfront")[-1])


def new() -> str:
    return f"conformance-{secrets.token_hex(6)}"


def refusal(client: smtplib.SMTP, sender: str, recipient: str, content: bytes = b"Subject: no\r\n\r\nno\r\n") -> str:
    """Return the code and enhanced code of a refused mail; empty if it is accepted."""
    answers = [client.mail(sender), client.rcpt(recipient)]
    with contextlib.suppress(smtplib.SMTPDataError):
        answers += [client.data(content)] if answers[-1][0] == 250 else []
    client.rset()
    code, text = next((answer for answer in answers if answer[0] != 250), (250, b""))
    return "" if code == 250 else f"{code} {text.decode().split()[0]}"


@pytest.mark.parametrize("way", ["TLS from the start", "STARTTLS"])
def test_a_mail_arrives_unchanged(mailfront: Mail, way: str) -> None:
    """A mail arrives unchanged.

    Use headers in other scripts, a line with a single dot, and an attachment.
    """
    identity = new()
    with mailfront.submission() if way != "STARTTLS" else mailfront.starttls() as client:
        if way == "STARTTLS":
            mailfront.secure(client)
        client.login(SENDER, mailfront.password)
        assert client.mail(SENDER)[0] == client.rcpt(RECIPIENT)[0] == 250
        assert client.data(compose_mail("conformance", identity, SENDER, RECIPIENT))[0] == 250
    assert id_checked_against_digest(mailfront.arrived(identity)) == identity


def test_a_mail_is_read_by_pop3(mailfront: Mail) -> None:
    """A mail can be fetched with POP3."""
    identity, person = new(), f"user-32@{DOMAIN}"
    with mailfront.submission(SENDER) as client:
        client.sendmail(SENDER, person, compose_mail("conformance", identity, SENDER, person))

    def received() -> list[str]:
        client = mailfront.pop(person)
        try:
            mails = [b"\r\n".join(client.retr(n + 1)[1]) + b"\r\n" for n in range(client.stat()[0])]
        finally:
            client.quit()
        return [id_checked_against_digest(mail) for mail in mails if id_in_header(mail) == identity]

    until(received, WITHIN_S, "the mail is read by POP3", every=0.2)
    assert received() == [identity]
    mailfront.arrived(identity, person)


def test_a_person_reads_and_writes_in_the_webmail(mailfront: Mail) -> None:
    """A user can read and send mail in the webmail."""
    identity = new()
    with mailfront.submission(SENDER) as client:
        client.sendmail(SENDER, RECIPIENT, f"Subject: {identity}\r\n\r\nread this in a browser\r\n".encode())
    browser = mailfront.browser()
    assert browser.log_in(RECIPIENT, mailfront.password) == 200
    until(lambda: identity in browser.subjects(), WITHIN_S, "the webmail lists the mail", every=0.5)
    browser.send(RECIPIENT, f"answer to {identity}")
    assert b"Written in a browser" in mailfront.arrived(f"answer to {identity}")
    mailfront.arrived(identity)


def test_nobody_sends_without_a_login(mailfront: Mail) -> None:
    """Nobody can send mail without logging in."""
    with mailfront.submission() as client:
        assert refusal(client, "someone@example.org", "someone@example.com").startswith("530 ")


def test_no_password_is_taken_without_tls(mailfront: Mail) -> None:
    """The mail server accepts no password without TLS."""
    with mailfront.starttls() as client:
        client.ehlo()
        assert not client.has_extn("auth")
        assert client.docmd("AUTH", "PLAIN AGEAYg==") == (500, b"5.5.1 Invalid command")


def test_no_mail_leaves_the_platform(mailfront: Mail) -> None:
    """Mail to an outside address is refused."""
    with mailfront.submission(SENDER) as client:
        assert refusal(client, SENDER, "someone@example.com") == "554 5.7.1"


def test_nobody_sends_in_anothers_name(mailfront: Mail) -> None:
    """Nobody can send mail in another user's name."""
    with mailfront.submission(SENDER) as client:
        assert refusal(client, RECIPIENT, RECIPIENT) == "553 5.7.1"


def test_an_oversized_mail_is_refused(mailfront: Mail) -> None:
    """An oversized mail is refused.

    Test both an announced size and one that shows only during transfer.
    """
    with mailfront.submission(SENDER) as client:
        largest = int(client.esmtp_features["size"])
        assert client.mail(SENDER, [f"size={largest + 1}"])[0] == 552
        client.rset()
        assert (
            refusal(client, SENDER, RECIPIENT, b"Subject: no\r\n\r\n" + b"0123456789\r\n" * (largest // 11))
            == "552 5.3.4"
        )


def test_mail_for_a_full_mailbox_is_refused(mailfront: Mail) -> None:
    """Mail for a full mailbox is refused."""
    person = f"{new()}@{DOMAIN}"
    target = mailfront.target
    place = libpq.connection_parameters(*target.endpoint("postgresql"), "mail", "mail", target.secret("mail-password"))
    with libpq.connect(**place) as asked:
        asked.execute("INSERT INTO mailboxes SELECT %s, password, 20000 FROM mailboxes LIMIT 1", (person,))
        try:
            with mailfront.submission(SENDER) as client:
                assert refusal(client, SENDER, person, b"Subject: fills it\r\n\r\n" + b"0123456789\r\n" * 1500) == ""

                until(
                    lambda: refusal(client, SENDER, person) == "552 5.2.2", WITHIN_S, "the mailbox is full", every=0.2
                )
        finally:
            asked.execute("DELETE FROM mailboxes WHERE address = %s", (person,))


@pytest.mark.only_on("local", "a pod's connections are on another machine")
def test_postfix_is_connected_to_the_platform_alone(mailfront: Mail) -> None:
    """Postfix has no connection to anything outside the platform."""
    target = mailfront.target
    with mailfront.submission(SENDER) as client:
        refusal(client, SENDER, "someone@example.com")
        identity = new()
        client.sendmail(SENDER, RECIPIENT, f"Subject: {identity}\r\n\r\nhello\r\n".encode())
        ours = {instance.address for instance in target.instances()}
        ours |= {f"{mailfront.front.address.rpartition('.')[0]}.254"}
        peers = {address for instance in target.instances("postfix") for address in connected(target, instance)}
    assert mailfront.front.address in peers
    assert peers <= ours
    mailfront.arrived(identity)


def connected(target: Target, instance: Instance) -> Iterator[str]:
    """Yield the remote addresses of an instance's TCP connections, including closed ones."""
    life = target.lifetime(instance)
    assert life
    assert psutil.pid_exists(life.pid)
    for line in Path(f"/proc/{life.pid}/net/tcp").read_text().splitlines()[1:]:
        address, _, port = line.split()[2].partition(":")
        if port != "0000":
            yield socket.inet_ntoa(bytes.fromhex(address)[::-1])


@pytest.mark.only_on("local", "its configuration is on another machine")
def test_postfix_has_nothing_to_send_mail_away_with(mailfront: Mail) -> None:
    """Postfix has no service that could deliver mail outside the platform."""
    for instance in instances_or_skip(mailfront.target, "postfix"):
        services = mailfront.target.state / "instances" / instance.name / "data" / "etc" / "master.cf"
        commands = [line.split()[-1] for line in services.read_text().splitlines() if not line.startswith("#")]
        assert "lmtp" in commands
        assert not {"smtp", "pipe", "local", "virtual"} & set(commands)


def test_a_wrong_password_opens_nothing(mailfront: Mail) -> None:
    """The mail servers refuse a wrong password.

    Try all four ways at once, because each refusal is delayed by seconds. So is the next login from this address, which
    is why this test is the last.
    """
    mailfront.password = "wrong"
    with mailfront.submission() as client, ThreadPoolExecutor() as pool:
        smtp = pool.submit(client.login, SENDER, "wrong")
        imap, pop = pool.submit(mailfront.mailbox), pool.submit(mailfront.pop)
        assert mailfront.browser().log_in(SENDER, "wrong") == 401
    with pytest.raises(smtplib.SMTPAuthenticationError) as refused:
        smtp.result()
    assert refused.value.smtp_code == 535
    with pytest.raises(imaplib.IMAP4.error, match="AUTHENTICATIONFAILED"):
        imap.result()
    with pytest.raises(poplib.error_proto, match="AUTH"):
        pop.result()
