"""Fills in the requests that probe one URL of the user's own application, and judges their answers.

The user's platform file describes up to three requests for such a "path": the main one, a `login`, and a `read_back`
that looks for an earlier write. Their URLs, headers and bodies may have placeholders. A *session* has the values that
the last login has supplied for them, as in `{"{login.token}": "abc", "{cookie.sid}": "123"}`.

`PathRequests` sends nothing and keeps no session; `http_path.py` and `login_session.py` do that.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import replace
from urllib.parse import urljoin, urlsplit

from chaosblink.clients.https.account import Account
from chaosblink.clients.https.request import (
    MAIN_REQUEST,
    Mismatch,
    Reply,
    Request,
    configured_requests,
    merged_headers,
)
from chaosblink.instances import Service
from chaosblink.platforms.file.path_keys import LOCATION_PLACEHOLDER, LOGIN

COOKIE_PLACEHOLDER_START = "{cookie."
_LOGGED_OUT_STATUSES = (302, 303, 307, 401, 403)
"""The statuses with which applications ask for a new login."""
_LOGIN_PAGE = re.compile(r"(?i)[/-](log[_-]?[io]n|sign[_-]?in|sso|auth|authorize|sessions?/new)(\.\w+)?/?$")
"""How the URL of a login page usually ends."""

Session = Mapping[str, str]


class PathRequests:
    """The requests of one path."""

    def __init__(self, service: Service, account: Account) -> None:
        """`service` has the path's settings from the platform file, and `account` has its secrets."""
        self._account = account
        self.by_key = configured_requests(service, account.trust)
        """The requests as the user wrote them, under `MAIN_REQUEST`, `LOGIN` and `READ_BACK_KEY`."""
        self.main = self.by_key[MAIN_REQUEST]

    def prepare(self, key: str, session: Session, assigned_values: Mapping[str, str]) -> Request:
        """Return a request with the current secrets, and with the values that the server has assigned to a write.

        The main request's headers and the session's cookies go only to the main request's server.
        """
        request = self.by_key[key]
        inherited = {}
        if key != LOGIN and self._goes_to_main_server(request):
            cookie_header = self._cookie_header(session)
            inherited = merged_headers(cookie_header, self.main.headers, self._account.headers_from_files(MAIN_REQUEST))
            inherited = {name: value for name, value in inherited.items() if name.lower() != "content-type"}
        headers = merged_headers(inherited, request.headers, self._account.headers_from_files(key))
        return replace(request, headers=headers, values={**session, **assigned_values})

    def _goes_to_main_server(self, request: Request) -> bool:
        url = request.settings["url"]
        if url == LOCATION_PLACEHOLDER:  # its value comes from `location_on_main_server`
            return True
        own = urlsplit(url)
        main = urlsplit(self.main.settings["url"])
        return own.scheme == main.scheme and own.netloc == main.netloc

    def _cookie_header(self, session: Session) -> dict[str, str]:
        """Return the session's cookies as a header, if the login is on the same host as the main request."""
        cookies = [
            f"{placeholder[len(COOKIE_PLACEHOLDER_START) : -1]}={value}"
            for placeholder, value in session.items()
            if placeholder.startswith(COOKIE_PLACEHOLDER_START)
        ]
        if not cookies:
            return {}
        hosts = {urlsplit(self.by_key[key].settings["url"]).hostname for key in (MAIN_REQUEST, LOGIN)}
        return {"Cookie": "; ".join(cookies)} if len(hosts) == 1 else {}

    def location_on_main_server(self, reply: Reply) -> str:
        """Return the answer's `Location` with the main request's host, so that no answer can lure our secrets away."""
        if not reply.location:
            return ""
        main_url = self.main.settings["url"]
        main = urlsplit(main_url)
        location = urlsplit(urljoin(main_url, reply.location))
        return location._replace(scheme=main.scheme, netloc=main.netloc).geturl()

    def asks_for_login(self, request: Request, reply: Reply, write_id: str, session: Session) -> bool:
        """Return whether an answer means that the request was not logged in."""
        if reply.status not in _LOGGED_OUT_STATUSES:
            return False
        if reply.status != request.expected_status:
            return True
        # A success has this status too, as with a form that redirects. So only the text or the `Location` can tell.
        if "contains" in request.settings and request.finds_expected_text(reply, write_id):
            return False
        header_names = {name.lower() for name in request.headers}
        sent_credentials = bool(session or header_names & {"cookie", "authorization"})
        redirect_url = urljoin(request.settings["url"], reply.location)
        redirect_page = urlsplit(redirect_url).path.partition(";")[0].rstrip("/")  # without `;jsessionid=...`
        if not sent_credentials or not redirect_page or redirect_page == _page_of(request):
            return False
        is_our_login_page = LOGIN in self.by_key and redirect_page == _page_of(self.by_key[LOGIN])
        return is_our_login_page or bool(_LOGIN_PAGE.search(redirect_page))

    def mismatch(self, request: Request, reply: Reply, write_id: str, session: Session) -> Mismatch | None:
        """Return how an answer differs from the expected status and text; None if it does not."""
        if reply.status != request.expected_status:
            return self.status_mismatch(request, reply, session)
        if not request.finds_expected_text(reply, write_id):
            answer = f"the answer ({len(reply.text)} bytes of {reply.content_type})"
            return Mismatch("the expected text is missing", f"{answer} lacks the text of `contains`")
        return None

    def status_mismatch(self, request: Request, reply: Reply, session: Session) -> Mismatch:
        """Describe an unexpected status, without any secret of the path."""
        # `Request.status_mismatch` redacts the values of its own headers, so we give it those of all three requests.
        all_headers = {
            f"{key} {name}": value for key, other in self.by_key.items() for name, value in other.headers.items()
        }
        secrets = [*self._account.secrets, *session.values()]
        return replace(request, headers=all_headers).status_mismatch(reply, secrets)


def _page_of(request: Request) -> str:
    """Return `/login` for a request to `https://host/login/?next=x`."""
    return urlsplit(request.settings["url"]).path.rstrip("/")
