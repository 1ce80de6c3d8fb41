"""Clients follow instances that move: a replaced pod is asked at its new address, old addresses keep their names."""

from __future__ import annotations

import asyncio
import json
from pathlib import Path
from typing import Any

import pytest

from blinkchamber.rounds.extras import PlatformExtras
from chaosblink.clients.address_book import current_instances, follow_address_book, read_address_book, update_instances
from chaosblink.clients.recorder import Recorder
from chaosblink.clients.spec import Spec
from chaosblink.history import read_events
from chaosblink.observer.spec import ObserverSpec
from chaosblink.observer.watches import RolePollers
from chaosblink.platforms import Instance, PlatformError
from chaosblink.products.redis.writer import MasterOfSet
from chaosblink.runs import specs
from chaosblink.runs.specs import updating_address_book
from chaosblink.waiting import until


def _at(name: str, address: str, port: int = 8080) -> Instance:
    return Instance(name, "identity", 0, address, port, "worker")


class Moving:
    """A cluster whose instances a test moves."""

    kind = "kubernetes"

    def __init__(self, instances: list[Instance]) -> None:
        self.now: list[Instance] | None = instances

    def instances(self) -> list[Instance]:
        if self.now is None:
            raise PlatformError("the API is away")
        return self.now

    def extras(self) -> None:
        """Add nothing to a round, as a `Target` does by default."""


def test_the_address_book_is_rewritten_when_a_pod_moves(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(specs, "LOOK_EVERY_S", 0.02)
    target: Any = Moving([_at("zitadel-a", "127.0.0.1")])
    with updating_address_book(target, tmp_path) as book:
        assert read_address_book(Path(book)) == [_at("zitadel-a", "127.0.0.1")]
        target.now = None  # the last addresses stay valid
        target.now = [_at("zitadel-b", "127.0.0.2")]
        until(lambda: read_address_book(Path(book)) == target.now, 60, "the new page", every=0.02)


def test_a_local_platform_has_no_book(tmp_path: Path) -> None:
    target: Any = Moving([])
    target.kind, target.extras = "local", lambda: PlatformExtras(target)
    with updating_address_book(target, tmp_path) as book:
        assert book == ""
    assert list(tmp_path.iterdir()) == []


def test_an_old_address_keeps_its_name_and_is_no_longer_an_instance() -> None:
    spec = Spec("r", "f", [], [_at("zitadel-a", "10.0.0.1"), _at("zitadel-c", "10.0.0.3")])
    update_instances(spec.instances, [_at("zitadel-a", "10.0.0.2")])
    assert spec.name_of("identity", "10.0.0.1") == "zitadel-a"
    assert spec.name_of("identity", "10.0.0.2") == "zitadel-a"
    assert spec.name_of("identity", "10.0.0.3") == "zitadel-c"
    assert current_instances(spec.instances, "identity")[0].address == "10.0.0.2"


def test_a_follower_reports_each_change_of_the_address_book(tmp_path: Path) -> None:
    book = tmp_path / "book.json"
    seen: list[list[Instance]] = []

    async def run() -> None:
        following = asyncio.create_task(follow_address_book(str(book), seen.append))
        for address in ("10.0.0.1", "10.0.0.2"):
            book.write_text(json.dumps([{**_fields("zitadel-a", address)}]))
            async with asyncio.timeout(60):
                while not seen or seen[-1][0].address != address:
                    await asyncio.sleep(0.01)
        following.cancel()

    book.write_text("[]")
    asyncio.run(run())


def _fields(name: str, address: str) -> dict[str, Any]:
    return {"name": name, "component": "identity", "ordinal": 0, "address": address, "port": 8080, "node": "w"}


def test_the_observer_asks_a_moved_instance_at_its_new_address(tmp_path: Path) -> None:
    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
        await writer.drain()
        writer.close()

    async def run() -> None:
        server = await asyncio.start_server(serve, "127.0.0.1", 0)
        port = server.sockets[0].getsockname()[1]
        spec = ObserverSpec(str(tmp_path), [], [_at("zitadel-a", "127.0.0.1", 1)], others_hz=50)
        recorder = Recorder(tmp_path, [])
        watches = RolePollers(spec, recorder)
        running = asyncio.create_task(watches.run())
        async with asyncio.timeout(60):
            await _until_said(recorder, tmp_path, "zitadel-a", "")
            watches.update([_at("zitadel-b", "127.0.0.1", port)])
            await _until_said(recorder, tmp_path, "zitadel-b", "active")
        running.cancel()
        await asyncio.gather(running, return_exceptions=True)
        server.close()

    asyncio.run(run())


async def _until_said(recorder: Recorder, folder: Path, instance: str, role: str) -> None:
    while True:
        recorder.flush()
        said = [event.data for event in read_events(folder / "timeline.jsonl") if event.kind == "role"]
        if said and (said[-1]["instance"], said[-1]["role"]) == (instance, role):
            return
        await asyncio.sleep(0.02)


def test_sentinels_that_all_moved_are_found_again(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("chaosblink.products.redis.writer.ANSWER_WITHIN_S", 30)

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while line := await reader.readline():
            if line.strip().lower() == b"set-1":
                writer.write(b"*2\r\n$8\r\n10.0.0.9\r\n$4\r\n6379\r\n")
            elif line.strip().upper() in (b"HELLO", b"CLIENT"):
                writer.write(b"+OK\r\n")

    async def run() -> None:
        server = await asyncio.start_server(answer, "127.0.0.1", 0)
        port = server.sockets[0].getsockname()[1]
        sentinels = [Instance(f"sentinel-{n}", "sentinel", n, "127.0.0.1", 1, "") for n in range(3)]
        asked = MasterOfSet("set-1", lambda: sentinels, "")
        assert await asked._ask() is None
        sentinels[:] = [Instance(f"sentinel-{n}", "sentinel", n, "127.0.0.1", port, "") for n in range(3)]
        assert await asked._ask() == ("10.0.0.9", 6379)
        await asked.close()
        server.close()

    asyncio.run(run())
