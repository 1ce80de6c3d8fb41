"""The replicated volume, healthy and with a lost replica: three equal copies and unchanged files."""

from __future__ import annotations

import errno
import hashlib
import os
import secrets
from collections.abc import Iterator
from contextlib import ExitStack

import httpx
import pytest

from blinkchamber.components.storage import Fileservice, Replica, Volume
from chaosblink.platforms import Target
from chaosblink.waiting import until

REBUILT_S, EQUAL_S = 60.0, 30.0
WHY = "a cluster has its own storage class"
BLOCK = 1 << 20
ZEROS = bytes(BLOCK)

pytestmark = [pytest.mark.only_on("local", WHY), pytest.mark.unaffected_by("events", "redis", "sentinel")]


@pytest.fixture
def volume(target: Target) -> Volume:
    """Return the volume's controller."""
    return Volume(target)


@pytest.fixture
def fileservice(target: Target) -> Fileservice:
    """Return the file service, which mounts the volume."""
    return Fileservice(target)


@pytest.fixture
def files(target: Target, fileservice: Fileservice) -> Iterator[httpx.Client]:
    """Yield a client of the file service with all rights."""
    assert fileservice.instances()
    with fileservice.client() as client:
        client.headers["Authorization"] = f"Bearer {target.secret('fileservice-key')}"
        client.timeout = httpx.Timeout(30)
        yield client


def read_block(file: int, offset: int) -> bytes:
    """Return a block of a replica. Most blocks are holes of a sparse file, which hold zeros and need no reading."""
    try:
        is_hole = os.lseek(file, offset, os.SEEK_DATA) >= offset + BLOCK
    except OSError as error:  # ENXIO: no data follows
        is_hole = error.errno == errno.ENXIO and offset + BLOCK <= os.fstat(file).st_size
    return ZEROS if is_hole else os.pread(file, BLOCK, offset)


def until_equal(target: Target) -> None:
    """Wait until every block is the same on all replicas.

    Other tests write meanwhile, so each block is read from all replicas at once, and again only if it differs.
    """
    paths = [target.state / "instances" / each.name / "data" / "volume.raw" for each in target.instances("replica")]
    with ExitStack() as opened:
        first, *others = [opened.enter_context(path.open("rb")).fileno() for path in paths]
        offsets = list(range(0, max(path.stat().st_size for path in paths), BLOCK))

        def differs(offset: int) -> bool:
            block = read_block(first, offset)
            return any(read_block(other, offset) != block for other in others)

        def equal() -> bool:
            offsets[:] = filter(differs, offsets)
            return not offsets

        equal()  # reading everything once is not part of the time that replicas may take
        until(equal, EQUAL_S, "all replicas are equal", every=0.5)


def write(files: httpx.Client, count: int) -> dict[str, str]:
    """Write files; return the checksum of each."""
    written = {}
    for _ in range(count):
        name, data = f"conformance-{secrets.token_hex(8)}", secrets.token_bytes(100_000)
        assert files.put(f"/{name}", content=data).status_code == 201
        written[name] = hashlib.sha256(data).hexdigest()
    return written


def wrong(files: httpx.Client, written: dict[str, str]) -> list[str]:
    """Remove all files and return the names of those that had changed."""
    read = {name: hashlib.sha256(files.get(f"/{name}").raise_for_status().content).hexdigest() for name in written}
    for name in written:
        files.delete(f"/{name}").raise_for_status()
    return [name for name in written if read[name] != written[name]]


def test_the_volume_has_three_equal_replicas(target: Target, volume: Volume, files: httpx.Client) -> None:
    """The volume has three identical replicas."""
    assert volume.states() == {f"replica-{number}": "RW" for number in range(3)}
    written = write(files, 5)
    until_equal(target)
    assert not wrong(files, written)


@pytest.mark.disturbs("storage")
def test_a_lost_replica_is_rebuilt_while_files_are_written(target: Target, volume: Volume, files: httpx.Client) -> None:
    """A lost replica of the volume is rebuilt while files are being written."""
    replica = Replica(target).instances()[-1]
    written = write(files, 5)
    target.stop(replica)
    try:
        written |= write(files, 5)
        assert volume.states()[replica.name] == "ERR"
    finally:
        target.start(replica)
    written |= write(files, 5)
    until(lambda: volume.redundant().ok, REBUILT_S, "three replicas are complete", every=0.3)
    until_equal(target)
    assert not wrong(files, written)


def test_a_file_is_created_once(files: httpx.Client) -> None:
    """The file service refuses to create the same file twice."""
    name = f"conformance-{secrets.token_hex(8)}"
    first, second = (files.put(f"/{name}", content=each, headers={"If-None-Match": "*"}) for each in (b"1", b"2"))
    assert (first.status_code, second.status_code) == (201, 412)
    assert files.get(f"/{name}").content == b"1"
    files.delete(f"/{name}").raise_for_status()
