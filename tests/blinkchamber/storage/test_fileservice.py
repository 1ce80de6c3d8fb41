"""The file service, as a server of a folder that is on a volume already."""

from __future__ import annotations

import os
import socket
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import httpx
import pytest

from chaosblink.waiting import until
from tests.support.claims import free_port
from tests.support.servers.volume_servers import Server

KEY = "swordfish"


@pytest.fixture
def client(tmp_path: Path) -> Iterator[httpx.Client]:
    (tmp_path / "secrets").mkdir()
    (tmp_path / "secrets" / "fileservice-key").write_text(KEY)
    port = free_port()
    secrets = str(tmp_path / "secrets")
    server = Server(tmp_path, "fileservice", "files-0", "127.0.0.1", PORT=str(port), SECRETS=secrets)
    server.start()
    try:
        headers = {"Authorization": f"Bearer {KEY}"}
        with httpx.Client(base_url=f"http://127.0.0.1:{port}", headers=headers, timeout=60) as made:
            until(lambda: made.get("/").status_code == 200, 60, "it serves", every=0.05)
            yield made
    finally:
        server.kill()


def test_a_file_comes_back_whole_and_in_parts(client: httpx.Client) -> None:
    data = os.urandom(3_000_000)
    assert client.put("/film.mp4", content=data).status_code == 201
    whole = client.get("/film.mp4")
    assert whole.content == data
    assert whole.headers["content-type"] == "video/mp4"
    part = client.get("/film.mp4", headers={"Range": "bytes=1000-1999"})
    assert (part.status_code, part.content) == (206, data[1000:2000])
    assert part.headers["content-range"] == f"bytes 1000-1999/{len(data)}"
    assert client.get("/film.mp4", headers={"Range": "bytes=2999990-"}).content == data[-10:]
    assert client.get("/film.mp4", headers={"Range": "bytes=3000000-"}).status_code == 416
    assert client.get("/").text == "film.mp4\n"
    assert client.delete("/film.mp4").status_code == 204
    assert client.get("/film.mp4").status_code == 404


def test_only_one_of_many_clients_creates_a_file(client: httpx.Client) -> None:
    def create(number: int) -> int:
        answer = client.put("/one", content=str(number).encode(), headers={"If-None-Match": "*"})
        return answer.status_code * 100 + number

    with ThreadPoolExecutor(8) as pool:
        answers = list(pool.map(create, range(8)))
    (winner,) = [answer for answer in answers if answer // 100 == 201]
    assert {answer // 100 for answer in answers if answer != winner} == {412}
    assert client.get("/one").text == str(winner % 100)


@pytest.mark.parametrize("name", ["..%2fsecrets%2ffileservice-key", ".unfinished", "a/b", "%00", "x" * 201])
def test_no_other_file_is_reached(client: httpx.Client, name: str) -> None:
    assert client.put(f"/{name}", content=b"x").status_code == 400
    assert client.get(f"/{name}").status_code == 400


def test_requests_without_the_key_are_refused(client: httpx.Client) -> None:
    for key in ("", "Bearer", "Bearer wrong"):
        assert client.get("/", headers={"Authorization": key}).status_code == 401


def test_an_interrupted_upload_leaves_the_old_file(client: httpx.Client) -> None:
    assert client.put("/kept", content=b"old").status_code == 201
    port = client.base_url.port
    with socket.create_connection(("127.0.0.1", port or 0)) as cut:
        cut.sendall(f"PUT /kept HTTP/1.1\r\nAuthorization: Bearer {KEY}\r\nContent-Length: 9\r\n\r\nnew".encode())
    until(lambda: client.get("/kept").text == "old", 5, "the old file is there")
    assert client.get("/").text == "kept\n"
