"""How the video application's final read counts films that are intact, changed, missing or converted twice."""

from __future__ import annotations

import hashlib
from collections.abc import Callable
from typing import Any

import httpx
import pytest

from blinkchamber.clients.film import box_with_id, id_in_last_box
from blinkchamber.clients.videoapp import _chunk_ids_of_film
from chaosblink.history import FinalRead, Operation
from chaosblink.judgement.checkers.server_copies import compare_with_final_reads

FILM = b"what is played"
IDS = ["run-1", "run-2"]


def application(chunks: list[bytes], played: bytes = FILM) -> httpx.Client:
    """A client of an application that has one film."""

    def answer(request: httpx.Request) -> httpx.Response:
        if request.url.path.endswith("/video"):
            return httpx.Response(200, content=played)
        return httpx.Response(200, content=chunks[int(request.url.path.rpartition("/")[2])])

    return httpx.Client(transport=httpx.MockTransport(answer), base_url="http://app")


def told(**changed: Any) -> dict[str, Any]:
    stored = {str(number): "" for number in range(len(IDS))}
    sha256 = hashlib.sha256(FILM).hexdigest()
    return {"id": "film", "chunks": 2, "stored": stored, "sha256": sha256, "finished": 1, **changed}


def flipped(chunk: bytes) -> bytes:
    return chunk[:-1] + bytes([chunk[-1] ^ 1])


WHOLE = [b"film" + box_with_id(IDS[0]), box_with_id(IDS[1])]


@pytest.mark.parametrize(
    ("read", "lost", "twice"),
    [
        pytest.param(lambda: _chunk_ids_of_film(application(WHOLE), told()), [], [], id="whole"),
        pytest.param(
            lambda: _chunk_ids_of_film(application([WHOLE[0], flipped(WHOLE[1])]), told()), IDS[1:], [], id="changed"
        ),
        pytest.param(lambda: _chunk_ids_of_film(application(WHOLE), told(stored={"0": ""})), IDS[1:], [], id="missing"),
        pytest.param(lambda: _chunk_ids_of_film(application(WHOLE), told(finished=2)), [], IDS, id="converted twice"),
        pytest.param(lambda: _chunk_ids_of_film(application(WHOLE), told(finished=0)), IDS, [], id="never converted"),
        pytest.param(
            lambda: _chunk_ids_of_film(application(WHOLE, b"other"), told()), IDS, [], id="another film is played"
        ),
    ],
)
def test_the_checker_objects(read: Callable[[], list[str]], lost: list[str], twice: list[str]) -> None:
    operations = [Operation("videoapp/upload", "upload", each, 0, 0, 1, "ok") for each in IDS]
    (copy,) = compare_with_final_reads(
        operations, [FinalRead("videoapp", "videoapp-0", "active", 2, read())], "videoapp"
    )
    assert (copy.lost, copy.duplicates) == (lost, twice)


def test_a_box_yields_its_id_only_if_no_byte_is_changed() -> None:
    made = box_with_id("run-7")
    assert id_in_last_box(b"before it" + made) == "run-7"
    assert not any(id_in_last_box(made[:place] + b"?" + made[place + 1 :]) for place in (0, 9, 100, 2000))
