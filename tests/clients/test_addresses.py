"""Clients of an entrance with two addresses: each is tried first in turn, and one that refuses costs nothing."""

from __future__ import annotations

import asyncio
import os
import socket
import subprocess
import sys
from dataclasses import replace
from itertools import islice
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import aiohttp
import pytest
import uvloop

from chaosblink.clients.address_book import update_instances
from chaosblink.clients.connections import Attempt, rotate_addresses
from chaosblink.clients.https import FixedHostsResolver
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.platforms import Instance
from chaosblink.products.postgresql.writer import Connection, is_closed_by_server
from chaosblink.products.redis.reader import RedisReadPath
from chaosblink.products.redis.route import RedisRoute
from chaosblink.products.redis.writer import ANSWER_WITHIN_S, RedisPath
from tests.support.claims import free_port

LOADTESTS = Path(__file__).parents[2] / "loadtests"
DEAD, ALIVE = "127.0.0.2", "127.0.0.1"
"""Nothing listens on the first; both are this machine."""


def test_every_address_is_first_in_its_turn() -> None:
    assert list(islice(rotate_addresses("a,b,c"), 4)) == [
        ["a", "b", "c"],
        ["b", "c", "a"],
        ["c", "a", "b"],
        ["a", "b", "c"],
    ]
    assert list(islice(rotate_addresses("a"), 2)) == [["a"], ["a"]]


def test_no_address_is_an_error() -> None:
    with pytest.raises(ValueError, match="no address"):
        rotate_addresses("")


async def http(_reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
    await writer.drain()
    writer.close()


def test_http_tries_the_next_address_after_a_refusal() -> None:
    async def asked() -> list[int]:
        server = await asyncio.start_server(http, ALIVE, 0)
        port = server.sockets[0].getsockname()[1]
        found = []
        async with server:
            resolver = FixedHostsResolver(rotate_addresses(f"{DEAD},{ALIVE}"))
            connector = aiohttp.TCPConnector(resolver=resolver, use_dns_cache=False, force_close=True)
            async with aiohttp.ClientSession(connector=connector) as client:
                for _ in range(4):
                    async with client.get(f"http://edge.test:{port}/") as answer:
                        found.append(answer.status)
        return found

    assert asyncio.run(asked()) == [200] * 4


class FakeRedis:
    """Answers AUTH and every other command; counts what it was asked."""

    def __init__(self, answer: bytes = b":1\r\n") -> None:
        self.answer, self.asked = answer, 0

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while line := await reader.readline():
            words = []
            for _ in range(int(line[1:])):
                length = int((await reader.readline())[1:])
                words.append((await reader.readexactly(length + 2))[:-2])
            known = words[0].upper() in (b"AUTH", b"CLIENT", b"SELECT")
            self.asked += not known
            writer.write(b"+OK\r\n" if known else self.answer)
            await writer.drain()
        writer.close()  # since Python 3.12, a server ends only after its connections


def redis_spec(tmp_path: Path, port: int, path: str) -> tuple[Spec, PathSpec]:
    (tmp_path / "password").write_text("only-for-this-test")
    one = PathSpec(path, 50, 30_000)
    members = [
        Instance("redis-master-0", "redis", 0, DEAD, port, ""),
        Instance("redis-replica-0", "redis", 0, ALIVE, port, ""),
    ]
    route = RedisRoute(str(tmp_path / "password"), edge_address=f"{DEAD},{ALIVE}", edge_port=port)
    return Spec("run", str(tmp_path), [one], members).using(route), one


@pytest.mark.parametrize("path", ["redis-master/fresh", "redis-1/read"])
def test_redis_tries_the_next_address_after_a_refusal(tmp_path: Path, path: str) -> None:
    async def asked() -> tuple[int, list[str]]:
        fake = FakeRedis()
        server = await asyncio.start_server(fake.serve, ALIVE, 0)
        async with server:
            spec, one = redis_spec(tmp_path, server.sockets[0].getsockname()[1], path)
            client: Any = RedisReadPath(spec, one) if path.endswith("read") else RedisPath(spec, one)
            served = []
            for number in range(4):
                attempt = Attempt(str(number), 0, 0, 1.0)
                await client.operate(attempt)
                served.append(attempt.server)
            await client.close()
            return fake.asked, served

    count, served = asyncio.run(asked())
    assert count == 4
    assert set(served) == {"redis-replica-0" if path.endswith("read") else ""}


def test_an_unanswered_read_is_a_failure(tmp_path: Path) -> None:
    async def asked() -> tuple[str, str]:
        with socket.socket() as closed:
            closed.bind((ALIVE, 0))
            spec, one = redis_spec(tmp_path, closed.getsockname()[1], "redis-1/read")
        client = RedisReadPath(spec, one)
        attempt = Attempt("1", 0, 0, 1.0)
        try:
            await client.operate(attempt)
        except Exception as error:
            return client.verdict(error, attempt)
        return ("ok", "")

    assert uvloop.run(asked()) == ("fail", "refused")


def test_a_read_falls_back_to_the_other_server_after_an_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("chaosblink.products.redis.reader.ASK_NEXT_SERVER_AFTER_S", 30)

    async def asked() -> str:
        loading, fine = FakeRedis(b"-LOADING Redis is loading the dataset in memory\r\n"), FakeRedis()
        port = free_port()
        first = await asyncio.start_server(loading.serve, DEAD, port)
        second = await asyncio.start_server(fine.serve, ALIVE, port)
        async with first, second:
            spec, one = redis_spec(tmp_path, port, "redis-1/read")
            client = RedisReadPath(spec, one)
            attempt = Attempt("1", 0, 0, 1.0)
            await client.operate(attempt)
            await client.close()
        assert loading.asked == 1
        return attempt.server

    assert asyncio.run(asked()) == "redis-replica-0"


@pytest.mark.parametrize("place", [ALIVE, DEAD])
def test_the_only_server_that_can_answer_a_read_may_take_its_time(tmp_path: Path, place: str) -> None:
    """Whether it is asked first or last: nothing listens at the other one's address."""

    class Slow(FakeRedis):
        async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            await asyncio.sleep(2 * ANSWER_WITHIN_S)
            await super().serve(reader, writer)

    async def asked() -> str:
        slow = Slow()
        server = await asyncio.start_server(slow.serve, place, 0)
        async with server:
            spec, one = redis_spec(tmp_path, server.sockets[0].getsockname()[1], "redis-1/read")
            client = RedisReadPath(spec, one)
            attempt = Attempt("1", 0, 0, 1.0)
            await client.operate(attempt)
            await client.close()
        return attempt.server

    assert asyncio.run(asked()) == ("redis-replica-0" if place == ALIVE else "redis-master-0")


def test_a_read_follows_a_server_whose_pod_was_replaced(tmp_path: Path) -> None:
    async def asked() -> str:
        server = await asyncio.start_server(FakeRedis().serve, ALIVE, 0)
        async with server:
            spec, one = redis_spec(tmp_path, server.sockets[0].getsockname()[1], "redis-1/read")
            master, replica = spec.instances
            spec.instances[:] = [master, replace(replica, address=DEAD)]
            client = RedisReadPath(spec, one)
            update_instances(spec.instances, [master, replica])
            attempt = Attempt("1", 0, 0, 1.0)
            await client.operate(attempt)
            await client.close()
        return attempt.server

    assert asyncio.run(asked()) == "redis-replica-0"


def test_a_kept_connection_that_its_server_closed_costs_no_read(tmp_path: Path) -> None:
    accepted: list[asyncio.StreamWriter] = []

    class Closing(FakeRedis):
        async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            accepted.append(writer)
            await super().serve(reader, writer)

    async def asked() -> list[str]:
        server = await asyncio.start_server(Closing().serve, ALIVE, 0)
        served = []
        async with server:
            spec, one = redis_spec(tmp_path, server.sockets[0].getsockname()[1], "redis-1/read")
            client = RedisReadPath(spec, one)
            for _ in range(3):
                attempt = Attempt("1", 0, 0, 1.0)
                await client.operate(attempt)
                served.append(attempt.server)
                accepted[-1].close()
                await accepted[-1].wait_closed()
            await client.close()
        return served

    assert asyncio.run(asked()) == ["redis-replica-0"] * 3


def connection_on(end: socket.socket) -> Connection:
    return cast(Connection, SimpleNamespace(pgconn=SimpleNamespace(socket=end.fileno())))


def test_an_idle_connection_is_dropped_when_its_server_closes_or_terminates_it() -> None:
    ours, theirs = socket.socketpair()
    assert not is_closed_by_server(connection_on(ours))
    theirs.send(b"E")
    assert is_closed_by_server(connection_on(ours))
    ours.recv(1)
    assert not is_closed_by_server(connection_on(ours))
    theirs.close()
    assert is_closed_by_server(connection_on(ours))
    ours.close()


def test_locusts_clients_resolve_the_host_to_every_address() -> None:
    code = (
        "from gevent import monkey; monkey.patch_all()\n"
        "import addresses, gevent.socket as s\n"
        "addresses.install()\n"
        "ask = lambda host: [a[4][0] for a in s.getaddrinfo(host, 443, s.AF_INET, s.SOCK_STREAM)]\n"
        "print(ask('127.0.0.2'), ask('127.0.0.2'), ask('127.0.0.3'))"
    )
    variables = {**os.environ, "LOGIN_ADDRESSES": "127.0.0.2,127.0.0.1", "PYTHONPATH": str(LOADTESTS)}
    done = subprocess.run([sys.executable, "-c", code], env=variables, capture_output=True, text=True, check=True)
    assert done.stdout.split("\n")[0] == "['127.0.0.2', '127.0.0.1'] ['127.0.0.1', '127.0.0.2'] ['127.0.0.3']"
