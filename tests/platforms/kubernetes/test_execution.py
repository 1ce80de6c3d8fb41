"""A command in a pod prints, fails, cannot be run or is cut off; none of it causes a traceback."""

from __future__ import annotations

import asyncio
import json
import threading
from collections.abc import Awaitable, Callable, Iterator
from typing import Any

import pytest
from aiohttp import web
from kubernetes import client

from chaosblink.platforms import PlatformError
from chaosblink.platforms.kubernetes.api import Api, Away
from chaosblink.platforms.kubernetes.execution import output_of

STDOUT, STDERR, STATUS = b"\x01", b"\x02", b"\x03"
PLACE = ("blinkchamber", "vault-0", "vault")
Answer = Callable[[web.WebSocketResponse, web.Request], Awaitable[None]]


def _status(**said: Any) -> bytes:
    return STATUS + json.dumps(said).encode()


class ExecApi:
    """The API's websocket for commands, on loopback; `answers` is what the next command gets."""

    answers: Answer

    def __init__(self) -> None:
        self._loop, self._ready = asyncio.new_event_loop(), threading.Event()
        self._thread = threading.Thread(target=self._serve, daemon=True)
        self._thread.start()
        assert self._ready.wait(10)

    def _serve(self) -> None:
        async def run_command(request: web.Request) -> web.WebSocketResponse:
            socket = web.WebSocketResponse(protocols=("v4.channel.k8s.io",))
            await socket.prepare(request)
            await self.answers(socket, request)
            return socket

        async def start() -> None:
            app = web.Application()
            app.router.add_get("/api/v1/namespaces/blinkchamber/pods/vault-0/exec", run_command)
            self._runner = web.AppRunner(app)
            await self._runner.setup()
            await web.TCPSite(self._runner, "127.0.0.1", 0).start()
            self.port = self._runner.addresses[0][1]
            self._ready.set()

        self._loop.run_until_complete(start())
        self._loop.run_forever()

    def stop(self) -> None:
        asyncio.run_coroutine_threadsafe(self._runner.cleanup(), self._loop).result(10)
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join(10)
        self._loop.close()

    def output(self, answers: Answer) -> str:
        """Return the output of a command that gets these answers from the API."""
        self.answers = answers
        configuration = client.Configuration()
        configuration.host = f"http://127.0.0.1:{self.port}"
        return output_of(Api(configuration, "kind-test"), PLACE, ["bao", "status"])


@pytest.fixture(scope="module")
def pods() -> Iterator[ExecApi]:
    made = ExecApi()
    yield made
    made.stop()


def _sends(*frames: bytes) -> Answer:
    async def answers(socket: web.WebSocketResponse, _: web.Request) -> None:
        for frame in frames:
            await socket.send_bytes(frame)

    return answers


def test_the_output_of_a_command_is_returned(pods: ExecApi) -> None:
    assert pods.output(_sends(STDOUT + b"a", STDERR + b"!", STDOUT + b"b", _status(status="Success"))) == "ab"


def test_a_failed_command_is_reported_with_its_exit_code(pods: ExecApi) -> None:
    failed = _status(status="Failure", details={"causes": [{"reason": "ExitCode", "message": "2"}]})
    with pytest.raises(PlatformError, match=r"^bao in vault-0 ended with 2: is sealed$"):
        pods.output(_sends(STDERR + b"is\nsealed\n", failed))


def test_a_command_that_cannot_be_run_is_one_line(pods: ExecApi) -> None:
    missing = 'exec: "bao": executable file not found\nin $PATH'
    for details in ({}, {"details": {"causes": [{"message": missing}]}}):
        with pytest.raises(PlatformError, match=r"^bao in vault-0 could not be run: exec: .* not found in \$PATH$"):
            pods.output(_sends(_status(status="Failure", message=missing, **details)))


def test_a_connection_that_breaks_is_one_line(pods: ExecApi) -> None:
    async def resets(socket: web.WebSocketResponse, request: web.Request) -> None:
        await socket.send_bytes(STDOUT + b"half")
        assert request.transport is not None
        request.transport.abort()

    for answers in (resets, _sends(STDOUT + b"half"), _sends(STATUS + b"<html>")):
        with pytest.raises(Away) as raised:
            pods.output(answers)
        assert "\n" not in str(raised.value)
