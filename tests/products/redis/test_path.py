"""The Redis writer against a real server and a real Sentinel, and its calibration with a known pause."""

from __future__ import annotations

import asyncio
import statistics
import subprocess
import time
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from unittest.mock import patch

import pytest
import redis
import uvloop

from chaosblink.clients.connections import Attempt
from chaosblink.clients.final_reads import read_all_stores
from chaosblink.clients.paths import make_client
from chaosblink.clients.prober import Prober
from chaosblink.clients.recorder import Recorder
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.history import Operation, read_operations
from chaosblink.judgement.checkers.client_outage import outage_of
from chaosblink.platforms import Instance
from chaosblink.products.redis.route import RedisRoute
from chaosblink.recording.clients import Client
from chaosblink.waiting import until
from tests.support.claims import free_port
from tests.support.servers.loopback import PASSWORD

INTERVAL_MS = 10
AMPLE_MS = 60_000
"""The deadline of operations that must not time out, even after a stall of the machine."""


@pytest.fixture
def spec(
    redis_server: object, sentinel: object, password_file: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Spec:
    monkeypatch.setattr("chaosblink.products.redis.writer.ANSWER_WITHIN_S", 30)
    instances = [
        Instance("redis-master-0", "redis", 0, "127.0.0.1", redis_server.port, ""),  # type: ignore[attr-defined]
        Instance("sentinel-0", "sentinel", 0, "127.0.0.1", sentinel.port, ""),  # type: ignore[attr-defined]
    ]
    paths = [PathSpec("redis-1/persistent", INTERVAL_MS, 150), PathSpec("redis-1/fresh", 25, 150)]
    (tmp_path / "redis-password").write_text(PASSWORD)
    told = Spec("run-1", str(tmp_path), paths, instances, secrets=str(tmp_path))
    return told.using(RedisRoute(str(password_file)))


async def probe(spec: Spec, path: PathSpec, during: object) -> list[Operation]:
    """Operations of one path while `during` (an async function) runs."""
    recorder, stopping = Recorder(Path(spec.folder), [path.path]), asyncio.Event()
    probing = asyncio.create_task(
        Prober(path, make_client(spec, path), recorder, "t").run(time.monotonic_ns(), stopping)
    )
    await during()  # type: ignore[operator]
    stopping.set()
    await probing
    recorder.flush()
    return read_operations(Path(spec.folder) / "history.jsonl")


@pytest.mark.parametrize("kind", [0, 1])
def test_acknowledged_ids_are_the_elements_of_the_list(spec: Spec, kind: int) -> None:
    patient = replace(spec.paths[kind], deadline_ms=AMPLE_MS)
    operations = asyncio.run(probe(spec, patient, lambda: asyncio.sleep(0.5)))
    assert {(op.outcome, op.server) for op in operations} == {("ok", "redis-master-0")}
    read = read_all_stores(spec)[0]
    assert (read.store, read.instance, read.role, read.complete) == ("redis-1", "redis-master-0", "master", True)
    assert sorted(read.ids) == sorted(op.id for op in operations)


def test_a_timed_writer_needs_no_replica_although_others_wait_for_it(spec: Spec, replica) -> None:
    waiting = spec.using(replace(RedisRoute.of(spec), wait=True))
    path = replace(spec.paths[0], interval_ms=50, deadline_ms=AMPLE_MS)
    replica.pause()
    operations = asyncio.run(probe(waiting, path, lambda: asyncio.sleep(0.2)))
    replica.resume()
    assert {op.outcome for op in operations} == {"ok"}


def test_a_write_to_a_demoted_master_is_a_certain_failure(spec: Spec, redis_server: object) -> None:
    client = redis.Redis("127.0.0.1", redis_server.port, password="only-for-this-test")  # type: ignore[attr-defined]
    client.replicaof("127.0.0.1", 1)
    path = replace(spec.paths[0], interval_ms=50, deadline_ms=AMPLE_MS)
    operations = asyncio.run(probe(spec, path, lambda: asyncio.sleep(0.3)))
    assert {op.outcome for op in operations} == {"fail"}
    assert {op.reason for op in operations} == {"READONLY"}


def test_no_sentinel_means_never_sent(spec: Spec, sentinel: object) -> None:
    sentinel.end()  # type: ignore[attr-defined]
    path = replace(spec.paths[0], interval_ms=50, deadline_ms=AMPLE_MS)
    operations = asyncio.run(probe(spec, path, lambda: asyncio.sleep(0.3)))
    assert {op.outcome for op in operations} == {"fail"}
    assert {op.reason for op in operations} <= {"no-master", "deadline-before-sending"}


@pytest.mark.measures_time
def test_a_pause_of_about_a_second_is_measured_within_two_intervals(spec: Spec, redis_server: object) -> None:
    """Calibration: median of five pauses whose true length is recorded beside them."""
    pauses: list[tuple[int, int]] = []

    async def pause_five_times() -> None:
        await asyncio.sleep(1)
        for _ in range(5):
            redis_server.pause()  # type: ignore[attr-defined]
            began = time.monotonic_ns()
            await asyncio.sleep(1)
            pauses.append((began, time.monotonic_ns()))
            redis_server.resume()  # type: ignore[attr-defined]
            await asyncio.sleep(3.6)

    operations = uvloop.run(probe(spec, spec.paths[0], pause_five_times))
    errors = []
    for began, ended in pauses:
        window = [op for op in operations if op.start < ended + 3_500_000_000]
        read = outage_of(Client(spec.paths[0].path, sorted(window, key=lambda op: op.start)), began)
        assert read.failures.recovered, read.failures.why
        errors.append(abs(read.ms - (ended - began) / 1e6))
    print(f"errors in ms: {[round(error, 1) for error in errors]}")
    assert statistics.median(errors) <= 2 * INTERVAL_MS


def test_writers_leave_a_sentinel_that_is_cut_off_with_its_master(tmp_path: Path, password_file: Path) -> None:
    """The first Sentinel goes on naming the old master beside it, which has lost its replicas and refuses writes."""
    old, new, instances = "127.0.0.2", "127.0.0.3", []
    with ExitStack() as servers:
        for number, address in enumerate((old, new)):
            port, asked = free_port(), free_port()
            settings = {
                ("redis", port): f'requirepass {PASSWORD}\nsave ""\nmin-replicas-to-write {1 if address == old else 0}',
                ("sentinel", asked): f"sentinel monitor set-1 {address} {port} 2",
            }
            for (kind, listens), text in settings.items():
                file = tmp_path / f"{kind}-{number}.conf"
                file.write_text(f"bind {address}\nport {listens}\ndir {tmp_path}\n{text}\n")
                command = ["redis-server", str(file), *(["--sentinel"] if kind == "sentinel" else [])]
                servers.callback(servers.enter_context(subprocess.Popen(command, stdout=subprocess.DEVNULL)).kill)
                password = PASSWORD if kind == "redis" else None
                until(redis.Redis(address, listens, password=password).ping, 60, "it answers")
                instances.append(Instance(f"{kind}-{number}", kind, 0, address, listens, ""))
        spec = Spec("run", str(tmp_path), [], instances).using(RedisRoute(str(password_file)))

        async def write_twice() -> str:
            writer, second = make_client(spec, PathSpec("redis-1/persistent", 10, 30_000)), Attempt("2", 0, 0, 30)
            with pytest.raises(redis.ResponseError, match="NOREPLICAS"):
                await writer.operate(Attempt("1", 0, 0, 30))
            await writer.operate(second)
            await writer.close()
            return second.server

        with patch("chaosblink.products.redis.writer.ANSWER_WITHIN_S", 30):
            assert asyncio.run(write_twice()) == "redis-1"
