"""A path of the user's own application: one HTTP request and its expected answer."""

from __future__ import annotations

import ssl

import aiohttp

from chaosblink.clients.connections import Attempt, Refused
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.history import Outcome, store_of

LONGEST_ANSWER = 2**20
"""Bytes of an answer in which the expected text is searched."""


class HttpPath:
    """`http-NAME/read`: each request has a new connection."""

    op = "read"

    def __init__(self, spec: Spec, path: PathSpec) -> None:
        """ValueError when the platform file has no such path."""
        if store_of(path.path) not in spec.services:
            raise ValueError(f"{path.path} needs an entry in `paths`")
        self._told = spec.services[store_of(path.path)].settings
        self._trust = ssl.create_default_context()

    async def open(self) -> None:
        """Nothing to prepare."""

    async def operate(self, attempt: Attempt) -> None:
        """Send the request; Refused unless the answer has the expected status and text."""
        told, attempt.sent = self._told, True
        method, body = told.get("method", "POST" if "body" in told else "GET"), told.get("body")
        async with (
            aiohttp.ClientSession() as client,
            client.request(method, told["url"], data=body, ssl=self._trust, allow_redirects=False) as answer,
        ):
            if str(answer.status) != told.get("status", "200"):
                raise Refused(f"status:{answer.status}")
            text = b""
            while len(text) < LONGEST_ANSWER and (part := await answer.content.readany()):
                text += part
        if told.get("contains", "").encode() not in text:
            raise Refused("the expected text is missing")

    def verdict(self, error: BaseException, attempt: Attempt) -> tuple[Outcome, str]:  # noqa: ARG002
        """Every request without its expected answer has failed."""
        return "fail", str(error) if isinstance(error, Refused | TimeoutError) else type(error).__name__

    async def close(self) -> None:
        """Nothing is kept."""
