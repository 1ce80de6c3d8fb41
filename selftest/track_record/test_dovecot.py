"""Misbehaviour of Dovecot, with its users in PostgreSQL."""

from __future__ import annotations

import re
import smtplib

import pytest

from blinkchamber.locations import CHART
from chaosblink.instances import Instance
from chaosblink.judgement.checkers.finding import Finding
from chaosblink.products.postgresql import libpq
from chaosblink.waiting import until
from selftest.track_record.trial import WITHIN_S, Trial, watch

USERS = [f"user-{number}@blinkchamber.test" for number in range(9)]
UNQUOTED = "Could not escape string"


@pytest.mark.values("mail.enabled=true", "postgresql-ha.postgresql.replicaCount=2")
def test_bounced_user(trial: Trial) -> None:
    """Dovecot answers 550 for an existing user whom it looks up while it has no connection to the database."""
    if not trial.target.instances("dovecot"):
        pytest.skip("Dovecot runs only on Debian 12")
    trial.misconfigure("dovecot/start.sh", " AND $NAMED", "")
    trial.start("postgresql", "pgpool", "edge")
    trial.until_redundant("pgpool")
    create_mailboxes(trial)
    trial.start("dovecot")
    (dovecot,), (edge,) = trial.target.instances("dovecot"), trial.target.instances("edge")
    first, second, *others = USERS
    until(lambda: status(offer(dovecot, first)) == 250, WITHIN_S, "Dovecot knows its users", every=0.5)
    with trial.fault("kill", edge, stays_down=True):
        sessions = [offer(dovecot, second)]
        until(lambda: trial.logged("dovecot", "server closed the connection"), WITHIN_S, "Dovecot misses its database")
        sessions += [offer(dovecot, user) for user in others]
        watch(lambda: trial.logged("dovecot", UNQUOTED), 10)
    codes = [status(session) for session in sessions]
    bounced = sum(code >= 500 for code in codes)
    why = f"{bounced} of {len(codes)} existing users were refused for good (answers: {sorted(set(codes))})"
    trial.expect(
        Finding("fail" if bounced else "pass", bounced, why), symptom=550 in codes and trial.logged("dovecot", UNQUOTED)
    )
    until(lambda: all(status(offer(dovecot, user)) == 250 for user in USERS), WITHIN_S, "a retry succeeds", every=1)


def create_mailboxes(trial: Trial) -> None:
    """Create the webmail's table, with a mailbox for each user."""
    table = re.search(r"CREATE TABLE IF NOT EXISTS mailboxes[^']*", (CHART / "files/webmail/prepare.php").read_text())
    assert table, "prepare.php no longer creates the table mailboxes: update this entry"
    primary, password = trial.target.instances("postgresql")[0], trial.target.secret("mail-password")
    with libpq.connect(
        **libpq.connection_parameters(primary.address, primary.port, "mail", "mail", password)
    ) as database:
        database.execute(table[0])
        database.execute("INSERT INTO mailboxes (address, password) SELECT unnest(%s::text[]), '*'", [USERS])


def offer(dovecot: Instance, user: str) -> smtplib.LMTP:
    """Name the recipient of a mail, as Postfix does, without waiting for the answer."""
    session = smtplib.LMTP(dovecot.address, 24, local_hostname="postfix", timeout=WITHIN_S)
    session.ehlo()
    session.mail(USERS[0])
    session.putcmd("RCPT", f"TO:<{user}>")
    return session


def status(session: smtplib.LMTP) -> int:
    """Wait for the answer to an offer, and end the session."""
    with session:
        return session.getreply()[0]
