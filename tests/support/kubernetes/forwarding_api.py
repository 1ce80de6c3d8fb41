"""A Kubernetes API whose pods are servers on loopback. It forwards ports and runs commands over WebSockets."""

import asyncio
import base64
import threading
from contextlib import contextmanager
from subprocess import PIPE
from types import SimpleNamespace

from aiohttp import web
from kubernetes import client

from chaosblink.platforms import CONTEXT_VARIABLE
from chaosblink.platforms.kubernetes import read_only
from chaosblink.platforms.kubernetes.api import Api
from tests.support.claims import free_port

ENTRY = {"namespace": "shop", "selector": "app", "secret": "account"}


async def _copy(stream, reader, writer, channel):
    async def back():
        while data := await reader.read(2**16):
            await stream.send_bytes(channel + data)
        await stream.close()

    task = asyncio.create_task(back())
    async for message in stream:
        writer.write(message.data[1:])
    writer.close()
    task.cancel()


@contextmanager
def serving(monkeypatch, pods, password):
    """`pods` maps each name to the ports on its loopback, and each of those to a real port. It allows only GET."""
    state = SimpleNamespace(refused=set(), commands=[], annotations={})

    async def listed(_request):
        spec, status = {"nodeName": "node", "containers": [{"name": "server"}]}, {"podIP": "127.0.0.1"}
        named = [{"name": name, "annotations": state.annotations} for name in pods]
        return web.json_response({"items": [{"metadata": each, "spec": spec, "status": status} for each in named]})

    async def secret(_request):
        return web.json_response({"data": {"password": base64.b64encode(password.encode()).decode()}})

    async def connect(request):
        if (way := request.match_info["way"]) in state.refused:
            raise web.HTTPForbidden
        stream = web.WebSocketResponse(protocols=["v4.channel.k8s.io"])
        await stream.prepare(request)
        if way == "exec":
            command = await asyncio.create_subprocess_exec(*request.query.getall("command"), stdin=PIPE, stdout=PIPE)
            state.commands.append(command)
            await stream.send_bytes(b"\1")
            await _copy(stream, command.stdout, command.stdin, b"\1")
            return stream
        port = int(request.query["ports"])
        for channel in (b"\0", b"\1"):
            await stream.send_bytes(channel + port.to_bytes(2, "little"))
        if real := pods[request.match_info["pod"]].get(port):
            await _copy(stream, *await asyncio.open_connection("127.0.0.1", real), b"\0")
        else:
            await stream.send_bytes(b"\1error forwarding port: connection refused")
        return stream

    app, loop, port = web.Application(), asyncio.new_event_loop(), free_port()
    for path, handler in {"pods": listed, "secrets/account": secret, "pods/{pod}/{way}": connect}.items():
        app.router.add_get(f"/api/v1/namespaces/shop/{path}", handler)
    runner = web.AppRunner(app, shutdown_timeout=1)
    loop.run_until_complete(runner.setup())
    loop.run_until_complete(web.TCPSite(runner, "127.0.0.1", port).start())
    (thread := threading.Thread(target=loop.run_forever)).start()
    configuration = client.Configuration(f"http://127.0.0.1:{port}")
    configuration.proxy = None
    monkeypatch.setattr(read_only, "connect", lambda _: Api(configuration, "mine"))
    monkeypatch.setenv(CONTEXT_VARIABLE, "mine")
    try:
        yield state
    finally:
        asyncio.run_coroutine_threadsafe(runner.cleanup(), loop).result()
        loop.call_soon_threadsafe(loop.stop)
        thread.join()
        loop.close()
