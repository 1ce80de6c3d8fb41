"""The parts that need no server: breaker, settings, passwords."""

from __future__ import annotations

import asyncio
import base64
from types import SimpleNamespace
from typing import Any

import pytest
from starlette.requests import Request
from zitadel_standin import app, passwords, schema
from zitadel_standin.cache import Breaker
from zitadel_standin.errors import OAuthError
from zitadel_standin.requests import client_of
from zitadel_standin.settings import SettingsError, from_environment


class Clock:
    """A clock moved by hand."""

    now = 0.0

    def __call__(self) -> float:
        return self.now


def opened(clock: Clock) -> Breaker:
    breaker = Breaker(60, clock)
    for _ in range(5):
        assert breaker.allows()
        breaker.failed()
    return breaker


def test_the_breaker_opens_after_five_failures_in_a_row_for_sixty_seconds() -> None:
    clock = Clock()
    breaker = opened(clock)
    clock.now = 59.9
    assert not breaker.allows()


def test_a_success_between_failures_starts_the_count_again() -> None:
    breaker = Breaker(60, Clock())
    for _ in range(4):
        breaker.failed()
    breaker.succeeded()
    breaker.failed()
    assert breaker.allows()


def test_after_sixty_seconds_one_probe_goes_out_and_decides() -> None:
    clock = Clock()
    breaker = opened(clock)
    clock.now = 60
    assert [breaker.allows(), breaker.allows()] == [True, False]
    breaker.failed()
    assert not breaker.allows()
    clock.now = 120
    assert breaker.allows()
    breaker.succeeded()
    assert breaker.allows()


def test_a_missing_setting_is_named() -> None:
    with pytest.raises(SettingsError, match="LOGIN_CLIENT_TOKEN_FILE is not set"):
        from_environment({})


def _basic(credentials: str) -> Request:
    header = b"Basic " + base64.b64encode(credentials.encode())
    return Request({"type": "http", "headers": [(b"authorization", header)]})


def test_basic_credentials_are_form_encoded() -> None:
    assert client_of(_basic("a%2Bb:p+w%3A%25"), {}) == ("a+b", "p w:%")


def test_basic_credentials_with_a_bare_per_cent_sign_are_refused() -> None:
    with pytest.raises(OAuthError, match="malformed Basic credentials"):
        client_of(_basic("api:100%"), {})


def test_a_password_longer_than_bcrypt_reads_never_matches() -> None:
    known = passwords.hashed("x" * 72, 4)
    assert passwords.matches("x" * 72, known)
    assert not passwords.matches("x" * 73, known)


def test_a_database_that_hangs_while_it_is_prepared_is_retried(monkeypatch: pytest.MonkeyPatch) -> None:
    """One hanging attempt must not keep a node unready."""
    attempts = []

    async def prepare(*_: Any) -> str:
        attempts.append(1)
        if len(attempts) == 1:
            await asyncio.Future()  # hangs until it is cancelled
        return "key"

    monkeypatch.setattr(schema, "prepare", prepare)
    monkeypatch.setattr(app, "PREPARE_WITHIN", 0.05)
    monkeypatch.setattr(app, "PREPARE_AGAIN_AFTER", 0)
    node: Any = SimpleNamespace(key=None, database=None, settings=SimpleNamespace(bcrypt_cost=4))
    asyncio.run(asyncio.wait_for(app.prepare_until_done(node), 10))
    assert (node.key, len(attempts)) == ("key", 2)
