"""A path of the user's own application: one HTTP request, its expected answer, and the login before it."""

from __future__ import annotations

import asyncio
import json
import re
import ssl
import time
import uuid
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from math import inf
from typing import Any, NamedTuple
from urllib.parse import parse_qsl, quote, urljoin, urlsplit

import aiohttp

from chaosblink.clients import quotes
from chaosblink.clients.connections import Attempt, Path, Refused
from chaosblink.clients.https import session_for_one_request
from chaosblink.clients.https.account import Account
from chaosblink.clients.paths import PathKind
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.history import READ_BACK, FinalRead, Outcome, store_of
from chaosblink.instances import Service
from chaosblink.platforms.file.path_keys import ASSIGNED, FROM_LOGIN, HEADERS, ID, LOCATION, LOGIN

LONGEST_ANSWER = 2**20
"""Bytes of an answer in which the expected text is searched."""
ID_PREFIX = "cb11cb11"
"""The start of every id, by which users find our writes in their application."""
CONNECT, ANSWER = "connect", "answer"
"""The steps of a request. The application cannot have seen one that ends in the first."""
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
_PLACEHOLDER = re.compile("|".join([re.escape(ID), ASSIGNED.pattern, FROM_LOGIN.pattern]))
_COOKIE = "{cookie."


def new_id() -> str:
    """Return an id that no other write has. It is a UUID, which fits a column for text as well as one for UUIDs."""
    return ID_PREFIX + str(uuid.uuid4())[len(ID_PREFIX) :]


class Reply(NamedTuple):
    """An answer, with at most `LONGEST_ANSWER` of its text."""

    status: int
    text: bytes
    content_type: str
    location: str
    cookies: tuple[tuple[str, str], ...] = ()

    def value(self, placeholder: str) -> str:
        """Return the text or number that a placeholder such as `{answer.data.id}` stands for, or nothing."""
        keys = placeholder.strip("{}").split(".")[1:]
        try:
            found: Any = json.loads(self.text) if keys else self.text.decode().strip().strip('"')
            for key in keys:
                found = found[int(key) if isinstance(found, list) else key]
        except (ValueError, LookupError, TypeError, RecursionError):
            return ""
        return str(found) if type(found) in (str, int) and str(found).isprintable() else ""

    def words(self) -> list[str]:
        """Return its first words, by which an error with the status of a success differs from an acknowledgement."""
        text = f"{self.content_type} {self.location} {self.text[:2000].decode(errors='replace').strip() or 'empty'}"
        return sorted({*re.findall(r"\b[^\W\d]+\b", text)})


@dataclass(frozen=True, slots=True)
class Request:
    """One request of the platform file, with its keys as texts."""

    told: Mapping[str, str]
    headers: Mapping[str, str]
    trust: ssl.SSLContext
    values: Mapping[str, str] = field(default_factory=dict)
    """What its placeholders other than `{id}` stand for."""

    @property
    def status(self) -> int:
        """The expected status."""
        return int(self.told.get("status", 200))

    async def send(self, attempt: Attempt) -> Reply:
        """Send it over a new connection, with the attempt's id in place of `{id}`."""

        async def connected(*_: object) -> None:
            attempt.step = ANSWER

        spec, attempt.sent, attempt.step, trace = self.told, True, CONNECT, aiohttp.TraceConfig()
        trace.on_connection_create_end.append(connected)
        method, url = spec.get("method", "POST" if "body" in spec else "GET"), spec["url"]
        url = self._filled(url, attempt.id, str if url == LOCATION else lambda value: quote(value, safe=""))
        headers = {name: self._filled(value, attempt.id, str) for name, value in self.headers.items()}
        if body := spec.get("body"):
            body = self._filled(body, attempt.id, (lambda value: json.dumps(value)[1:-1]) if _is_json(body) else quote)
        if body and _is_json(body):
            headers = _merged({"Content-Type": "application/json"}, headers)
        async with (
            session_for_one_request(trace) as client,
            client.request(method, url, data=body, headers=headers, ssl=self.trust, allow_redirects=False) as answer,
        ):
            text = b""
            while len(text) < LONGEST_ANSWER and (part := await answer.content.readany()):
                text += part
        cookies = tuple((name, each.coded_value) for name, each in answer.cookies.items() if each.value)
        return Reply(answer.status, text, answer.content_type, answer.headers.get("location", ""), cookies)

    def _filled(self, text: str, identity: str, escaped: Callable[[str], str]) -> str:
        values = {**self.values, ID: identity}
        return _PLACEHOLDER.sub(lambda found: escaped(values[found[0]]) if found[0] in values else found[0], text)

    def uses(self, placeholders: re.Pattern[str]) -> list[str]:
        """Return those of its placeholders that match a pattern."""
        return placeholders.findall(" ".join([self.told["url"], self.told.get("body", ""), *self.headers.values()]))

    def has_text(self, reply: Reply, identity: str) -> bool:
        """Return whether the answer has the text of `contains`; a redirect may have it in its `Location`."""
        text = self._filled(self.told.get("contains", ""), identity, str)
        return text.encode() in reply.text or (reply.status // 100 == 3 and text in reply.location)

    def wrong_status(self, reply: Reply, secrets: Iterable[str] = ()) -> str:
        """Return what is wrong with an answer's status, in the server's words and without anything that was sent."""
        return self._wrong_status(reply, secrets).why

    def _wrong_status(self, reply: Reply, secrets: Iterable[str]) -> _Wrong:
        reason, wrong = f"status:{reply.status}", f"status {reply.status} instead of {self.status}"
        body = self.told.get("body", "")
        of_headers = [word for value in self.headers.values() for word in (value, *re.split("[ =;]", value))]
        of_headers += secrets
        if place := re.sub(r"[?#;].*|(?<=//)[^/]*@", "", reply.location):
            step = "redirects are not followed, so change url or set status"
            return _Wrong(reason, f"{wrong}, to {quotes.safe(place, of_headers)}; {step}")
        sent = [value for _, value in parse_qsl(f"{urlsplit(self.told['url']).query}&{body}")]
        said = quotes.safe(quotes.reason(reply.text), sent + of_headers + re.findall(r':\s*"([^"]+)"', body))
        return _Wrong(reason, f'{wrong} "{said}"' if said else wrong, said)


class _Wrong(NamedTuple):
    """Why an answer is not the expected one: as a code, as a sentence, and in the server's own words."""

    reason: str = ""
    why: str = ""
    said: str = ""


def _is_json(body: str) -> bool:
    try:
        return isinstance(json.loads(body), dict | list)
    except (ValueError, RecursionError):
        return False


def _merged(*headers: Mapping[str, str]) -> dict[str, str]:
    """Return the last header of each name, whatever its case."""
    return dict({name.lower(): (name, value) for each in headers for name, value in each.items()}.values())


def _requests(service: Service, trust: ssl.SSLContext) -> dict[str, Request]:
    """Return a path's requests by their key, each with its own headers only. The key of the main one is empty."""
    headers = json.loads(service.value(HEADERS, "{}"))
    told = {"": {key: service.value(key) for key in service.settings}} | {
        key: json.loads(service.value(key)) for key in (READ_BACK, LOGIN) if service.has(key)
    }
    if body := service.value(f"{LOGIN}.body"):
        told[LOGIN]["body"] = body
        if not _is_json(body):
            headers[LOGIN] = _merged({"Content-Type": "application/x-www-form-urlencoded"}, headers[LOGIN])
    return {key: Request(each, headers.get(key, {}), trust) for key, each in told.items()}


class HttpPath(Path):
    """`http-NAME/read`, or `http-NAME/write` if it has a `read_back`: each request has a new connection."""

    op = "read"

    def __init__(self, spec: Spec, path: PathSpec) -> None:
        """ValueError when the platform file has no such path."""
        if store_of(path.path) not in spec.services:
            raise ValueError(f"{path.path} needs an entry in `paths`")
        service = spec.services[store_of(path.path)]
        self.account = Account(service)
        self._requests = _requests(service, self.account.trust)
        self._request, self.read_back = self._requests[""], self._requests.get(READ_BACK)
        self.assigned = self.read_back.uses(ASSIGNED) if self.read_back else []
        """The placeholders of `read_back` that the answer to a write fills in."""
        self._session: dict[str, str] = self.account.notes().get(LOGIN, {}) if LOGIN in self._requests else {}
        self._logging_in, self._next_login = asyncio.Lock(), -inf
        self._login_refusal = _Wrong(f"{LOGIN}:no answer", f"{LOGIN}: it got no answer")
        self._logins, self._echoes = 0, False
        self.op = "write" if self.read_back else "read"
        self.last_refusal = ""
        """What was wrong with the last unexpected answer, in the server's words."""

    async def operate(self, attempt: Attempt) -> None:
        """Send the request with a new id; Refused unless the answer has the expected status and text."""
        attempt.id = new_id()
        reply = await self.ask("", attempt)
        if wrong := self._wrong(self._request, reply, attempt.id):
            raise self._refused(attempt, *wrong)
        values = {each: self._location(reply) if each == LOCATION else reply.value(each) for each in self.assigned}
        echoes = attempt.id.encode() in reply.text.lower()
        self._echoes |= echoes
        # A server that cannot load what it has just stored may answer with a blank record, whose number is 0.
        blank = ("", "0") if self._echoes and not echoes else ("",)
        for lacking in (each for each in values if values[each] in blank):
            raise self._refused(attempt, "the id is missing", f"the answer has no {lacking}, which `{READ_BACK}` needs")
        if self.read_back:
            words = [] if "contains" in self._request.told else reply.words()
            self.account.note(attempt.id, {"values": values, "words": words})

    async def ask(self, key: str, attempt: Attempt, values: Mapping[str, str] | None = None) -> Reply:
        """Send the request of this key, and once more after a new login if the application asks for one."""
        if LOGIN in self._requests and not self._session:
            await self._renew(self._session, attempt)
        logins = self._logins
        for last in (False, False, True):  # the second try may have only a rotated cookie of the expired session
            session, request, renewed = self._session, self._prepared(key, values or {}), self._logins > logins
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

    def _is_logged_out(self, request: Request, reply: Reply, identity: str) -> bool:
        """Return whether an answer asks for a login. If success is a redirect too, only the `Location` differs."""
        if reply.status != request.status or reply.status not in LOGGED_OUT:
            return reply.status in LOGGED_OUT
        if "contains" in request.told and request.has_text(reply, identity):
            return False
        has_account = self._session or {"cookie", "authorization"} & {name.lower() for name in request.headers}
        page = urlsplit(urljoin(request.told["url"], reply.location)).path.partition(";")[0].rstrip("/")
        own, login = (
            urlsplit(each.told["url"]).path.rstrip("/") for each in (request, self._requests.get(LOGIN, request))
        )
        return bool(has_account and page and page != own and (page == login or _LOGIN_PAGE.search(page)))

    def _take_cookies(self, used: dict[str, str], request: Request, reply: Reply) -> None:
        """Take the new values of the login's cookies from a server that got the current ones."""
        sent = " ".join(request.headers.values())
        given = {f"{_COOKIE}{name}}}": value for name, value in reply.cookies}
        new = {
            key: given[key] for key, old in used.items() if given.get(key, old) != old and (old in sent or key in sent)
        }
        if new and self._session is used:
            self._session, self._login_refusal = used | new, _Wrong()
            self.account.note(LOGIN, self._session)
            if len(self.account.secrets) < _MOST_SECRETS:
                self.account.hide(new.values())

    def _prepared(self, key: str, values: Mapping[str, str]) -> Request:
        """Return a request with the current secrets. The path's headers and cookies go only to its own server."""
        request, shared = self._requests[key], {}
        url = request.told["url"]
        if key != LOGIN and (url == LOCATION or urlsplit(url)[:2] == urlsplit(self._request.told["url"])[:2]):
            shared = _merged(self._cookies(), self._request.headers, self.account.from_files(""))
            shared = {name: value for name, value in shared.items() if name.lower() != "content-type"}
        headers = _merged(shared, request.headers, self.account.from_files(key))
        return replace(request, headers=headers, values={**self._session, **values})

    def _cookies(self) -> dict[str, str]:
        pairs = [f"{key[len(_COOKIE) : -1]}={value}" for key, value in self._session.items() if key.startswith(_COOKIE)]
        at_home = pairs and len({urlsplit(self._requests[key].told["url"]).hostname for key in ("", LOGIN)}) == 1
        return {"Cookie": "; ".join(pairs)} if at_home else {}

    async def _renew(self, expired: dict[str, str], attempt: Attempt) -> None:
        """Log in, unless another request has just done so; Refused if the last login has failed."""
        async with self._logging_in:
            if self._session is expired and time.monotonic() >= self._next_login:
                self._next_login = time.monotonic() + LOGINS_APART_S
                await self._log_in()
        if self._login_refusal.reason:
            raise self._refused(attempt, *self._login_refusal)

    async def _log_in(self) -> None:
        request = self._prepared(LOGIN, {})
        reply = await request.send(Attempt(new_id(), 0, 0, 0))
        used = [each for one in self._requests.values() for each in one.uses(FROM_LOGIN)]
        session = {each: "" if each.startswith(_COOKIE) else reply.value(each) for each in used}
        session |= {f"{_COOKIE}{name}}}": value for name, value in reply.cookies}
        self.account.hide(filter(None, session.values()))
        wrong = self._wrong(request, reply, "")
        if not wrong and not session:
            wrong = _Wrong("no session", 'it sets no cookie; use its answer in a header, as in "Bearer {login.token}"')
        elif not wrong and (lacking := [each for each in session if not session[each]]):
            wrong = _Wrong("no session", f"the answer has no {lacking[0]}")
        if wrong:
            self._login_refusal = _Wrong(f"{LOGIN}:{wrong.reason}", f"{LOGIN}: {wrong.why}", wrong.said)
            self._next_login += AFTER_REFUSAL_S if reply.status < 500 and reply.status not in _FROM_A_PROXY else 0
        else:
            self._session, self._login_refusal = session, _Wrong()
            self._logins += 1
            self.account.note(LOGIN, session)

    def _wrong(self, request: Request, reply: Reply, identity: str) -> _Wrong | None:
        if reply.status != request.status:
            return self._wrong_status(request, reply)
        if not request.has_text(reply, identity):
            answer = f"the answer ({len(reply.text)} bytes of {reply.content_type})"
            return _Wrong("the expected text is missing", f"{answer} lacks the text of `contains`")
        return None

    def wrong_status(self, request: Request, reply: Reply) -> str:
        """Return what is wrong with an answer's status, without any secret of the path."""
        return self._wrong_status(request, reply).why

    def _wrong_status(self, request: Request, reply: Reply) -> _Wrong:
        sent = {f"{key} {name}": value for key, each in self._requests.items() for name, value in each.headers.items()}
        return replace(request, headers=sent)._wrong_status(reply, [*self.account.secrets, *self._session.values()])

    def _refused(self, attempt: Attempt, reason: str, why: str, said: str = "") -> Refused:
        self.last_refusal = why
        attempt.said = re.sub(r"\d{6,}(\.\d+)?", "...", said)  # without times and ids, equal errors add up
        return Refused(reason)

    def _location(self, reply: Reply) -> str:
        """Return the answer's `Location` on the path's own server, so that no answer can send our secrets elsewhere."""
        own = urlsplit(url := self._request.told["url"])
        return (
            reply.location
            and urlsplit(urljoin(url, reply.location))._replace(scheme=own.scheme, netloc=own.netloc).geturl()
        )

    def verdict(self, error: BaseException, attempt: Attempt) -> tuple[Outcome, str]:
        """A request without its expected answer has failed, but a write that was sent may be stored all the same."""
        reason = str(error) if isinstance(error, Refused | TimeoutError) else type(error).__name__
        return "unknown" if self.read_back and attempt.step == ANSWER else "fail", reason


class OwnPaths(PathKind):
    """The entries in `paths` of a platform file."""

    client = HttpPath

    @classmethod
    def final_reads(cls, spec: Spec, path: PathSpec) -> list[FinalRead]:
        """Look for each acknowledged write, if the path has a `read_back`."""
        from chaosblink.clients.https import read_back

        return read_back.final_reads(spec, path)
