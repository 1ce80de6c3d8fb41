"""Queries servers, either repeatedly over a kept connection (for the observer) or once."""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import aiohttp

from chaosblink.components.questions import Answer, Http, Known, Line, Link, Page, Question
from chaosblink.components.tls import trust
from chaosblink.instances import Instance, authority

if TYPE_CHECKING:
    from chaosblink.components.server import Server

_ANY = Question()
NO_TLS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)


def link(question: Question, instance: Instance, known: Known) -> Link:
    """Return a link for this question to this instance; OSError or PlatformError if a secret cannot be read."""
    return question.link(instance, known)


async def reply(asked: Link, within_s: float) -> Any | None:
    """Return the instance's answer, or None if it does not arrive in time."""
    return (await reply_or_error(asked, within_s))[0]


async def reply_or_error(asked: Link, within_s: float) -> tuple[Any | None, BaseException | None]:
    """Return the instance's answer and None, or None and the error; twice None if neither arrives in time."""
    question = await _finished(asked, within_s)
    if question is None:
        return None, None
    if (error := question.exception()) is not None:
        await asked.close()
        return None, error
    return question.result(), None


def is_down(error: BaseException | None, question: Question = _ANY) -> bool:
    """Return whether an error proves that the server does not run. One that is slow, full or cut off may still lead."""
    while error is not None:
        if question.proves_down(error):
            return True
        error = error.__cause__ or error.__context__
    return False


def reply_once(question: Question, instance: Instance, known: Known, within_s: float) -> Any | None:
    """The same over a new connection."""

    async def ask() -> Any | None:
        asked = link(question, instance, known)
        try:
            return await reply(asked, within_s)
        finally:
            await asked.close()

    return asyncio.run(ask())


def reply_or_raise(question: Question, instance: Instance, known: Known, within_s: float) -> Any:
    """Like `reply_once`, but raise the client library's error, or TimeoutError."""

    async def ask() -> Any:
        asked = link(question, instance, known)
        try:
            if (finished := await _finished(asked, within_s)) is None:
                raise TimeoutError("timed out")
            return finished.result()
        finally:
            await asked.close()

    return asyncio.run(ask())


def answer(kind: type[Server], instance: Instance, known: Known, within_s: float) -> Answer:
    """Return the instance's current role and views; the role is "" if it does not answer."""
    return kind.understood(reply_once(kind.asks(known), instance, known, within_s), instance, known)


async def _finished(asked: Link, within_s: float) -> asyncio.Future[Any] | None:
    """Query once, and return the query when it has an answer or an error; None if it took too long."""
    question = asyncio.ensure_future(asked.reply())
    try:
        done, _ = await asyncio.wait({question}, timeout=within_s)
    except asyncio.CancelledError:
        _give_up(asked, question)
        raise
    if not done:
        _give_up(asked, question)
        return None
    return question


def _give_up(asked: Link, question: asyncio.Future[Any]) -> None:
    if asked.abort:
        asked.abort()
    else:
        question.cancel()
    # Read the late outcome, so that asyncio does not report it.
    question.add_done_callback(lambda late: late.cancelled() or late.exception())


class HttpLink:
    """One request after the other on a kept connection."""

    def __init__(self, question: Http, instance: Instance, known: Known) -> None:
        self.abort: Callable[[], None] | None = None
        scheme, self._host = ("https" if question.host else "http"), question.host or None
        self._url = f"{scheme}://{authority(instance.address, instance.port)}{question.path}"
        self._question, service = question, known.services.get(instance.component)
        self._context = trust(service.ca_file if service else known.ca_file()) if question.host else NO_TLS
        self._client: aiohttp.ClientSession | None = None

    async def reply(self) -> Page:
        """A redirect is an answer too."""
        if self._client is None:
            headers = ({"host": self._host} if self._host else {}) | dict(self._question.headers)
            connector = aiohttp.TCPConnector(limit=1, ssl=self._context)
            self._client = aiohttp.ClientSession(connector=connector, headers=headers)
        body = self._question.body
        async with self._client.request(
            "GET" if body is None else "POST", self._url, data=body, server_hostname=self._host, allow_redirects=False
        ) as answer:
            return Page(answer.status, await answer.read())

    async def close(self) -> None:
        """Close the kept connection."""
        if self._client is not None:
            await self._client.close()
            self._client = None


class LineLink:
    """Sends a line and reads a line, with a new connection each time, because some servers send only a greeting."""

    def __init__(self, question: Line, instance: Instance) -> None:
        self.abort: Callable[[], None] | None = None
        self._text, self._end, self._instance = question.text, question.end, instance

    async def reply(self) -> bytes:
        """OSError if the server does not accept, EOFError if it closes the connection without an answer."""
        reader, writer = await asyncio.open_connection(self._instance.address, self._instance.port)
        try:
            writer.write(self._text)
            return await reader.readuntil(self._end)
        finally:
            writer.close()

    async def close(self) -> None:
        """Do nothing: no connection is kept."""
