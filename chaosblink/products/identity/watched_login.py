"""One login that is held through a fault, to see whether the fault logs users out.

A provider also ends logins by its own rules: after a lifetime, at a limit of sessions, or when a refresh token is used
twice. So if the login is gone, `must_work` repeats the same treatment on a second login without a fault. The fault is
blamed only if that one survives.
"""

from __future__ import annotations

import asyncio
import math
import threading
import time
from contextlib import suppress
from dataclasses import replace

import aiohttp

from chaosblink.clients.connections import Attempt
from chaosblink.judgement.checkers.sessions import OWN_RULE
from chaosblink.products.identity import openid
from chaosblink.products.identity.login import (
    IdentityAway,
    LoginFailed,
    Response,
    Tokens,
    raise_unless_ok,
    userinfo_request,
)
from chaosblink.products.identity.login_ledger import OpenLogin

REQUEST_TIMEOUT_S = 10.0
"""Seconds for one login or request: as long as an application waits."""
ROUNDING_S = 1.0
"""Providers count lifetimes in whole seconds."""
MAX_CONTROL_LOGINS = 200
MAX_CONTROL_WAIT_S = 300.0
"""The comparison without a fault makes at most so many logins, and waits at most so many seconds."""
NO_ANSWER_ERRORS = (IdentityAway, aiohttp.ClientError, OSError)


class EndedAnyway(IdentityAway):
    """A login has ended for a reason that says nothing about the fault."""


class WatchedLogin:
    """A login of the first test user, which is renewed before it expires, as an application does."""

    def __init__(self, provider: openid.OpenIdPath) -> None:
        self._provider = provider
        self._account = provider.accounts[0]
        self.tokens = Tokens("", "")
        self.revoked = False
        self.opened: list[OpenLogin] = []
        """Its sessions at the provider, which must be ended afterwards."""
        self._began = self._renewed = 0.0
        self._over = threading.Event()
        """Tells the renewing thread to stop."""
        self._renewer = threading.Thread(target=self._renew_in_time, daemon=True)
        self._refusal: LoginFailed | None = None
        self._refused_at = 0.0
        self._maybe_spent = False
        """Whether a renewal may have reached the provider without an answer."""

    async def log_in(self) -> None:
        """Log in; LoginFailed, aiohttp.ClientError, OSError or TimeoutError on failure."""
        self._began = self._renewed = time.monotonic()
        pending = self._provider.log_in(self._account, Attempt("session", 0, 0, 0), self.opened)
        self.tokens = await asyncio.wait_for(pending, REQUEST_TIMEOUT_S)

    async def revoke(self) -> None:
        """Revoke the refresh token, if there is one and the provider allows that."""
        if self.tokens.refresh_token and (request := self.opened[0].ending):
            raise_unless_ok(request.step, await self._provider.ask(request))
            self._provider.ledger.note_logout(self.opened.pop())
            self.revoked = True

    async def refresh(self) -> Response:
        """Send the refresh token."""
        form = {"grant_type": "refresh_token", "refresh_token": self.tokens.refresh_token}
        request = openid.oauth_client_request("refresh", self.tokens.session["token_at"], self._account, **form)
        return await asyncio.wait_for(self._provider.ask(request), REQUEST_TIMEOUT_S)

    def keep_alive(self) -> None:
        """Renew the login in the background, if the provider has said when it expires."""
        if self.tokens.refresh_token and self.tokens.lasts_s:
            self._renewer.start()

    async def must_work(self) -> None:
        """LoginFailed if the login was lost; EndedAnyway if the provider has ended it by its own rules."""
        self._over.set()
        if self._renewer.is_alive():
            await asyncio.to_thread(self._renewer.join)
        await self._use()
        if not self._refusal:
            return
        if why := self._expired() or await self._rule_that_also_ends_it():
            raise EndedAnyway(OWN_RULE + why)
        message = self._provider.without_secrets(self._refusal.said)
        raise LoginFailed(f'{self._refusal} "{message}"' if message else str(self._refusal))

    @property
    def _expires(self) -> float:
        """When the login ends unless it is renewed, on the monotonic clock."""
        return self._renewed + self.tokens.lasts_s - ROUNDING_S if self.tokens.lasts_s else math.inf

    def _renew_in_time(self) -> None:
        """Renew the login whenever half of its remaining lifetime has passed, until it expires or is checked."""
        while time.monotonic() < self._expires < math.inf:
            if self._over.wait(max(1.0, (self._expires - time.monotonic()) / 2)):
                return
            with suppress(*NO_ANSWER_ERRORS):
                asyncio.run(self._use())

    async def _use(self) -> None:
        """Renew the login and fetch the profile. Note a refusal; raise one of NO_ANSWER if there is no decision."""
        try:
            if self.tokens.refresh_token:  # the access token may have expired meanwhile
                await self._renew()
            request = userinfo_request(self.tokens)
            request = replace(request, target=self.tokens.session.get("userinfo_at", request.target))
            raise_unless_ok(request.step, await asyncio.wait_for(self._provider.ask(request), REQUEST_TIMEOUT_S))
        except IdentityAway:
            raise
        except LoginFailed as refusal:
            if str(refusal).endswith((":408", ":429")):  # a timeout or a rate limit says nothing about the login
                raise IdentityAway(str(refusal)) from None
            if not self._refusal:
                self._refusal = refusal
                self._refused_at = time.monotonic()
        else:
            self._refusal = None

    async def _renew(self) -> None:
        asked = time.monotonic()
        before = self.tokens
        try:
            self.tokens = openid.tokens_after_grant("refresh", before, await self.refresh())
        except NO_ANSWER_ERRORS as error:
            surely_not_processed = isinstance(error, aiohttp.ClientConnectorError) or str(error) == "refresh:503"
            if not surely_not_processed:
                self._maybe_spent = True
            raise
        self._renewed = asked
        self._maybe_spent = False
        ending = openid.revocation_request(self._account, self.tokens)
        self.opened[:] = [self._provider.ledger.note_login(self._account["username"], ending, self.opened[0])]

    def _expired(self) -> str:
        """Return a reason if the refusal came after the lifetime that the provider had stated."""
        if self._refused_at < self._expires:
            return ""
        what = "session" if self.tokens.refresh_token else "access token"
        age = self._renewed + self.tokens.lasts_s - self._began
        return f"the {what} reached the lifetime that the provider had stated, after {age:.0f} s; raise that lifetime"

    async def _rule_that_also_ends_it(self) -> str:
        """Return the provider's rule that also ends a second login without a fault; empty if there is none."""
        twin = WatchedLogin(self._provider)
        try:
            await twin.log_in()
            others = self._provider.ledger.peak_logins_between(
                self.opened[0], self._account["username"], until=twin.opened[0]
            )
            if others and await twin._pushed_out(min(MAX_CONTROL_LOGINS, others)):
                return f"the provider's limit of sessions ends one after {others} more logins, fault or not; add a user"
            age = min(MAX_CONTROL_WAIT_S, self._refused_at - self._began)
            if not self.tokens.lasts_s and await twin._ends_within(age):
                return f"the provider also ends a session within {age:.0f} s without a fault; raise its lifetime"
            if self._maybe_spent and await twin._is_accepted_once():
                return "a renewal got no answer, and the provider accepts each refresh token only once"
        except (LoginFailed, *NO_ANSWER_ERRORS):
            pass  # nothing excuses the loss
        finally:
            await self._provider.end(twin.opened, openid.CLIENT_CLEANUP_TIMEOUT_S)
        return ""

    async def _pushed_out(self, others: int) -> bool:
        """Return whether this login ends after so many other logins of its user."""
        crowd = WatchedLogin(self._provider)
        try:
            for _ in range(others):
                await crowd.log_in()
        finally:
            await self._provider.end(crowd.opened, REQUEST_TIMEOUT_S)
        return await self._ends_within(0)

    async def _ends_within(self, seconds: float) -> bool:
        """Return whether this login is refused after so many seconds, before its stated lifetime is over."""
        await asyncio.sleep(seconds)  # the time itself is what is tested
        await self._use()
        return bool(self._refusal) and not self._expired()

    async def _is_accepted_once(self) -> bool:
        """Return whether this login is refused when it uses a refresh token for the second time."""
        spent = self.tokens
        await self._renew()
        self.tokens = spent
        return await self._ends_within(0)
