"""Sessions and tokens from before a fault, with a token store that is healthy, loses data or has an old state."""

from __future__ import annotations

from pathlib import Path

import psycopg
import pytest

from blinkchamber.chart.description import edge_addresses_and_port
from blinkchamber.clients.routes import login_route
from chaosblink.judgement.checkers import sessions as checker
from chaosblink.judgement.checkers.finding import Finding
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.platforms import open_target
from chaosblink.products.identity import sessions
from chaosblink.products.identity.sessions import ZitadelSessions
from chaosblink.products.postgresql.libpq import platform_tls_parameters
from tests.support.running.commands import Cli


@pytest.fixture
def people(cli: Cli, platform: str) -> ZitadelSessions:
    """Three users of a healthy platform."""
    assert cli("status", "--name", platform, "--within", "60").returncode == 0
    return ZitadelSessions(login_route(open_target(platform)))


def judged(people: ZitadelSessions) -> Finding:
    return checker.check(Round("x", 1, Path("r"), sessions=people.use_after_fault()), 0)


def test_valid_tokens_work_and_revoked_or_replaced_ones_are_refused(people: ZitadelSessions) -> None:
    people.begin()
    found = judged(people)
    assert (found.verdict, found.measured) == ("pass", 0), found.why


def test_a_store_that_forgets_is_named(people: ZitadelSessions, platform: str) -> None:
    people.begin()
    target = open_target(platform)
    host, port = edge_addresses_and_port(target, "postgresql")
    known = {
        "user": "zitadel",
        "dbname": "zitadel",
        "password": target.secret("zitadel-password"),
        **platform_tls_parameters(),
    }
    with psycopg.connect(host=host, port=port, **known) as database:
        database.execute("DELETE FROM identity.tokens")
    found = judged(people)
    assert found.verdict == "fail"
    assert "a session, userinfo (userinfo:401)" in found.why
    assert "a session, next login" not in found.why


def test_a_revocation_that_is_lost_is_named(people: ZitadelSessions, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sessions, "revoke_request", lambda _person, tokens: sessions.userinfo_request(tokens))
    people.begin()
    found = judged(people)
    assert found.verdict == "fail"
    assert "a revoked login, userinfo (userinfo:accepted)" in found.why
