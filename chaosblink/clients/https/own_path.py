"""A path of the user's own application: one HTTP request and its expected answer."""

from __future__ import annotations

import re
import ssl
from urllib.parse import parse_qsl, urlsplit

import aiohttp

from chaosblink.clients import quotes
from chaosblink.clients.connections import Attempt, Path, Refused
from chaosblink.clients.paths import PathKind
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.history import Outcome, store_of

LONGEST_ANSWER = 2**20
"""Bytes of an answer in which the expected text is searched."""


class HttpPath(Path):
    """`http-NAME/read`: each request has a new connection."""

    op = "read"

    def __init__(self, spec: Spec, path: PathSpec) -> None:
        """ValueError when the platform file has no such path."""
        if store_of(path.path) not in spec.services:
            raise ValueError(f"{path.path} needs an entry in `paths`")
        self._told = spec.services[store_of(path.path)].settings
        self._trust = ssl.create_default_context()
        self.last_refusal = ""
        """What was wrong with the last unexpected answer, in the server's words."""

    async def operate(self, attempt: Attempt) -> None:
        """Send the request; Refused unless the answer has the expected status and text."""

        async def connected(*_: object) -> None:
            attempt.step = "answer"

        told, attempt.sent, attempt.step, trace = self._told, True, "connect", aiohttp.TraceConfig()
        trace.on_connection_create_end.append(connected)
        method, body = told.get("method", "POST" if "body" in told else "GET"), told.get("body")
        async with (
            aiohttp.ClientSession(trace_configs=[trace]) as client,
            client.request(method, told["url"], data=body, ssl=self._trust, allow_redirects=False) as answer,
        ):
            text = b""
            while len(text) < LONGEST_ANSWER and (part := await answer.content.readany()):
                text += part
        if str(answer.status) != told.get("status", "200"):
            self.last_refusal = f"status {answer.status} instead of {told.get('status', 200)}{self._why(answer, text)}"
            raise Refused(f"status:{answer.status}")
        if told.get("contains", "").encode() not in text:
            self.last_refusal = f"the answer ({len(text)} bytes of {answer.content_type}) lacks the text of `contains`"
            raise Refused("the expected text is missing")

    def _why(self, answer: aiohttp.ClientResponse, text: bytes) -> str:
        if place := re.sub(r"[?#;].*|(?<=//)[^/]*@", "", answer.headers.get("location", "")):
            return f", to {quotes.safe(place, [])}; redirects are not followed, so change url or set status"
        body = self._told.get("body", "")
        sent = [value for _, value in parse_qsl(f"{urlsplit(self._told['url']).query}&{body}")]
        said = quotes.safe(quotes.reason(text), sent + re.findall(r':\s*"([^"]+)"', body))
        return f' "{said}"' if said else ""

    def verdict(self, error: BaseException, attempt: Attempt) -> tuple[Outcome, str]:  # noqa: ARG002
        """Every request without its expected answer has failed."""
        return "fail", str(error) if isinstance(error, Refused | TimeoutError) else type(error).__name__


class OwnPaths(PathKind):
    """The entries in `paths` of a platform file."""

    client = HttpPath
