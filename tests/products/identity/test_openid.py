"""The password grant, against a mock of an OpenID provider on loopback."""

from __future__ import annotations

import asyncio
import json
import socket
from pathlib import Path

import pytest
from aiohttp import test_utils, web

from chaosblink.clients.connections import Attempt
from chaosblink.products.identity.login import LoginFailed
from chaosblink.products.identity.openid import OpenIdPath
from chaosblink.products.identity.route import OpenIdRoute

ISSUER = "https://id.shop.test/realms/shop"
ACCOUNT = {"username": "tester", "password": "a&b =c", "client_id": "shop", "client_secret": "s"}


async def log_in(file: Path, password: str) -> list[str]:
    """Log in once and return the steps that the provider has accepted."""
    accepted = []

    async def provider(request: web.Request) -> web.Response:
        step = f"https://{request.host}{request.path}".removeprefix(ISSUER)
        if step == "/.well-known/openid-configuration":
            return web.json_response({"token_endpoint": f"{ISSUER}/token", "userinfo_endpoint": f"{ISSUER}/me"})
        granted = dict(await request.post()) == ACCOUNT | {"grant_type": "password", "scope": "openid"}
        if not granted and request.headers.get("authorization") != "Bearer yours":
            return web.Response(status=401)
        accepted.append(step)
        return web.json_response({"access_token": "yours"} if granted else {"sub": "1"})

    file.write_text(json.dumps(ACCOUNT | {"password": password}))
    async with test_utils.RawTestServer(provider) as server, asyncio.timeout(60):
        await OpenIdPath(OpenIdRoute("127.0.0.1", server.port, "", ISSUER, str(file))).operate(Attempt("1", 0, 0, 0))
    return accepted


def test_a_login_gets_a_token_and_uses_it(tmp_path: Path) -> None:
    assert asyncio.run(log_in(tmp_path / "account", ACCOUNT["password"])) == ["/token", "/me"]


def test_a_wrong_password_names_the_step(tmp_path: Path) -> None:
    with pytest.raises(LoginFailed, match=r"^token:401$"):
        asyncio.run(log_in(tmp_path / "account", "wrong"))


def test_users_take_turns_over_ipv6_and_leave_no_session(tmp_path: Path) -> None:
    under_way, sessions, all_there = set(), set(), asyncio.Event()

    async def provider(request: web.Request) -> web.Response:
        step, form = request.path.rpartition("/")[2], await request.post()
        if step == "token":
            if form["username"] in under_way or form["password"] != f"{form['username']}'s":
                return web.Response(status=401)
            under_way.add(form["username"])
            sessions.add(form["username"])
            if len(under_way) == 3:
                all_there.set()
            await all_there.wait()
        elif step == "revocation" and form["client_secret"] == "s":
            sessions.discard(form["token"])
        endpoints = {f"{name}_endpoint": f"{ISSUER}/{name}" for name in ("token", "userinfo", "revocation")}
        return web.json_response(endpoints | {"access_token": "a", "refresh_token": form.get("username"), "sub": "1"})

    async def three_at_once() -> None:
        async with test_utils.RawTestServer(provider, host="::1") as server, asyncio.timeout(60):
            path = OpenIdPath(OpenIdRoute("::1", server.port, "", ISSUER, str(tmp_path / "account")))
            await asyncio.gather(*(path.operate(Attempt("1", 0, 0, 0)) for _ in range(3)))
            assert under_way == {"b", "c", "d"}  # the others are for the watched session and Locust
            await path.close()

    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("this machine has no IPv6")
    users = {"username": "\n".join("abcdef"), "password": "\n".join(f"{user}'s" for user in "abcdef")}
    (tmp_path / "account").write_text(json.dumps(ACCOUNT | users))
    asyncio.run(three_at_once())
    assert not sessions
