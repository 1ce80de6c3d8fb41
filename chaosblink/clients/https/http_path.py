"""The client that probes the user's own application over HTTP during a fault.

The user describes each "path" to probe under `paths` in their platform file. A path has up to three requests:

- The main request is sent for each operation (`Attempt`). Its answer must have the expected status and text.
- `login` is sent first, and again whenever the application asks for it. The session is what its answer supplies: the
  values of placeholders such as `{login.token}` and `{cookie.NAME}` in the other requests.
- `read_back` makes each operation a write. The client notes what `read_back.py` needs to look for it after the fault.
"""

from __future__ import annotations

import asyncio
import re
import time
from collections.abc import Mapping
from dataclasses import replace
from math import inf
from urllib.parse import urljoin, urlsplit

from chaosblink.clients.connections import Attempt, Path, Refused
from chaosblink.clients.https.account import Account
from chaosblink.clients.https.request import (
    MAIN_REQUEST,
    STEP_ANSWER,
    Mismatch,
    Reply,
    Request,
    configured_requests,
    merged_headers,
    new_write_id,
)
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.history import READ_BACK_KEY, Outcome, store_of
from chaosblink.platforms.file.path_keys import ASSIGNED_ID_PLACEHOLDER, LOCATION_PLACEHOLDER, LOGIN, LOGIN_PLACEHOLDER

LOGGED_OUT = (302, 303, 307, 401, 403)
"""The statuses with which applications ask for a new login."""
LOGINS_APART_S = 1.0
"""The least seconds between two logins."""
AFTER_REFUSAL_S = 10.0
"""Further seconds to wait after a refused login, because each refusal may count towards a lockout."""
_FROM_A_PROXY = (404, 408, 421)
"""The statuses below 500 with which a proxy answers for a server that is away; no password was checked."""
_LOGIN_PAGE = re.compile(r"(?i)[/-](log[_-]?[io]n|sign[_-]?in|sso|auth|authorize|sessions?/new)(\.\w+)?/?$")
"""How the path of a login page usually ends."""
_MOST_SECRETS = 50
"""Cookies may change with every answer. Beyond this many secrets, only the general patterns redact new ones."""
_COOKIE = "{cookie."
"""How a cookie's placeholder begins."""
_TIME_OR_ID = re.compile(r"\d{6,}(\.\d+)?")
_TRIES = 3
"""How often a request is sent at most. The second try may have only a rotated cookie of the expired session."""


def _cookie_placeholders(reply: Reply) -> dict[str, str]:
    """Return the cookies that an answer sets, as in `{"{cookie.sid}": "abc"}`."""
    return {f"{_COOKIE}{name}}}": value for name, value in reply.cookies}


def _url_path(request: Request) -> str:
    return urlsplit(request.settings["url"]).path.rstrip("/")


def _why_incomplete(session: Mapping[str, str]) -> Mismatch | None:
    """Return what a login's answer has failed to supply; None if the session is complete."""
    if not session:
        return Mismatch("no session", 'it sets no cookie; use its answer in a header, as in "Bearer {login.token}"')
    for placeholder, value in session.items():
        if not value:
            return Mismatch("no session", f"the answer has no {placeholder}")
    return None


class HttpPath(Path):
    """`http-NAME/read`, or `http-NAME/write` if it has a `read_back`: each request has a new connection."""

    op = "read"

    def __init__(self, spec: Spec, path: PathSpec) -> None:
        """ValueError when the platform file has no such path."""
        if store_of(path.path) not in spec.services:
            raise ValueError(f"{path.path} needs an entry in `paths`")
        service = spec.services[store_of(path.path)]
        self.account = Account(service)
        self._requests = configured_requests(service, self.account.trust)
        self._main = self._requests[MAIN_REQUEST]
        self.read_back = self._requests.get(READ_BACK_KEY)
        self.assigned = self.read_back.uses(ASSIGNED_ID_PLACEHOLDER) if self.read_back else []
        """The placeholders of `read_back` that the answer to a write fills in."""
        self._session: dict[str, str] = self.account.notes().get(LOGIN, {}) if LOGIN in self._requests else {}
        """The values from the last login by their placeholders, such as `{login.token}` and `{cookie.NAME}`."""
        self._logging_in = asyncio.Lock()
        self._next_login = -inf
        self._login_refusal = Mismatch(f"{LOGIN}:no answer", f"{LOGIN}: it got no answer")
        """Why the last login failed; empty after a success."""
        self._logins = 0
        """How many logins have succeeded."""
        self._echoes = False
        """Whether the application has ever repeated a write's id in its answer."""
        self.op = "write" if self.read_back else "read"
        self.last_refusal = ""
        """What was wrong with the last unexpected answer, in the server's words."""

    async def operate(self, attempt: Attempt) -> None:
        """Send the request with a new id; Refused unless the answer has the expected status and text."""
        attempt.id = new_write_id()
        reply = await self.ask(MAIN_REQUEST, attempt)
        if mismatch := self._mismatch(self._main, reply, attempt.id):
            raise self._refused(attempt, *mismatch)
        values = {
            placeholder: self._location(reply) if placeholder == LOCATION_PLACEHOLDER else reply.value(placeholder)
            for placeholder in self.assigned
        }
        echoes_id = attempt.id.encode() in reply.text.lower()
        self._echoes |= echoes_id
        # A server that cannot load what it has just stored may answer with a blank record, whose number is 0.
        may_be_blank_record = self._echoes and not echoes_id
        for placeholder, value in values.items():
            if not value or (value == "0" and may_be_blank_record):
                why = f"the answer has no {placeholder}, which `{READ_BACK_KEY}` needs"
                raise self._refused(attempt, "the id is missing", why)
        if self.read_back:
            # Without an expected text, only its words can later show that this answer was really an error page.
            words = [] if "contains" in self._main.settings else reply.words()
            self.account.note(attempt.id, {"values": values, "words": words})

    async def ask(self, key: str, attempt: Attempt, values: Mapping[str, str] | None = None) -> Reply:
        """Send the main request or `read_back`, and repeat it with a new session if the application asks for a login.

        Other operations run concurrently, and may replace the session while this one waits.
        """
        if LOGIN in self._requests and not self._session:
            await self._renew(self._session, attempt)
        logins_before = self._logins
        for number in range(1, _TRIES + 1):
            session = self._session
            is_from_new_login = self._logins > logins_before
            request = self._prepared(key, values or {})
            reply = await request.send(attempt)
            if not self._is_logged_out(request, reply, attempt.id):
                self._take_cookies(session, request, reply)
                return reply
            if is_from_new_login:  # another login would not help
                break
            if session and number < _TRIES:
                await self._renew(session, attempt)
            if self._session is session:  # there is no other session to try
                break
        if reply.status == request.status:  # the caller would take this redirect for a success
            why = "it is redirected to a login page; check its credentials, or name that page in `contains`"
            raise self._refused(attempt, "redirected to a login page", why)
        return reply

    def _is_logged_out(self, request: Request, reply: Reply, write_id: str) -> bool:
        """Return whether an answer asks for a login."""
        if reply.status not in LOGGED_OUT:
            return False
        if reply.status != request.status:
            return True
        # A success has this status too, as with a form that redirects. So only the text or the `Location` can tell.
        if "contains" in request.settings and request.has_text(reply, write_id):
            return False
        header_names = {name.lower() for name in request.headers}
        sent_credentials = self._session or header_names & {"cookie", "authorization"}
        redirect_url = urljoin(request.settings["url"], reply.location)
        page = urlsplit(redirect_url).path.partition(";")[0].rstrip("/")  # without `;jsessionid=...`
        if not sent_credentials or not page or page == _url_path(request):
            return False
        login = self._requests.get(LOGIN, request)
        return page == _url_path(login) or bool(_LOGIN_PAGE.search(page))

    def _take_cookies(self, used: dict[str, str], request: Request, reply: Reply) -> None:
        """Take the session's rotated cookies, unless another request has replaced the `used` session."""
        sent_headers = " ".join(request.headers.values())
        received = _cookie_placeholders(reply)
        rotated = {
            placeholder: received[placeholder]
            for placeholder, old in used.items()
            if received.get(placeholder, old) != old and (old in sent_headers or placeholder in sent_headers)
        }
        if rotated and self._session is used:
            self._session = used | rotated
            self._login_refusal = Mismatch()
            self.account.note(LOGIN, self._session)
            if len(self.account.secrets) < _MOST_SECRETS:
                self.account.hide(rotated.values())

    def _prepared(self, key: str, values: Mapping[str, str]) -> Request:
        """Return a request with the current secrets. The main request's headers and cookies go only to its server."""
        request = self._requests[key]
        inherited = {}
        if key != LOGIN and self._goes_to_main_server(request):
            inherited = merged_headers(self._cookies(), self._main.headers, self.account.from_files(MAIN_REQUEST))
            inherited = {name: value for name, value in inherited.items() if name.lower() != "content-type"}
        headers = merged_headers(inherited, request.headers, self.account.from_files(key))
        return replace(request, headers=headers, values={**self._session, **values})

    def _goes_to_main_server(self, request: Request) -> bool:
        url = request.settings["url"]
        if url == LOCATION_PLACEHOLDER:  # see `_location`
            return True
        parts = urlsplit(url)
        main = urlsplit(self._main.settings["url"])
        return parts.scheme == main.scheme and parts.netloc == main.netloc

    def _cookies(self) -> dict[str, str]:
        """Return the session's cookies as a header, if the login is on the same host as the path."""
        pairs = [f"{key[len(_COOKIE) : -1]}={value}" for key, value in self._session.items() if key.startswith(_COOKIE)]
        if not pairs:
            return {}
        hosts = {urlsplit(self._requests[key].settings["url"]).hostname for key in (MAIN_REQUEST, LOGIN)}
        return {"Cookie": "; ".join(pairs)} if len(hosts) == 1 else {}

    async def _renew(self, expired: dict[str, str], attempt: Attempt) -> None:
        """Log in, unless another request has just done so; Refused if the last login has failed."""
        async with self._logging_in:
            if self._session is expired and time.monotonic() >= self._next_login:
                self._next_login = time.monotonic() + LOGINS_APART_S
                await self._log_in()
        if self._login_refusal.reason:
            raise self._refused(attempt, *self._login_refusal)

    async def _log_in(self) -> None:
        """Send the login request, and keep the new session or the reason why there is none."""
        request = self._prepared(LOGIN, {})
        reply = await request.send(Attempt(new_write_id(), due=0, start=0, deadline_s=0))  # a login is not recorded
        needed = [placeholder for other in self._requests.values() for placeholder in other.uses(LOGIN_PLACEHOLDER)]
        # A needed cookie stays empty unless the answer sets it.
        session = {each: "" if each.startswith(_COOKIE) else reply.value(each) for each in needed}
        session |= _cookie_placeholders(reply)
        self.account.hide(filter(None, session.values()))
        mismatch = self._mismatch(request, reply, write_id="") or _why_incomplete(session)
        if mismatch:
            self._login_refusal = Mismatch(f"{LOGIN}:{mismatch.reason}", f"{LOGIN}: {mismatch.why}", mismatch.said)
            password_was_checked = reply.status < 500 and reply.status not in _FROM_A_PROXY
            if password_was_checked:
                self._next_login += AFTER_REFUSAL_S
        else:
            self._session = session
            self._login_refusal = Mismatch()
            self._logins += 1
            self.account.note(LOGIN, session)

    def _mismatch(self, request: Request, reply: Reply, write_id: str) -> Mismatch | None:
        """Return how an answer differs from the expected status and text; None if it does not."""
        if reply.status != request.status:
            return self._status_mismatch(request, reply)
        if not request.has_text(reply, write_id):
            answer = f"the answer ({len(reply.text)} bytes of {reply.content_type})"
            return Mismatch("the expected text is missing", f"{answer} lacks the text of `contains`")
        return None

    def wrong_status(self, request: Request, reply: Reply) -> str:
        """Return what is wrong with an answer's status, without any secret of the path."""
        return self._status_mismatch(request, reply).why

    def _status_mismatch(self, request: Request, reply: Reply) -> Mismatch:
        # `status_mismatch` redacts the values of its request's headers, so it gets those of all three requests.
        all_headers = {
            f"{key} {name}": value for key, other in self._requests.items() for name, value in other.headers.items()
        }
        secrets = [*self.account.secrets, *self._session.values()]
        return replace(request, headers=all_headers).status_mismatch(reply, secrets)

    def _refused(self, attempt: Attempt, reason: str, why: str, said: str = "") -> Refused:
        """Note why an answer was wrong, and return the error for the history."""
        self.last_refusal = why
        attempt.said = _TIME_OR_ID.sub("...", said)  # so that the report counts equal errors together
        return Refused(reason)

    def _location(self, reply: Reply) -> str:
        """Return the answer's `Location` on the path's own server, so that no answer can send our secrets elsewhere."""
        if not reply.location:
            return ""
        main_url = self._main.settings["url"]
        main = urlsplit(main_url)
        location = urlsplit(urljoin(main_url, reply.location))
        return location._replace(scheme=main.scheme, netloc=main.netloc).geturl()

    def verdict(self, error: BaseException, attempt: Attempt) -> tuple[Outcome, str]:
        """Return `fail`, or `unknown` for a write that reached the application, which may have stored it."""
        reason = str(error) if isinstance(error, Refused | TimeoutError) else type(error).__name__
        if self.read_back and attempt.step == STEP_ANSWER:
            return "unknown", reason
        return "fail", reason
