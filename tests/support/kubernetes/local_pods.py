"""A Kubernetes API with one namespace, whose pods are servers on loopback. It stores Secrets and runs commands."""

import asyncio
import base64
import json
import threading
from contextlib import contextmanager, suppress
from subprocess import PIPE

from aiohttp import web
from kubernetes import client

from chaosblink.platforms.file.label_selectors import selects
from chaosblink.platforms.kubernetes.api import Api

NAMESPACE = "shop"


class Namespace:
    """`commands` has the words of each command that was started in a pod, and `written` each changed Secret."""

    def __init__(self, variables):
        self.objects = {kind: {} for kind in ("pods", "services", "secrets", "configmaps")}
        self.commands, self.written, self.api, self._variables = [], [], None, variables

    def add(self, kind, name, labels=(), **content):
        self.objects[kind][name] = {
            "metadata": {"name": name, "namespace": NAMESPACE, "labels": dict(labels)}
        } | content
        return self.objects[kind][name]

    def pod(self, name, address, labels, box, volumes=()):
        spec = {"nodeName": "node", "containers": [box], "volumes": list(volumes)}
        status = {"phase": "Running", "podIP": address, "conditions": [{"type": "Ready", "status": "True"}]}
        self.add("pods", name, labels, spec=spec, status=status)["metadata"]["uid"] = name
        self.started(name, "first")

    def started(self, name, life, at="2020-01-01T00:00:00Z"):
        """Report a new life of a pod's container."""
        pod = self.objects["pods"][name]
        box = {"name": pod["spec"]["containers"][0]["name"], "containerID": life}
        pod["status"]["containerStatuses"] = [box | {"state": {"running": {"startedAt": at}}}]

    def service(self, name, selector, port):
        self.add("services", name, spec={"selector": selector, "clusterIP": "127.0.0.1", "ports": [{"port": port}]})

    def secret(self, name, values):
        self.add("secrets", name, data={key: base64.b64encode(text.encode()).decode() for key, text in values.items()})

    def held(self, name):
        return {key: value.decode() for key, value in self.api.secret(NAMESPACE, name).items()}

    async def answer(self, request):
        objects, name = self.objects.get(request.match_info["kind"], {}), request.match_info.get("name")
        if name and name not in objects:
            return web.json_response({}, status=404)
        if request.method != "GET":
            body = await request.json()
            self.written.append(name := body["metadata"]["name"])
            data = objects.get(name, {}).get("data", {}) | body["data"]
            objects[name] = body | {"data": {key: value for key, value in data.items() if value is not None}}
            body["metadata"]["namespace"] = NAMESPACE
        wanted = request.query.get("labelSelector", "")
        items = [each for each in objects.values() if selects(wanted, each["metadata"]["labels"])]
        return web.json_response(objects[name] if name else {"items": items})

    async def connect(self, request):
        stream = web.WebSocketResponse(protocols=["v4.channel.k8s.io"])
        await stream.prepare(request)
        with suppress(OSError):
            await (self._run if request.match_info["way"] == "exec" else self._forward)(stream, request)
        await stream.close()
        return stream

    async def _forward(self, stream, request):
        port, pod = int(request.query["ports"]), self.objects["pods"][request.match_info["name"]]
        for channel in (b"\0", b"\1"):
            await stream.send_bytes(channel + port.to_bytes(2, "little"))
        reader, writer = await asyncio.open_connection(pod["status"]["podIP"], port)
        await _relay(stream, writer, _pass_on(reader, stream, b"\0"))

    async def _run(self, stream, request):
        self.commands.append(words := request.query.getall("command"))
        done = await asyncio.create_subprocess_exec(*words, stdin=PIPE, stdout=PIPE, stderr=PIPE, env=self._variables)

        async def output():
            await asyncio.gather(_pass_on(done.stdout, stream, b"\1"), _pass_on(done.stderr, stream, b"\2"))
            failure = {"details": {"causes": [{"reason": "ExitCode", "message": await done.wait()}]}}
            await stream.send_bytes(b"\3" + json.dumps(failure if done.returncode else {"status": "Success"}).encode())

        await _relay(stream, done.stdin, output())


async def _pass_on(reader, stream, channel):
    while data := await reader.read(2**16):
        await stream.send_bytes(channel + data)


async def _relay(stream, writer, output):
    """Copy in both directions until one side ends."""

    async def typed():
        async for message in stream:
            writer.write(message.data[1:])

    tasks = [asyncio.create_task(typed()), asyncio.create_task(output)]
    await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)
    writer.close()


@contextmanager
def serving(variables=None):
    """Yield the namespace; its commands get these variables."""
    made, app, loop = Namespace(variables), web.Application(), asyncio.new_event_loop()
    root = f"/api/v1/namespaces/{NAMESPACE}"
    app.router.add_get(root + "/pods/{name}/{way}", made.connect)
    for path in ("/{kind}", "/{kind}/{name}"):
        app.router.add_route("*", root + path, made.answer)
    app.router.add_get("/api/v1/{kind:secrets}", made.answer)
    runner = web.AppRunner(app, shutdown_timeout=1)
    loop.run_until_complete(runner.setup())
    loop.run_until_complete(web.TCPSite(runner, "127.0.0.1", 0).start())
    (thread := threading.Thread(target=loop.run_forever)).start()
    configuration = client.Configuration(f"http://127.0.0.1:{runner.addresses[0][1]}")
    configuration.proxy = None
    made.api = Api(configuration, "mine")
    try:
        yield made
    finally:
        asyncio.run_coroutine_threadsafe(runner.cleanup(), loop).result()
        loop.call_soon_threadsafe(loop.stop)
        thread.join()
        loop.close()
