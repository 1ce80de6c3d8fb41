"""Logs in to the user's own application, and keeps the session that concurrent requests to one of its URLs share.

The user describes a `login` request, and uses parts of its answer as placeholders in their other requests. A session
has their values, as in `{"{login.token}": "abc", "{cookie.sid}": "123"}`. `http_path.py` is the caller.
"""

from __future__ import annotations

import asyncio
import time
from math import inf

from chaosblink.clients.connections import Attempt
from chaosblink.clients.https.account import Account
from chaosblink.clients.https.path_requests import COOKIE_PLACEHOLDER_START, PathRequests, Session
from chaosblink.clients.https.request import (
    Mismatch,
    Reply,
    Request,
    new_write_id,
)
from chaosblink.platforms.file.path_keys import LOGIN, LOGIN_PLACEHOLDER

LOGINS_APART_S = 1.0
"""The least seconds between two logins."""
AFTER_REFUSAL_S = 10.0
"""Further seconds to wait after a refused login, because each refusal may count towards a lockout."""
_PROXY_STATUSES = (404, 408, 421)
"""The statuses below 500 with which a proxy answers for a server that is away; no password was checked."""
_MAX_REDACTED_SECRETS = 50
"""Cookies may change with every answer. Beyond this many secrets, only the general patterns redact new ones."""


class LoginSession:
    """The current session, and the logins that renew it.

    A request reads `current`, and is sent with it. If the answer asks for a login, the request passes that session to
    `renew`, and otherwise to `take_rotated_cookies`. A session is never changed, only replaced, so both can tell by its
    identity whether another request has been faster.
    """

    def __init__(self, requests: PathRequests, account: Account) -> None:
        self._requests = requests
        self._account = account
        self.is_needed = LOGIN in requests.by_key
        """Whether the user has described a login."""
        self.current: Session = account.notes().get(LOGIN, {}) if self.is_needed else {}
        """It starts as the last session of the run's earlier processes, and is empty before the first login."""
        self.successful_logins = 0
        self._login_lock = asyncio.Lock()
        self._next_login_allowed_at = -inf
        self._last_failure: Mismatch | None = Mismatch(f"{LOGIN}:no answer", f"{LOGIN}: it got no answer")
        """Why the last login failed; None after a success. The initial value stays if the first login raises."""

    async def renew(self, expired: Session) -> Mismatch | None:
        """Log in, unless it is too early or another request has just done so. Return the last login's failure."""
        async with self._login_lock:
            if self.current is expired and time.monotonic() >= self._next_login_allowed_at:
                self._next_login_allowed_at = time.monotonic() + LOGINS_APART_S
                await self._log_in()
        return self._last_failure

    def take_rotated_cookies(self, used: Session, request: Request, reply: Reply) -> None:
        """Take the new values of the cookies that a request has sent, unless the `used` session has been replaced."""
        sent_headers = " ".join(request.headers.values())
        received = _cookies_as_placeholders(reply)
        rotated = {}
        for placeholder, old_value in used.items():
            has_changed = received.get(placeholder, old_value) != old_value
            if has_changed and (old_value in sent_headers or placeholder in sent_headers):
                rotated[placeholder] = received[placeholder]
        if rotated and self.current is used:
            self._replace_session({**used, **rotated})
            if len(self._account.secrets) < _MAX_REDACTED_SECRETS:
                self._account.add_secrets(rotated.values())

    async def _log_in(self) -> None:
        """Send the login request, and keep the new session or the reason why there is none."""
        request = self._requests.prepare(LOGIN, self.current, assigned_values={})
        reply = await request.send(Attempt(new_write_id(), due=0, start=0, deadline_s=0))  # a login is not recorded
        session = self._session_from(reply)
        self._account.add_secrets(filter(None, session.values()))
        wrong_answer = self._requests.mismatch(request, reply, write_id="", session=self.current)
        if failure := wrong_answer or _why_incomplete(session):
            self._last_failure = Mismatch(f"{LOGIN}:{failure.code}", f"{LOGIN}: {failure.why}", failure.servers_words)
            password_was_checked = reply.status < 500 and reply.status not in _PROXY_STATUSES
            if password_was_checked:
                self._next_login_allowed_at += AFTER_REFUSAL_S
        else:
            self.successful_logins += 1
            self._replace_session(session)

    def _session_from(self, reply: Reply) -> Session:
        """Return a login's cookies, and its value for each placeholder that a request uses; empty where it has none."""
        session = {}
        for request in self._requests.by_key.values():
            for placeholder in request.placeholders(LOGIN_PLACEHOLDER):
                is_cookie = placeholder.startswith(COOKIE_PLACEHOLDER_START)
                session[placeholder] = "" if is_cookie else reply.value_for(placeholder)
        return session | _cookies_as_placeholders(reply)

    def _replace_session(self, session: Session) -> None:
        self.current = session
        self._last_failure = None
        self._account.note(LOGIN, session)  # for the run's other processes


def _cookies_as_placeholders(reply: Reply) -> dict[str, str]:
    """Return the cookies that an answer sets, as in `{"{cookie.sid}": "abc"}`."""
    return {f"{COOKIE_PLACEHOLDER_START}{name}}}": value for name, value in reply.cookies}


def _why_incomplete(session: Session) -> Mismatch | None:
    """Return what a login's answer has failed to supply; None if the session is complete."""
    if not session:
        return Mismatch("no session", 'it sets no cookie; use its answer in a header, as in "Bearer {login.token}"')
    for placeholder, value in session.items():
        if not value:
            return Mismatch("no session", f"the answer has no {placeholder}")
    return None
