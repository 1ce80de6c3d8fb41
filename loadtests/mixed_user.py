"""A user with an application, an API and a machine user, whose operations follow a mix."""

from __future__ import annotations

import random
import secrets

import token_requests
from identity_user import IdentityUser, secret, setting
from locust import task
from locust.exception import StopUser
from mix import MIXES

from chaosblink.products.identity.login import Response, Tokens, raise_unless_ok, userinfo_request


class MixedUser(IdentityUser):
    """A user of all mixes except `logins`. Creates a machine user and removes it at the end."""

    scope = "openid profile email offline_access"

    def on_start(self) -> None:
        """Take a seeded user and create a machine user; stop if the identity server refuses that."""
        super().on_start()
        self._new_browser()
        self._mix = MIXES[self.environment.parsed_options.mix]
        self._chance = random.Random()
        self._api = setting("LOGIN_API_ID", token_requests.API_CLIENT)
        self._api_secret = secret("LOGIN_API_SECRET_FILE", setting("LOGIN_CLIENT_TOKEN_FILE"))
        self._tokens: Tokens | None = None
        self._machine = f"machine-{secrets.token_hex(8)}"
        organization = self._judged(token_requests.find_user(self._person), token_requests.organization_of)
        if organization is None:
            raise StopUser
        self._machine_id = self._field(token_requests.add_machine(self._person, self._machine, organization), "id")
        added = token_requests.add_secret(self._person, self._machine_id)
        self._machine_secret = self._field(added, "clientSecret")

    def on_stop(self) -> None:
        """Remove the machine user."""
        if getattr(self, "_machine_id", ""):
            self._judged(token_requests.remove_machine(self._person, self._machine_id), lambda answer: answer.status)

    @task
    def operation(self) -> None:
        """Do the next operation of the mix, or a login if the operation needs tokens and there are none."""
        chosen = self._mix.draw(self._chance)
        if chosen == "machine-login":
            request = token_requests.machine_login(self._machine, self._machine_secret)
            self._judged(request, lambda answer: token_requests.value("machine-login", answer, "access_token"))
        elif chosen == "login" or self._tokens is None:
            self._new_browser()
            self._tokens = self._login()
        else:
            self._with_tokens(chosen, self._tokens)
        self._think(self.environment.parsed_options.think_s)

    def _with_tokens(self, chosen: str, tokens: Tokens) -> None:
        """Do an operation with tokens; if it fails, drop them, so that the user logs in again."""
        if chosen == "refresh":
            request = token_requests.refresh(self._person, tokens)
            self._tokens = self._judged(request, lambda answer: token_requests.renewed(answer, tokens))
        elif chosen == "introspect":
            request = token_requests.introspect(tokens, self._api_secret, self._api)
            self._tokens = self._judged(request, lambda answer: _introspected(answer, tokens))
        else:
            self._tokens = self._judged(userinfo_request(tokens), lambda answer: _looked(answer, tokens))

    def _field(self, request: token_requests.Request, name: str) -> str:
        found = self._judged(request, lambda answer: token_requests.value(request.step, answer, name))
        if found is None:
            raise StopUser
        return found


def _introspected(answer: Response, tokens: Tokens) -> Tokens:
    token_requests.introspected(answer, tokens)
    return tokens


def _looked(answer: Response, tokens: Tokens) -> Tokens:
    raise_unless_ok("userinfo", answer)
    return tokens
