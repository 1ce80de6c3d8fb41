"""Logs the user's test users in at any OpenID provider during a fault, and out again.

A login uses the password grant, or ZITADEL's session API or forms. Each is a generator that yields requests and is sent
the responses (`login.py`), so Locust can run it too. `OpenIdPath` sends them with aiohttp. An *account* is a dict with
one user's name and password, and the client's id. The `Ledger` remembers the logins that are still open.
"""

from __future__ import annotations

import asyncio
import json
import re
from collections import deque
from collections.abc import Generator
from contextlib import suppress
from dataclasses import replace
from urllib.parse import urlencode, urlsplit

import aiohttp

from chaosblink.clients import quotes
from chaosblink.clients.connections import Attempt
from chaosblink.clients.https import context_trusting, session
from chaosblink.clients.spec import read_secret_file
from chaosblink.components.asking import NO_TLS
from chaosblink.instances import authority
from chaosblink.products.identity import login_forms
from chaosblink.products.identity.login import (
    FORM_HEADERS,
    MENTIONS_PASSWORD,
    Authorization,
    IdentityAway,
    LoginSteps,
    OnSessionOpened,
    Person,
    Request,
    Response,
    Tokens,
    WrongPassword,
    json_field,
    login,
    raise_if_unavailable,
    raise_unless_ok,
    stated_lifetime_s,
)
from chaosblink.products.identity.login_ledger import Ledger, OpenLogin
from chaosblink.products.identity.login_path import LoginPath, read_response
from chaosblink.products.identity.route import OpenIdRoute
from chaosblink.products.identity.server import discovery_path

_CLIENT_KEYS = {"client_id", "client_secret"}
"""The values of an account that identify the OAuth client."""
PARALLEL_LOGOUTS = 8
"""How many logins are ended at once."""
CLIENT_CLEANUP_TIMEOUT_S = 3.0
"""Seconds for ending a client's last logins, well within the time that it gets to stop."""
LOGOUT_TIMEOUT_S = 5.0
"""Seconds for the request that ends one login."""
RUN_CLEANUP_TIMEOUT_S = 20.0
"""Seconds for ending the logins that the clients have left."""
SESSION_LIFETIME_S = 3600
"""The lifetime of a session at ZITADEL, in case nothing ends it: twice the longest storm."""
VIA_PASSWORD_GRANT = "the password grant, without a login page"
REFUSED_GRANT = re.compile(f"^$|invalid_grant|{MENTIONS_PASSWORD.pattern}", re.IGNORECASE)
"""The words with which a token endpoint may refuse a password."""


def password_grant(issuer: str, account: dict[str, str], opened: OnSessionOpened = lambda _: None) -> LoginSteps:
    """Find the endpoints, exchange the password for a token, and fetch the user's subject with it."""
    configuration = yield Request("discovery", "GET", discovery_path(issuer))
    token = urlsplit(json_field("discovery", configuration, "token_endpoint"))
    userinfo = urlsplit(json_field("discovery", configuration, "userinfo_endpoint"))
    revoke = urlsplit(json.loads(configuration.body).get("revocation_endpoint") or "")
    # This grant has no session at the provider, so `Tokens.session` keeps the paths for later requests instead.
    places = {"revoke_at": revoke.path, "token_at": token.path, "userinfo_at": userinfo.path}
    user = {key: account[key] for key in account.keys() & {"username", "password"}}
    granted = yield oauth_client_request("token", token.path, account, **user, grant_type="password", scope="openid")
    if granted.status in (400, 401, 403) and REFUSED_GRANT.search(message := quotes.error_reason(granted.body)):
        raise WrongPassword(f"token:{granted.status}", message)
    tokens = tokens_after_grant("token", Tokens("", "", session=places, via=VIA_PASSWORD_GRANT), granted)
    opened(revocation_request(account, tokens))
    answer = yield Request("userinfo", "GET", userinfo.path, {"authorization": f"Bearer {tokens.access_token}"})
    return replace(tokens, subject=json_field("userinfo", answer, "sub"))


def tokens_after_grant(step: str, before: Tokens, granted: Response) -> Tokens:
    """Return a login with the tokens of an answer; a refresh token stays unless the provider replaces it."""
    access = json_field(step, granted, "access_token")
    new_refresh_token = json.loads(granted.body).get("refresh_token")
    keeps_old_token = before.refresh_token and not new_refresh_token  # the answer does not say how long that lasts
    lasts = 0 if keeps_old_token else stated_lifetime_s(granted)
    return replace(before, access_token=access, refresh_token=new_refresh_token or before.refresh_token, lasts_s=lasts)


def one_account_per_user(values: dict[str, str]) -> list[dict[str, str]]:
    """Return one account for each line of `username`; `password` has a line for each user, or is the same for all."""
    users = values["username"].splitlines() or [""]
    passwords = values["password"].splitlines()
    if len(passwords) != len(users) or len(users) == 1:
        passwords = [values["password"]] * len(users)
    return [values | {"username": user, "password": password} for user, password in zip(users, passwords, strict=True)]


def divide_accounts(every: list[dict[str, str]]) -> tuple[list[dict[str, str]], list[dict[str, str]]]:
    """Split the accounts between our own client and Locust. With four or more, the two get separate users.

    The first of several users is kept for the session that is held through the fault, so that no other login can push
    that session out.
    """
    others = every[1:] or every
    return (others[:-2], others[-2:]) if len(every) >= 4 else (others, others)


def login_steps_for(issuer: str, account: dict[str, str], opened: OnSessionOpened = lambda _: None) -> LoginSteps:
    """Return the login that fits an account."""
    if "login_client_token" not in account and account.get("login") != "forms":
        return password_grant(issuer, account, opened)
    return _zitadel_login(account, opened)


def _zitadel_login(account: dict[str, str], opened: OnSessionOpened) -> LoginSteps:
    """Log in as the application's users do. The first login finds out how, and notes that in the account."""
    client = {
        key: account.get(key, "") for key in (*_CLIENT_KEYS, "redirect_uri", "login_client_id", "login_client_token")
    }
    person = Person(account["username"], account["password"], session_lifetime_s=SESSION_LIFETIME_S, **client)
    if "login" not in account:
        account["login"] = "forms" if (yield from _uses_login_v1(person)) else "page"
    if account["login"] == "forms":
        return (yield from login_forms.login(person, opened))
    page_at = account.get("login_service", "") if account["login"] == "page" else ""
    return (yield from login(replace(person, login_page_address=page_at), opened=opened))


def _uses_login_v1(person: Person) -> Generator[Request, Response, bool]:
    answer = yield Authorization(person).request()
    raise_unless_ok("authorize", answer)
    return login_forms.leads_to_forms(answer)


def with_lockout_guard(ledger: Ledger, user: str, pending: LoginSteps) -> LoginSteps:
    """Return a login that is not sent if the user's password has been refused too often or too recently."""
    before = ledger.permit_attempt(user)
    try:
        tokens = yield from pending
    except WrongPassword:
        ledger.note_refusal(user, before)
        raise
    ledger.note_success(user)
    return tokens


def oauth_client_request(step: str, path: str, account: dict[str, str], **form: str) -> Request:
    """Return a request that the account's client sends."""
    client = {key: account[key] for key in account.keys() & _CLIENT_KEYS}
    return Request(step, "POST", path, FORM_HEADERS, urlencode(client | form).encode())


def revocation_request(account: dict[str, str], tokens: Tokens) -> Request | None:
    """Return the request that ends a login by the password grant; None if the provider offers none."""
    if not (path := tokens.session.get("revoke_at")):
        return None
    hint = "refresh_token" if tokens.refresh_token else "access_token"
    return oauth_client_request(
        "revoke", path, account, token=tokens.refresh_token or tokens.access_token, token_type_hint=hint
    )


def is_logout_settled(answer: Response) -> bool:
    """Whether the answer to a login's ending leaves nothing to try again: it is done, unknown, or not supported."""
    try:
        raise_if_unavailable("logout", answer)
    except IdentityAway:
        return False
    if answer.status == 400:
        return bool(re.search(b"invalid_token|invalid_grant|unsupported_token_type", answer.body))
    return 200 <= answer.status < 400 or answer.status == 404


def end_remaining(route: OpenIdRoute) -> list[str]:
    """End the logins that the run's clients have left open; return a line about those that stay."""
    provider = OpenIdPath(route)
    asyncio.run(provider.end(provider.ledger.open_logins(), RUN_CLEANUP_TIMEOUT_S))
    if left := [open_login for open_login in provider.ledger.open_logins() if open_login.ending]:
        return [f"{len(left)} sessions of the test users in identity"]
    provider.ledger.clear()
    return []


class OpenIdPath(LoginPath):
    """Our client for the test users. Every request goes to the route's address, with the issuer as its host.

    Each login is ended once it has been timed, so that sessions neither pile up nor reach the provider's limit.
    """

    def __init__(self, route: OpenIdRoute) -> None:
        self._provider = route
        self.accounts = one_account_per_user(json.loads(read_secret_file(route.account_file)))
        self._tls = context_trusting(route.ca_file) if route.ca_file else NO_TLS
        self._own_accounts = divide_accounts(self.accounts)[0]
        self._busy = dict.fromkeys(range(len(self._own_accounts)), 0)
        """Each user's logins under way; the user who waited longest is first."""
        self._to_end: deque[OpenLogin] = deque()
        self._ending: asyncio.Task[None] | None = None
        self.ledger = Ledger(route.account_file)
        self.via = ""
        """What the last login went through."""

    async def operate(self, attempt: Attempt) -> None:
        """Log in over a new connection; LoginFailed names the step.

        An idle user is preferred, because Keycloak's brute-force detection refuses overlapping logins of one user.
        """
        user = min(self._busy, key=self._busy.__getitem__)
        self._busy[user] = self._busy.pop(user) + 1  # this also moves the user to the end
        try:
            await self.log_in_and_out(self._own_accounts[user], attempt)
        finally:
            self._busy[user] -= 1

    async def try_each(self, within_s: float, most: int | None = None) -> None:
        """Log each user in and out, one after the other. With `most`, take only so many of our own client's users."""
        try:
            for account in self._own_accounts[:most] if most else self.accounts:
                await asyncio.wait_for(self.log_in_and_out(account, Attempt("check", 0, 0, 0)), within_s)
        finally:
            await self.close()

    async def close(self) -> None:
        """End the logins that are still open. The ledger keeps those that cannot be ended now."""
        if self._ending:
            self._ending.cancel()
            await asyncio.wait([self._ending])
        still_open = list(self._to_end)
        self._to_end = deque()
        self._ending = None
        await self.end(still_open, CLIENT_CLEANUP_TIMEOUT_S)

    async def log_in_and_out(self, account: dict[str, str], attempt: Attempt) -> None:
        """Log one user in, and end that login in the background."""
        opened: list[OpenLogin] = []
        try:
            await self.log_in(account, attempt, opened)
        finally:
            self._to_end += [open_login for open_login in opened if open_login.ending]
        if self._to_end and (self._ending is None or self._ending.done()):
            self._ending = asyncio.create_task(self._end_in_background())

    async def log_in(self, account: dict[str, str], attempt: Attempt, opened: list[OpenLogin] | None = None) -> Tokens:
        """Log one user in. `opened` gets the session, even if a later step fails; without it, `close` ends that."""

        def note(ending: Request | None) -> None:
            (self._to_end if opened is None else opened).append(self.ledger.note_login(account["username"], ending))

        pending = with_lockout_guard(
            self.ledger, account["username"], login_steps_for(self._provider.issuer, account, note)
        )
        request = next(pending)  # raises, before anything is sent, if the ledger forbids another try
        attempt.sent = True
        async with session(self._provider.address, self._tls, limit=2) as client:
            while True:
                attempt.step = request.step
                answer = await self._send(client, request)
                try:
                    request = pending.send(answer)
                except StopIteration as done:
                    tokens: Tokens = done.value
                    self.via = tokens.via
                    return tokens

    async def end(self, logins: list[OpenLogin], within_s: float) -> None:
        """End these logins, and retry until the time is over."""
        waiting = deque(open_login for open_login in logins if open_login.ending)

        async def work(link: aiohttp.ClientSession) -> None:
            while waiting:
                open_login = waiting.popleft()
                if not await self._ended(link, open_login):
                    waiting.append(open_login)
                    await asyncio.sleep(1)

        with suppress(TimeoutError):
            async with asyncio.timeout(within_s), session(self._provider.address, self._tls, PARALLEL_LOGOUTS) as link:
                await asyncio.gather(*(work(link) for _ in range(PARALLEL_LOGOUTS)))

    async def _end_in_background(self) -> None:
        """End logins until one fails. The next successful login starts this again, so an outage gets no more load."""
        async with session(self._provider.address, self._tls, limit=1) as link:
            while self._to_end:
                if not await self._ended(link, self._to_end[0]):
                    self._to_end.rotate(-1)
                    return
                self._to_end.popleft()

    async def _ended(self, link: aiohttp.ClientSession, open_login: OpenLogin) -> bool:
        """Try once to end a login, and return whether it is gone."""
        with suppress(aiohttp.ClientError, OSError):
            async with asyncio.timeout(LOGOUT_TIMEOUT_S):  # `wait_for` can swallow the caller's cancellation
                done = not open_login.ending or is_logout_settled(await self._send(link, open_login.ending))
            if done:
                self.ledger.note_logout(open_login)
                return True
        return False

    async def ask(self, request: Request) -> Response:
        """Send one request over a new connection."""
        async with session(self._provider.address, self._tls, limit=1) as client:
            return await self._send(client, request)

    def without_secrets(self, message: str) -> str:
        """Return the provider's words, fit to be printed."""
        hidden = ("password", "client_secret", "login_client_token")
        return quotes.without_secrets(message, (account.get(key, "") for account in self.accounts for key in hidden))

    async def _send(self, client: aiohttp.ClientSession, request: Request) -> Response:
        issuer = urlsplit(self._provider.issuer)
        secured = bool(self._provider.ca_file and not request.to)  # `to` is a separate login page, without TLS
        server = request.to or authority(self._provider.address, self._provider.port)
        async with client.request(
            request.method,
            f"{'https' if secured else 'http'}://{server}{request.target}",
            headers={"host": issuer.netloc, "x-forwarded-proto": issuer.scheme, **request.headers},
            data=request.body or None,
            allow_redirects=False,
            server_hostname=issuer.hostname if secured else None,
        ) as response:
            return await read_response(response)
