"""Roles from a Python function, with a real driver and a real server."""

import asyncio
import signal
import subprocess
import threading
from types import SimpleNamespace
from unittest.mock import patch

import pytest
import redis

from chaosblink.components import server as base
from chaosblink.components import standard_links
from chaosblink.components.server import Answer, Call, Server
from chaosblink.instances import Instance, Service
from chaosblink.observer.watches import RolePoller
from chaosblink.waiting import until
from tests.support.claims import free_port
from tests.support.fake_target import fake_target

HERE = "127.0.0.1"
connected = []


def connect(instance, service, timeout_s):
    connected.append(instance)
    once = redis.retry.Retry(redis.backoff.NoBackoff(), 0)
    return redis.Redis(instance.address, instance.port, 0, service.value("password"), timeout_s, retry=once)


class Driven(Server):
    name, port, leading, working = "driven", 0, "master", ("master",)
    question = Call(connect, lambda client: Answer(client.info("replication")["role"]))


def of(kind, port):
    instances, services = (
        [Instance("one", "driven", 0, HERE, port, "")],
        {"driven": Service(settings={"password": "a"})},
    )
    return kind(fake_target(instances=lambda _: instances, secret=str, services=lambda: services))


@pytest.fixture
def served(tmp_path):
    port = free_port()
    command = ["redis-server", "--bind", HERE, "--port", str(port), "--requirepass", "a", "--dir", tmp_path]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
        try:
            servers = of(Driven, port)
            until(lambda: servers.redundant().ok, 30, "it answers")
            yield process, servers
        finally:
            process.kill()


def test_the_observer_keeps_one_client_and_sees_a_freeze_its_end_and_a_kill(served):
    process, servers = served
    connected.clear()

    async def observe():
        events = asyncio.Queue()
        watch = RolePoller(
            servers.instances()[0], Driven, servers.known, SimpleNamespace(event=events.put_nowait), 50, 0.5
        )
        asking = asyncio.create_task(watch.run())

        async def sees(**facts):
            while not facts.items() <= (await asyncio.wait_for(events.get(), 30)).data.items():
                pass

        with patch("chaosblink.components.standard_links.STUCK_S", 30):  # a stall must not replace the client
            await sees(role="master")
            await sees(role="master")
        assert len(connected) == 1
        process.send_signal(signal.SIGSTOP)
        await sees(role="", down=False)
        process.send_signal(signal.SIGCONT)
        await sees(role="master")
        process.kill()
        await sees(role="", down=True)
        asking.cancel()
        await watch.close()

    asyncio.run(asyncio.wait_for(observe(), 60))


def test_a_driver_that_ignores_its_timeout_delays_nothing_and_gets_few_threads(monkeypatch):
    monkeypatch.setattr(base, "REPLY_TIMEOUT_S", 0.05)
    monkeypatch.setattr(standard_links, "STUCK_S", 0)
    released, calls = threading.Event(), []

    class Hanging(Driven):
        question = Call(lambda *_: object(), lambda _: calls.append(1) or released.wait(60))

    async def ask_often(link):
        for _ in range(3 * standard_links.MOST_THREADS):
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(link.reply(), 0.02)

    servers = of(Hanging, 1)
    try:
        asyncio.run(ask_often(Hanging.question.link(servers.instances()[0], servers.known)))
        assert 1 < len(calls) <= standard_links.MOST_THREADS
        assert servers.troubles() == ["one is silent (timed out)"]
    finally:
        released.set()


def test_a_subclass_that_only_overrides_role_is_still_asked_that_way():
    class First(Server):
        name, port = "driven", 0

        def role(self, _instance):
            return "active"

    assert of(First, 1).redundant().ok
