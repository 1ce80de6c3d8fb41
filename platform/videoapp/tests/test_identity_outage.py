"""Users are neither logged out nor blamed when ZITADEL reports an outage as a refusal."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import certifi
import httpx
import pytest
from starlette.applications import Starlette
from starlette.requests import Request
from starlette.routing import Route
from videoapp.app import TEMPLATES
from videoapp.login_page import LoginPage
from videoapp.people import IdentityUnavailable, NotLoggedIn, People

NO_INSTANCE = (404, {"code": 5, "message": "unable to set instance using origin"})
REJECTED, READY, NOT_READY, SESSION = (401, {}), (200, {}), (412, {}), (201, {"sessionId": "1"})
Answers = list[tuple[int, dict]]


def identity(answers: Answers) -> httpx.AsyncClient:
    """Return a client that gets these answers in turn."""
    left = (httpx.Response(status, json=body) for status, body in answers)
    return httpx.AsyncClient(base_url="http://localhost", transport=httpx.MockTransport(lambda _: next(left)))


def user_id(answers: Answers) -> str:
    people = People(SimpleNamespace(client_id="1", session_key="k" * 32, ca_file=certifi.where(), identity=""))
    people.identity = identity(answers)
    return asyncio.run(people.user_id(Request({"type": "http", "headers": [(b"authorization", b"Bearer token")]})))


@pytest.mark.parametrize(
    "answers", [[NO_INSTANCE], [(500, {})], [REJECTED, NOT_READY], [REJECTED, READY, REJECTED, (503, {})]]
)
def test_an_outage_logs_no_user_out(answers: Answers) -> None:
    with pytest.raises(IdentityUnavailable):
        user_id(answers)


def test_a_token_that_was_rejected_just_before_the_recovery_works() -> None:
    assert user_id([REJECTED, READY, (200, {"sub": "ada"})]) == "ada"


def test_an_invalid_token_is_refused() -> None:
    with pytest.raises(NotLoggedIn):
        user_id([REJECTED, READY] * 2)


@pytest.mark.parametrize(
    ("answers", "status", "text"),
    [
        ([NO_INSTANCE], 503, "Try again"),
        ([REJECTED], 503, "Try again"),
        ([SESSION, NO_INSTANCE], 503, "Try again"),
        ([SESSION, (200, {"sessionToken": "t"}), NO_INSTANCE], 503, "Try again"),
        ([(404, {"code": 5, "message": "User could not be found"})], 401, "password is wrong"),
        ([SESSION, (400, {})], 401, "password is wrong"),
    ],
)
def test_the_login_page_tells_an_outage_from_a_wrong_password(answers: Answers, status: int, text: str) -> None:
    app = Starlette(routes=[Route("/", LoginPage(identity(answers), "token", TEMPLATES).check, methods=["POST"])])
    browser = httpx.AsyncClient(base_url="http://localhost", transport=httpx.ASGITransport(app))
    page = asyncio.run(browser.post("/", data={"authRequest": "V2_1", "name": "ada", "password": "x"}))
    assert page.status_code == status
    assert text in page.text
    assert 'value="V2_1"' in page.text
