"""The client for an entry in `paths` of a platform file: it probes the user's own application over HTTP.

Each operation sends the path's main request, and checks the status and text of the answer. If the path has a `login`,
the client logs in first, and again whenever the application asks for it. If it has a `read_back`, each operation is a
write, and the client notes what is needed to look for that write after the fault.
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
from chaosblink.clients.https.request import ANSWER, MAIN, Mismatch, Reply, Request, merged_headers, new_id, requests_of
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.history import READ_BACK, Outcome, store_of
from chaosblink.platforms.file.path_keys import ASSIGNED, FROM_LOGIN, LOCATION, LOGIN

LOGGED_OUT = (302, 303, 307, 401, 403)
"""The statuses with which applications ask for a new login."""
LOGINS_APART_S, AFTER_REFUSAL_S = 1.0, 10.0
"""Seconds before the next login, and before that after a refused one, which may count towards a lockout."""
_FROM_A_PROXY = (404, 408, 421)
"""The statuses below 500 with which a proxy answers for a server that is away; no password was checked."""
_LOGIN_PAGE = re.compile(r"(?i)[/-](log[_-]?[io]n|sign[_-]?in|sso|auth|authorize|sessions?/new)(\.\w+)?/?$")
"""How the path of a login page usually ends."""
_MOST_SECRETS = 50
"""Cookies may change with every answer. Beyond this many secrets, logs lose them only by their form."""
_COOKIE = "{cookie."


class HttpPath(Path):
    """`http-NAME/read`, or `http-NAME/write` if it has a `read_back`: each request has a new connection."""

    op = "read"

    def __init__(self, spec: Spec, path: PathSpec) -> None:
        """ValueError when the platform file has no such path."""
        if store_of(path.path) not in spec.services:
            raise ValueError(f"{path.path} needs an entry in `paths`")
        service = spec.services[store_of(path.path)]
        self.account = Account(service)
        self._requests = requests_of(service, self.account.trust)
        self._request, self.read_back = self._requests[MAIN], self._requests.get(READ_BACK)
        self.assigned = self.read_back.uses(ASSIGNED) if self.read_back else []
        """The placeholders of `read_back` that the answer to a write fills in."""
        self._session: dict[str, str] = self.account.notes().get(LOGIN, {}) if LOGIN in self._requests else {}
        """The values from the last login by their placeholders, such as `{login.token}` and `{cookie.NAME}`."""
        self._logging_in, self._next_login = asyncio.Lock(), -inf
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
        attempt.id = new_id()
        reply = await self.ask(MAIN, attempt)
        if wrong := self._mismatch(self._request, reply, attempt.id):
            raise self._refused(attempt, *wrong)
        values = {each: self._location(reply) if each == LOCATION else reply.value(each) for each in self.assigned}
        echoes = attempt.id.encode() in reply.text.lower()
        self._echoes |= echoes
        # A server that cannot load what it has just stored may answer with a blank record, whose number is 0.
        blank = ("", "0") if self._echoes and not echoes else ("",)
        if lacking := next((each for each in values if values[each] in blank), ""):
            raise self._refused(attempt, "the id is missing", f"the answer has no {lacking}, which `{READ_BACK}` needs")
        if self.read_back:
            words = [] if "contains" in self._request.settings else reply.words()
            self.account.note(attempt.id, {"values": values, "words": words})

    async def ask(self, key: str, attempt: Attempt, values: Mapping[str, str] | None = None) -> Reply:
        """Send the request of this key, and once more after a new login if the application asks for one."""
        if LOGIN in self._requests and not self._session:
            await self._renew(self._session, attempt)
        logins = self._logins
        for last in (False, False, True):  # the second try may have only a rotated cookie of the expired session
            session, renewed = self._session, self._logins > logins
            request = self._prepared(key, values or {})
            reply = await request.send(attempt)
            if not self._is_logged_out(request, reply, attempt.id):
                self._take_cookies(session, request, reply)
                return reply
            if session and not (renewed or last):
                await self._renew(session, attempt)
            if renewed or self._session is session:
                break
        if reply.status == request.status:
            why = "it is redirected to a login page; check its credentials, or name that page in `contains`"
            raise self._refused(attempt, "redirected to a login page", why)
        return reply

    def _is_logged_out(self, request: Request, reply: Reply, write_id: str) -> bool:
        """Return whether an answer asks for a login. If success is a redirect too, only the `Location` differs."""
        if reply.status != request.status or reply.status not in LOGGED_OUT:
            return reply.status in LOGGED_OUT
        if "contains" in request.settings and request.has_text(reply, write_id):
            return False
        has_account = self._session or {"cookie", "authorization"} & {name.lower() for name in request.headers}
        page = urlsplit(urljoin(request.settings["url"], reply.location)).path.partition(";")[0].rstrip("/")
        own, login = (
            urlsplit(each.settings["url"]).path.rstrip("/") for each in (request, self._requests.get(LOGIN, request))
        )
        return bool(has_account and page and page != own and (page == login or _LOGIN_PAGE.search(page)))

    def _take_cookies(self, used: dict[str, str], request: Request, reply: Reply) -> None:
        """Take the session's rotated cookies, unless another request has replaced the `used` session."""
        sent = " ".join(request.headers.values())
        given = {f"{_COOKIE}{name}}}": value for name, value in reply.cookies}
        new = {
            key: given[key] for key, old in used.items() if given.get(key, old) != old and (old in sent or key in sent)
        }
        if new and self._session is used:
            self._session, self._login_refusal = used | new, Mismatch()
            self.account.note(LOGIN, self._session)
            if len(self.account.secrets) < _MOST_SECRETS:
                self.account.hide(new.values())

    def _prepared(self, key: str, values: Mapping[str, str]) -> Request:
        """Return a request with the current secrets. The path's headers and cookies go only to its own server."""
        request, shared = self._requests[key], {}
        url = request.settings["url"]
        if key != LOGIN and (url == LOCATION or urlsplit(url)[:2] == urlsplit(self._request.settings["url"])[:2]):
            shared = merged_headers(self._cookies(), self._request.headers, self.account.from_files(MAIN))
            shared = {name: value for name, value in shared.items() if name.lower() != "content-type"}
        headers = merged_headers(shared, request.headers, self.account.from_files(key))
        return replace(request, headers=headers, values={**self._session, **values})

    def _cookies(self) -> dict[str, str]:
        """Return the session's cookies as a header, if the login is on the same host as the path."""
        pairs = [f"{key[len(_COOKIE) : -1]}={value}" for key, value in self._session.items() if key.startswith(_COOKIE)]
        if not pairs:
            return {}
        hosts = {urlsplit(self._requests[key].settings["url"]).hostname for key in (MAIN, LOGIN)}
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
        reply = await request.send(Attempt(new_id(), 0, 0, 0))
        used = [each for one in self._requests.values() for each in one.uses(FROM_LOGIN)]
        session = {each: "" if each.startswith(_COOKIE) else reply.value(each) for each in used}
        session |= {f"{_COOKIE}{name}}}": value for name, value in reply.cookies}
        self.account.hide(filter(None, session.values()))
        wrong = self._mismatch(request, reply, "")
        if not wrong and not session:
            wrong = Mismatch(
                "no session", 'it sets no cookie; use its answer in a header, as in "Bearer {login.token}"'
            )
        elif not wrong and (lacking := [each for each in session if not session[each]]):
            wrong = Mismatch("no session", f"the answer has no {lacking[0]}")
        if wrong:
            self._login_refusal = Mismatch(f"{LOGIN}:{wrong.reason}", f"{LOGIN}: {wrong.why}", wrong.said)
            self._next_login += AFTER_REFUSAL_S if reply.status < 500 and reply.status not in _FROM_A_PROXY else 0
        else:
            self._session, self._login_refusal = session, Mismatch()
            self._logins += 1
            self.account.note(LOGIN, session)

    def _mismatch(self, request: Request, reply: Reply, write_id: str) -> Mismatch | None:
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
        sent = {f"{key} {name}": value for key, each in self._requests.items() for name, value in each.headers.items()}
        return replace(request, headers=sent).status_mismatch(reply, [*self.account.secrets, *self._session.values()])

    def _refused(self, attempt: Attempt, reason: str, why: str, said: str = "") -> Refused:
        """Note why an answer was wrong, and return the error for the history."""
        self.last_refusal = why
        attempt.said = re.sub(r"\d{6,}(\.\d+)?", "...", said)  # without times and ids, equal errors add up
        return Refused(reason)

    def _location(self, reply: Reply) -> str:
        """Return the answer's `Location` on the path's own server, so that no answer can send our secrets elsewhere."""
        own = urlsplit(url := self._request.settings["url"])
        return (
            reply.location
            and urlsplit(urljoin(url, reply.location))._replace(scheme=own.scheme, netloc=own.netloc).geturl()
        )

    def verdict(self, error: BaseException, attempt: Attempt) -> tuple[Outcome, str]:
        """Return `fail`, or `unknown` for a write that reached the application, which may have stored it."""
        reason = str(error) if isinstance(error, Refused | TimeoutError) else type(error).__name__
        return "unknown" if self.read_back and attempt.step == ANSWER else "fail", reason
