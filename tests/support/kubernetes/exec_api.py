"""An API that runs commands in a pod over a WebSocket."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Awaitable, Callable

from aiohttp import web
from kubernetes import client

from chaosblink.platforms.kubernetes.api import Api
from chaosblink.platforms.kubernetes.execution import output_of

STDOUT, STDERR, STATUS = b"\x01", b"\x02", b"\x03"
PLACE = ("blinkchamber", "vault-0", "vault")
Answer = Callable[[web.WebSocketResponse, web.Request], Awaitable[None]]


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
