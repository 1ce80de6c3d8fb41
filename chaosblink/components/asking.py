"""Queries servers, either repeatedly over a kept connection (for the observer) or once."""

from __future__ import annotations

import asyncio
from typing import Any, Protocol

from chaosblink.components.link import Link
from chaosblink.components.questions import Answer, Known, Question
from chaosblink.components.standard_links import NO_TLS as NO_TLS
from chaosblink.instances import Instance


class ServerClass(Protocol):
    """The class methods of a `Server` that choose the question and interpret the reply."""

    def asks(self, known: Known) -> Question: ...

    def understood(self, reply: Any | None, instance: Instance, known: Known) -> Answer: ...


async def reply_or_error(asked: Link, within_s: float) -> tuple[Any | None, BaseException | None]:
    """Return the instance's reply and None, or None and the client library's error or a TimeoutError."""
    question = asyncio.ensure_future(asked.reply())
    try:
        done, _ = await asyncio.wait({question}, timeout=within_s)
    except asyncio.CancelledError:
        _give_up(asked, question)
        raise
    if not done:
        _give_up(asked, question)
        return None, TimeoutError("timed out")
    if (error := question.exception()) is not None:
        await asked.close()
        return None, error
    return question.result(), None


def _give_up(asked: Link, question: asyncio.Future[Any]) -> None:
    if asked.abort:
        asked.abort()
    else:
        question.cancel()
    # Read the late outcome, so that asyncio does not report it.
    question.add_done_callback(lambda late: late.cancelled() or late.exception())


async def _once(asked: Link, within_s: float) -> tuple[Any | None, BaseException | None]:
    try:
        return await reply_or_error(asked, within_s)
    finally:
        await asked.close()


def reply_once(question: Question, instance: Instance, known: Known, within_s: float) -> Any | None:
    """Return the instance's reply over a new connection, or None if it does not arrive in time."""
    return asyncio.run(_once(question.link(instance, known), within_s))[0]


def reply_or_raise(question: Question, instance: Instance, known: Known, within_s: float) -> Any:
    """Like `reply_once`, but raise the client library's error, or TimeoutError."""
    reply, error = asyncio.run(_once(question.link(instance, known), within_s))
    if error is not None:
        raise error
    return reply


def answer(kind: ServerClass, instance: Instance, known: Known, within_s: float) -> Answer:
    """Return the instance's current role and views; the role is "" if it does not answer."""
    return kind.understood(reply_once(kind.asks(known), instance, known, within_s), instance, known)
