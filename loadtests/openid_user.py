"""A user of any OpenID provider, who logs in with the test accounts of a platform file in turn."""

from __future__ import annotations

import itertools
import json
from dataclasses import replace
from typing import Any
from urllib.parse import urlsplit

import gevent.ssl
from identity_user import IdentityUser, secret, setting
from locust import task

from chaosblink.products.identity import openid
from chaosblink.products.identity.login import Answer, Login, LoginFailed, Request
from chaosblink.products.identity.login_ledger import Ledger, OpenLogin


class OpenIdUser(IdentityUser):
    """Chosen if LOGIN_ISSUER is set. LOGIN_ACCOUNT_FILE is the JSON of the identity's Secret."""

    def on_start(self) -> None:
        """Take the accounts that the prober leaves to Locust."""
        self._issuer = urlsplit(setting("LOGIN_ISSUER"))
        every = openid.accounts(json.loads(secret("LOGIN_ACCOUNT_FILE")))
        self._accounts = itertools.cycle(openid.shared_out(every)[1])
        self._ledger = Ledger(setting("LOGIN_ACCOUNT_FILE"))
        self._opened: list[OpenLogin] = []
        self._context, self._host = gevent.ssl.create_default_context(), self._issuer.hostname or ""

    @task
    def log_in(self) -> None:
        """Log in on a new connection, and out again, so that no session stays."""
        self._account = next(self._accounts)
        self._new_browser()
        self._login()
        while self._opened:  # the run ends those that fail here
            login = self._opened.pop()
            if login.ending and self._judged(login.ending, _ended):
                self._ledger.ended(login)
        self._think(self.environment.parsed_options.think_s)

    def _steps(self) -> Login:
        user = self._account["username"]

        def note(ending: Request | None) -> None:
            self._opened.append(self._ledger.opened(user, ending))

        return openid.guarded(self._ledger, user, openid.steps(self._issuer.geturl(), self._account, note))

    def _send(self, request: Request) -> Any:
        public = {"host": self._issuer.netloc, "x-forwarded-proto": self._issuer.scheme}
        return super()._send(replace(request, headers={**public, **request.headers}))


def _ended(answer: Answer) -> bool:
    if not openid.has_ended(answer):
        raise LoginFailed(f"logout:{answer.status}")
    return True
