"""The forms of ZITADEL's login v2, as a browser with a filled cache submits them, but without any I/O.

Login v2 is a Next.js application. A page describes itself in React's *flight* format, which names its scripts and
gives its form's properties. A form is a *server action*: a POST to the page's own URL, with an id from those scripts.
"""

from __future__ import annotations

import base64
import hashlib
import json
import re
from collections.abc import Generator
from contextlib import suppress
from dataclasses import dataclass
from typing import Any
from urllib.parse import quote, unquote, urlsplit

from chaosblink.products.identity.login import (
    Browser,
    LoginFailed,
    OnSessionOpened,
    Person,
    Request,
    Response,
    WrongPassword,
    logout_request,
    path_and_query,
    raise_unless_ok,
)

VIA_FORMS = "the forms of login v2"
ACTION_HEADER = "next-action"
_STATE_HEADER = "next-router-state-tree"
_MAX_REDIRECTS = 4
_FLIGHT_IN_HTML = re.compile(r'self\.__next_f\.push\(\[1,("(?:[^"\\]++|\\.)*+")')
_ERROR = re.compile(r"^\w+:E\{", re.MULTILINE)
_SCRIPT = re.compile(r'static/chunks/[^"\\]+\.js')
_ACTION = re.compile(r'createServerReference\)?\("([0-9a-f]{40,})",[^"]*"(\w+)"\)')
_WRONG_PASSWORD_TEXT = re.compile(r'"failedToAuthenticate(?:NoLimit)?":("[^"{]+)')
"""The first page has all texts, in its language. Most errors that mention the password mean that ZITADEL is away."""

_actions_by_script: dict[str, dict[str, str]] = {}
"""The ids of the actions in each script that this process has read. A new version has scripts with other names."""
_logout_by_version: dict[str, str] = {}
"""The id of the action that ends a session, by that of the first form's action, which tells the versions apart."""


@dataclass(frozen=True, slots=True)
class _Page:
    target: str
    origin: str
    flight: str

    @property
    def name(self) -> str:
        return urlsplit(self.target).path.rpartition("/")[2]

    @property
    def router_state(self) -> str:
        """Tells the server which layouts the browser has already."""
        tree: list[Any] = ["__PAGE__", {}]
        for segment in (self.name, "(login)", ""):
            tree = [segment, {"children": tree}]
        return quote(json.dumps(tree, separators=(",", ":")), safe="()")

    def form(self) -> dict[str, Any]:
        """Return the properties of the page's form. Without its database, login v2 answers 200 and leaves that out."""
        for start in re.finditer(r'\{"loginName":', self.flight):
            with suppress(ValueError):
                properties = json.JSONDecoder().raw_decode(self.flight, start.start())[0]
                if "loginSettings" in properties and not _ERROR.search(self.flight):
                    return dict(properties)
        raise LoginFailed("page:no-form")


class Visit:
    """One person's way through the forms, from the URL to which ZITADEL has redirected the browser.

    Only paths are taken from the answers, so no page can send the password to another server.
    """

    def __init__(self, person: Person, browser: Browser, url: str, on_session_opened: OnSessionOpened) -> None:
        self._person = person
        self._browser = browser
        self._start = url
        self._base = urlsplit(path_and_query(url)).path.rpartition("/")[0]
        self._on_session_opened = on_session_opened
        self._logout: tuple[_Page, str] | None = None
        """The page and the id of the action that ends a session; None if the session API does that."""
        self.session: dict[str, str] = {}

    def walk(self) -> Generator[Request, Response, str]:
        """Submit name and password, and return the URL that leads back to the application."""
        first = yield from self._load(self._start, {})
        form = _pick(first.form(), "organization", "defaultOrganization", "requestId", "suffix")
        # A first visitor needs the scripts, so every login shows that one of them is still served.
        if known := [script for script in _SCRIPT.findall(first.flight) if script in _actions_by_script]:
            yield from self._read_script(known[-1])
        if not self._person.login_client_token:
            self._logout = yield from self._find_logout(first)
        name = {"loginName": _escaped(self._person.login_name)}
        url = yield from self._submit("name", first, "sendLoginname", name | form)
        if not url.startswith("/password?"):
            raise LoginFailed("forms:another-step", urlsplit(url).path)

        second = yield from self._navigate(first, url)
        form = _pick(second.form(), "loginName", "organization", "defaultOrganization", "requestId")
        password = {"$typeName": "zitadel.session.v2.CheckPassword", "password": _escaped(self._person.password)}
        checks = {"$typeName": "zitadel.session.v2.Checks", "password": password}
        try:
            url = yield from self._submit("password", second, "sendPassword", form | {"checks": checks})
        except LoginFailed as error:
            texts = tuple(json.loads(f'{text}"') for text in _WRONG_PASSWORD_TEXT.findall(first.flight))
            if error.said.startswith(("Failed to authenticate", *texts)):
                # If the password fails on the session that the name has opened, login v2 tries it on a new one.
                raise WrongPassword(str(error), error.said, tries=2 if self.session else 1) from None
            raise
        if not url.startswith(self._person.redirect_uri):
            raise LoginFailed("forms:another-step", urlsplit(url).path)
        return url

    def _send(self, step: str, target: str, headers: dict[str, str]) -> Generator[Request, Response, Response]:
        answer = yield from self._browser.send(Request(step, "GET", target, headers, to=self._person.login_address))
        raise_unless_ok(step, answer)
        return answer

    def _load(self, url: str, headers: dict[str, str]) -> Generator[Request, Response, _Page]:
        for _ in range(_MAX_REDIRECTS):
            answer = yield from self._send("page", path_and_query(url), headers)
            if "location" not in answer.headers:
                text = answer.body.decode(errors="replace")
                flight = "".join(map(json.loads, _FLIGHT_IN_HTML.findall(text))) or text
                parts = urlsplit(url)
                return _Page(path_and_query(url), f"{parts.scheme}://{parts.netloc}" if parts.netloc else "", flight)
            url = answer.headers["location"]
        raise LoginFailed("page:endless")

    def _navigate(self, current: _Page, url: str) -> Generator[Request, Response, _Page]:
        """Load only what differs from the current page. Next.js redirects unless `_rsc` is a hash of these headers."""
        tree, name = current.router_state, f"/{current.name}"
        digest = base64.urlsafe_b64encode(hashlib.sha256(f"0,0,{tree},{name}".encode()).digest()[:12]).decode()
        target = path_and_query(self._base + url)
        page = yield from self._load(f"{target}&_rsc={digest}", {"rsc": "1", _STATE_HEADER: tree, "next-url": name})
        return _Page(target, current.origin, page.flight)

    def _read_script(self, script: str) -> Generator[Request, Response, str]:
        answer = yield from self._send("script", f"{self._base}/_next/{script}", {})
        if "javascript" not in answer.headers.get("content-type", ""):
            raise LoginFailed("script:no-script")
        return answer.body.decode(errors="replace")

    def _find_action(self, page: _Page, name: str) -> Generator[Request, Response, str]:
        # Those that we have read come first, and then the page's own, which it names last.
        scripts = dict.fromkeys(reversed(_SCRIPT.findall(page.flight)))
        for script in sorted(scripts, key=lambda each: each not in _actions_by_script):
            if script not in _actions_by_script:
                found = _ACTION.findall((yield from self._read_script(script)))
                _actions_by_script[script] = {action: action_id for action_id, action in found}
            if action_id := _actions_by_script[script].get(name):
                return action_id
        raise LoginFailed(f"script:this version of login v2 has no action {name}")

    def _find_logout(self, first: _Page) -> Generator[Request, Response, tuple[_Page, str]]:
        name_action = yield from self._find_action(first, "sendLoginname")
        if name_action not in _logout_by_version:
            page = yield from self._load(f"{self._base}/logout", {})
            if '"logoutHint":' not in page.flight:  # a property of its list of sessions
                raise LoginFailed("page:no-form")
            _logout_by_version[name_action] = yield from self._find_action(page, "clearSession")
        return _Page(f"{self._base}/logout", first.origin, ""), _logout_by_version[name_action]

    def _action(self, step: str, page: _Page, action_id: str, argument: dict[str, Any]) -> Request:
        headers = {"accept": "text/x-component", "content-type": "text/plain;charset=UTF-8", ACTION_HEADER: action_id}
        headers |= {_STATE_HEADER: page.router_state} | ({"origin": page.origin} if page.origin else {})
        return Request(step, "POST", page.target, headers, json.dumps([argument]).encode(), self._person.login_address)

    def _submit(self, step: str, page: _Page, name: str, argument: dict[str, Any]) -> Generator[Request, Response, str]:
        """Submit the page's form, and return the URL that comes next."""
        action_id = yield from self._find_action(page, name)
        answer = yield from self._browser.send(self._action(step, page, action_id, argument))
        self._note_session()
        result = action_result(step, answer)
        if not result.get("redirect"):
            raise LoginFailed(f"{step}:no-redirect")
        return str(result["redirect"])

    def _note_session(self) -> None:
        try:
            newest = json.loads(unquote(self._browser.cookies["sessions"]))[0]
            session = {"sessionId": newest["id"], "sessionToken": newest["token"]}
        except (LookupError, ValueError):  # if unknown names are kept secret, only the password opens a session
            return
        if session == self.session:
            return
        self.session = session
        if self._logout:
            ending = self._action("logout", *self._logout, {"sessionId": newest["id"]})
            self._on_session_opened(self._browser.with_cookies(ending))
        else:
            self._on_session_opened(logout_request(self._person, newest["id"]))


def action_result(step: str, answer: Response) -> dict[str, Any]:
    """Return what a server action has returned; LoginFailed for an error, which may have the status 200."""
    if answer.headers.get("x-nextjs-action-not-found"):  # the page came from a server with another version
        raise LoginFailed(f"{step}:unknown-action")
    raise_unless_ok(step, answer)
    text = answer.body.decode(errors="replace")
    row = re.search(r'^0:\{"a":"\$@(\w+)"', text, re.MULTILINE)
    returned = row and re.search(rf'^{row[1]}:(\{{.*\}}|"\$undefined")$', text, re.MULTILINE)
    if not returned:
        raise LoginFailed(f"{step}:no-result")
    result = json.loads(returned[1]) if returned[1].startswith("{") else {}
    if result.get("error"):
        raise LoginFailed(f"{step}:refused", str(result["error"]))
    return result


def _pick(properties: dict[str, Any], *names: str) -> dict[str, Any]:
    return {name: properties[name] for name in names if name in properties}


def _escaped(text: str) -> str:
    """In React's formats, a text that begins with `$` is a reference."""
    return f"${text}" if text.startswith("$") else text
