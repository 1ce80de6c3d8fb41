"""Sends one HTTP request of a user's application as the platform file describes it, and examines the answer.

The URL, headers and body may have placeholders: `{id}` is the id of a write, `{answer.KEY}` and `{location}` come from
the answer to that write, and `{login.KEY}` and `{cookie.NAME}` from the login. `http_path` supplies their values.
"""

from __future__ import annotations

import json
import re
import ssl
import uuid
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple
from urllib.parse import parse_qsl, quote, urlsplit

import aiohttp

from chaosblink.clients import quotes
from chaosblink.clients.connections import Attempt
from chaosblink.clients.https import session_for_one_request
from chaosblink.history import READ_BACK
from chaosblink.instances import Service
from chaosblink.platforms.file.path_keys import ASSIGNED, FROM_LOGIN, HEADERS, ID, LOCATION, LOGIN

LONGEST_ANSWER = 2**20
"""Bytes of an answer in which the expected text is searched."""
ID_PREFIX = "cb11cb11"
"""The start of every id, by which users find our writes in their application."""
CONNECT, ANSWER = "connect", "answer"
"""The steps of a request. The application cannot have seen one that ends in the first."""
_PLACEHOLDER = re.compile("|".join([re.escape(ID), ASSIGNED.pattern, FROM_LOGIN.pattern]))
MAIN = ""
"""The key of a path's main request. Its other requests are `READ_BACK` and `LOGIN`."""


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
            value: Any = json.loads(self.text) if keys else self.text.decode().strip().strip('"')
            for key in keys:
                value = value[int(key) if isinstance(value, list) else key]
        except (ValueError, LookupError, TypeError, RecursionError):
            return ""
        return str(value) if type(value) in (str, int) and str(value).isprintable() else ""

    def words(self) -> list[str]:
        """Return its first words, by which an error with the status of a success differs from an acknowledgement."""
        text = f"{self.content_type} {self.location} {self.text[:2000].decode(errors='replace').strip() or 'empty'}"
        return sorted({*re.findall(r"\b[^\W\d]+\b", text)})


@dataclass(frozen=True, slots=True)
class Request:
    """One request of a path. `settings` are its keys in the platform file: `url`, `body`, `status` and so on."""

    settings: Mapping[str, str]
    headers: Mapping[str, str]
    trust: ssl.SSLContext
    values: Mapping[str, str] = field(default_factory=dict)
    """What its placeholders other than `{id}` stand for."""

    @property
    def status(self) -> int:
        """The expected status."""
        return int(self.settings.get("status", 200))

    async def send(self, attempt: Attempt) -> Reply:
        """Send it over a new connection, with the attempt's id in place of `{id}`."""

        async def connected(*_: object) -> None:
            attempt.step = ANSWER

        attempt.sent, attempt.step = True, CONNECT
        trace = aiohttp.TraceConfig()
        trace.on_connection_create_end.append(connected)
        method, url = self.settings.get("method", "POST" if "body" in self.settings else "GET"), self.settings["url"]
        url = self._filled(url, attempt.id, str if url == LOCATION else lambda value: quote(value, safe=""))
        headers = {name: self._filled(value, attempt.id, str) for name, value in self.headers.items()}
        if body := self.settings.get("body"):
            body = self._filled(body, attempt.id, (lambda value: json.dumps(value)[1:-1]) if is_json(body) else quote)
        if body and is_json(body):
            headers = merged_headers({"Content-Type": "application/json"}, headers)
        async with (
            session_for_one_request(trace) as client,
            client.request(method, url, data=body, headers=headers, ssl=self.trust, allow_redirects=False) as answer,
        ):
            text = b""
            while len(text) < LONGEST_ANSWER and (part := await answer.content.readany()):
                text += part
        cookies = tuple((name, each.coded_value) for name, each in answer.cookies.items() if each.value)
        return Reply(answer.status, text, answer.content_type, answer.headers.get("location", ""), cookies)

    def _filled(self, text: str, write_id: str, escaped: Callable[[str], str]) -> str:
        """Replace the placeholders in a text with their values, as `escaped` encodes them."""
        values = {**self.values, ID: write_id}
        return _PLACEHOLDER.sub(lambda match: escaped(values[match[0]]) if match[0] in values else match[0], text)

    def uses(self, placeholders: re.Pattern[str]) -> list[str]:
        """Return those of its placeholders that match a pattern."""
        return placeholders.findall(
            " ".join([self.settings["url"], self.settings.get("body", ""), *self.headers.values()])
        )

    def has_text(self, reply: Reply, write_id: str) -> bool:
        """Return whether the answer has the text of `contains`; a redirect may have it in its `Location`."""
        text = self._filled(self.settings.get("contains", ""), write_id, str)
        return text.encode() in reply.text or (reply.status // 100 == 3 and text in reply.location)

    def status_mismatch(self, reply: Reply, secrets: Iterable[str]) -> Mismatch:
        """Describe an unexpected status in the server's words, without any value that we sent."""
        reason, wrong = f"status:{reply.status}", f"status {reply.status} instead of {self.status}"
        body = self.settings.get("body", "")
        hidden = [word for value in self.headers.values() for word in (value, *re.split("[ =;]", value))]
        hidden += secrets
        if place := re.sub(r"[?#;].*|(?<=//)[^/]*@", "", reply.location):
            step = "redirects are not followed, so change url or set status"
            return Mismatch(reason, f"{wrong}, to {quotes.safe(place, hidden)}; {step}")
        sent = [value for _, value in parse_qsl(f"{urlsplit(self.settings['url']).query}&{body}")]
        said = quotes.safe(quotes.reason(reply.text), sent + hidden + re.findall(r':\s*"([^"]+)"', body))
        return Mismatch(reason, f'{wrong} "{said}"' if said else wrong, said)


class Mismatch(NamedTuple):
    """Why an answer is not the expected one: as a code, as a sentence, and in the server's own words."""

    reason: str = ""
    why: str = ""
    said: str = ""


def is_json(body: str) -> bool:
    """Return whether a body is a JSON object or array."""
    try:
        return isinstance(json.loads(body), dict | list)
    except (ValueError, RecursionError):
        return False


def merged_headers(*headers: Mapping[str, str]) -> dict[str, str]:
    """Return the last header of each name, whatever its case."""
    return dict({name.lower(): (name, value) for each in headers for name, value in each.items()}.values())


def requests_of(service: Service, trust: ssl.SSLContext) -> dict[str, Request]:
    """Return a path's requests by their key, each with its own headers only."""
    headers = json.loads(service.value(HEADERS, "{}"))
    settings = {MAIN: {key: service.value(key) for key in service.settings}} | {
        key: json.loads(service.value(key)) for key in (READ_BACK, LOGIN) if service.has(key)
    }
    if body := service.value(f"{LOGIN}.body"):
        settings[LOGIN]["body"] = body
        if not is_json(body):
            headers[LOGIN] = merged_headers({"Content-Type": "application/x-www-form-urlencoded"}, headers[LOGIN])
    return {key: Request(each, headers.get(key, {}), trust) for key, each in settings.items()}
