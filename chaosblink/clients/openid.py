"""Logs test users in at any OpenID provider: with the password grant, or with ZITADEL's session API."""

from __future__ import annotations

import asyncio
import json
from contextlib import suppress
from urllib.parse import urlencode, urlsplit

import aiohttp

from chaosblink.clients.connections import Attempt
from chaosblink.clients.https import session, trust
from chaosblink.clients.login import FORM, Answer, Login, Person, Request, Tokens, login, value_of
from chaosblink.clients.login_path import LoginPath
from chaosblink.clients.spec import OpenIdRoute, secret
from chaosblink.components.asking import NO_TLS
from chaosblink.components.identity import discovery
from chaosblink.instances import authority

CLIENT = {"client_id", "client_secret"}
REVOKERS = 8
REVOKE_WITHIN_S = 3.0
"""Seconds for revoking a round's tokens, well within the time that the clients get to stop."""


def password_grant(issuer: str, account: dict[str, str]) -> Login:
    """Find the endpoints, exchange the password for a token, and fetch the user's subject with it."""
    found = yield Request("discovery", "GET", discovery(issuer))
    token, userinfo = (urlsplit(value_of("discovery", found, f"{name}_endpoint")) for name in ("token", "userinfo"))
    user = {key: account[key] for key in account.keys() & {"username", "password"}}
    granted = yield as_client("token", token.path, account, **user, grant_type="password", scope="openid")
    access = value_of("token", granted, "access_token")
    answer = yield Request("userinfo", "GET", userinfo.path, {"authorization": f"Bearer {access}"})
    revocation = {"revoke_at": urlsplit(json.loads(found.body).get("revocation_endpoint", "")).path}
    revocation |= {"token_at": token.path, "userinfo_at": userinfo.path}
    refresh = json.loads(granted.body).get("refresh_token", "")
    return Tokens(access, "", value_of("userinfo", answer, "sub"), refresh, revocation)


def accounts(held: dict[str, str]) -> list[dict[str, str]]:
    """Return one account for each line of `username`; `password` has a line for each user, or is the same for all."""
    users, passwords = held["username"].splitlines() or [""], held["password"].splitlines()
    if len(passwords) != len(users) or len(users) == 1:
        passwords = [held["password"]] * len(users)
    return [held | {"username": user, "password": password} for user, password in zip(users, passwords, strict=True)]


def shared_out(every: list[dict[str, str]]) -> tuple[list[dict[str, str]], list[dict[str, str]]]:
    """Return the accounts of the prober and those of Locust, which are separate ones if there are four or more."""
    return (every[:-2], every[-2:]) if len(every) >= 4 else (every, every)


def steps(issuer: str, account: dict[str, str]) -> Login:
    """Return the login that fits an account."""
    if "login_client_token" not in account:
        return password_grant(issuer, account)
    client = {key: account[key] for key in ("client_id", "redirect_uri", "login_client_id", "login_client_token")}
    return login(Person(account["username"], account["password"], **client))


def as_client(step: str, path: str, account: dict[str, str], **form: str) -> Request:
    """Return a request that the account's client sends."""
    return Request(
        step, "POST", path, FORM, urlencode({k: account[k] for k in account.keys() & CLIENT} | form).encode()
    )


def revocation(account: dict[str, str], tokens: Tokens) -> Request | None:
    """Return the request that ends a login; None if the provider offers none."""
    if not (tokens.refresh_token and (path := tokens.session.get("revoke_at"))):
        return None
    return as_client("revoke", path, account, token=tokens.refresh_token, token_type_hint="refresh_token")


class OpenIdPath(LoginPath):
    """`login` of the test users. Every request goes to the route's address, with the issuer as its host."""

    def __init__(self, route: OpenIdRoute) -> None:
        self._to, self._accounts = route, accounts(json.loads(secret(route.account_file)))
        self._tls = trust(route.ca_file) if route.ca_file else NO_TLS
        self._busy = dict.fromkeys(range(len(shared_out(self._accounts)[0])), 0)
        """Each user's logins under way; the user who waited longest is first."""
        self._open: list[Request] = []

    async def operate(self, attempt: Attempt) -> None:
        """Log in over a new connection; LoginFailed names the step.

        An idle user is preferred, because Keycloak's brute-force detection refuses overlapping logins of one user.
        """
        user = min(self._busy, key=self._busy.__getitem__)
        self._busy[user] = self._busy.pop(user) + 1
        try:
            await self.log_in(self._accounts[user], attempt)
        finally:
            self._busy[user] -= 1

    async def try_each(self, within_s: float, most: int | None = None) -> None:
        """Log each user in, or the first `most`, one after the other."""
        try:
            for account in self._accounts[:most]:
                await asyncio.wait_for(self.log_in(account, Attempt("check", 0, 0, 0)), within_s)
        finally:
            await self.close()

    async def close(self) -> None:
        """Revoke the refresh tokens, which ends Keycloak's sessions. Doing it last adds no load to a round."""

        async def revoke(link: aiohttp.ClientSession) -> None:
            with suppress(aiohttp.ClientError, OSError):  # the remaining sessions expire
                while self._open:
                    await self._send(link, self._open.pop())

        with suppress(TimeoutError):
            async with asyncio.timeout(REVOKE_WITHIN_S), session(self._to.address, self._tls, REVOKERS) as link:
                await asyncio.gather(*(revoke(link) for _ in range(REVOKERS)))

    async def log_in(self, account: dict[str, str], attempt: Attempt) -> Tokens:
        """Log one user in; `close` ends that login."""
        pending = steps(self._to.issuer, account)
        attempt.sent, request = True, next(pending)
        async with session(self._to.address, self._tls, limit=1) as client:
            while True:
                attempt.step = request.step
                answer = await self._send(client, request)
                try:
                    request = pending.send(answer)
                except StopIteration as done:
                    tokens: Tokens = done.value
                    self._open += filter(None, [revocation(account, tokens)])
                    return tokens

    async def ask(self, request: Request) -> Answer:
        """Send one request over a new connection."""
        async with session(self._to.address, self._tls, limit=1) as client:
            return await self._send(client, request)

    async def _send(self, client: aiohttp.ClientSession, request: Request) -> Answer:
        issuer = urlsplit(self._to.issuer)
        async with client.request(
            request.method,
            f"{'https' if self._to.ca_file else 'http'}://{authority(self._to.address, self._to.port)}{request.target}",
            headers={"host": issuer.netloc, "x-forwarded-proto": issuer.scheme, **request.headers},
            data=request.body or None,
            allow_redirects=False,
            server_hostname=issuer.hostname if self._to.ca_file else None,
        ) as got:
            return Answer(got.status, got.headers, await got.read())
