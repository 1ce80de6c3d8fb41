"""The Longhorn stand-in under kills: acknowledged writes survive, and every replica is rebuilt."""

from __future__ import annotations

import os
import random
import signal
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from chaosblink.waiting import until
from tests.support.servers.volume_servers import SIZE, Client, Volume

BLOCK = 16384


@pytest.fixture
def volume(tmp_path: Path) -> Iterator[Volume]:
    made = Volume(tmp_path)
    try:
        made.start()
        yield made
    finally:
        made.kill()


class Writer(threading.Thread):
    """Writes blocks all over the volume, and keeps what was acknowledged and how long the longest write took."""

    def __init__(self, volume: Volume, seed: int = 1) -> None:
        super().__init__(daemon=True)
        self._client, self._chance, self._over = Client(volume), random.Random(seed), threading.Event()
        self.acknowledged: dict[int, bytes] = {}
        self.uncertain: set[int] = set()
        self.writes, self.longest, self.error = 0, 0.0, ""

    def run(self) -> None:
        while not self._over.is_set():
            place, data = self._chance.randrange(SIZE // BLOCK) * BLOCK, self._chance.randbytes(BLOCK)
            began = time.monotonic()
            try:
                self._client.write(place, data)
            except OSError as error:
                self.error = str(error)
                self.uncertain.add(place)
                return
            self.acknowledged[place] = data
            self.writes += 1
            self.longest = max(self.longest, time.monotonic() - began)

    def stop(self) -> None:
        self._over.set()
        self.join(30)
        self._client.close()

    def wrong(self, volume: Volume) -> list[int]:
        """Return the blocks that do not hold what was acknowledged last."""
        client = Client(volume)
        known = {place: data for place, data in self.acknowledged.items() if place not in self.uncertain}
        assert len(known) >= 50
        try:
            return [place for place, data in known.items() if client.read(place, BLOCK) != data]
        finally:
            client.close()


@pytest.fixture
def writer(volume: Volume) -> Iterator[Writer]:
    made = Writer(volume)
    made.start()
    yield made
    made.stop()


def grows(writer: Writer) -> None:
    """Return once it has written some more."""
    had = writer.writes
    until(lambda: writer.writes >= had + 60, 60, "it writes some more", every=0.01)


@pytest.mark.parametrize("number", [0, 2])
@pytest.mark.long
def test_a_killed_replica_costs_no_write_and_is_rebuilt(volume: Volume, writer: Writer, number: int) -> None:
    grows(writer)
    volume.replicas[number].kill()
    grows(writer)
    until(lambda: volume.states()[f"replica-{number}"] == "ERR", 30, "the controller reports the dead replica")
    volume.replicas[number].start()
    volume.until_whole()
    grows(writer)
    writer.stop()
    assert not writer.error
    assert not writer.wrong(volume)
    assert len(volume.checksums()) == 1


def test_an_old_replica_never_serves_old_data(volume: Volume, writer: Writer) -> None:
    """Restarted at once, it has what was written until its death, and the others have more."""
    for _ in range(3):
        grows(writer)
        volume.replicas[0].kill()
        volume.replicas[0].start()
    volume.until_whole()
    writer.stop()
    assert not writer.wrong(volume)
    assert len(volume.checksums()) == 1


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can cut a connection")
@pytest.mark.long
def test_a_hung_replica_is_detached_after_eight_seconds(volume: Volume, writer: Writer) -> None:
    grows(writer)
    volume.replicas[1].signal(signal.SIGSTOP)
    time.sleep(0.5)  # long enough for a write to wait for it
    grows(writer)
    volume.replicas[1].signal(signal.SIGCONT)
    volume.until_whole()
    writer.stop()
    assert not writer.error
    assert 5 < writer.longest < 13
    assert not writer.wrong(volume)
    assert len(volume.checksums()) == 1


def test_after_the_controllers_death_every_replica_is_equal(volume: Volume, writer: Writer) -> None:
    grows(writer)
    volume.controller.kill()
    writer.join(10)
    volume.controller.start()
    volume.until_whole()
    assert not writer.wrong(volume)
    assert len(volume.checksums()) == 1


def test_the_replica_that_was_dead_does_not_lead_after_a_crash_of_all(volume: Volume, writer: Writer) -> None:
    grows(writer)
    volume.replicas[0].kill()
    grows(writer)
    volume.kill()
    writer.join(10)
    for server in (*volume.replicas, volume.controller):
        server.start()
    volume.until_whole()
    assert "begins with replica-0" not in volume.controller.log.rpartition("replica-0 ")[2]
    assert not writer.wrong(volume)
    assert len(volume.checksums()) == 1
