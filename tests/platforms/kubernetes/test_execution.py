"""A command in a pod prints, fails, cannot be run or is cut off; none of it causes a traceback."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any

import pytest
from aiohttp import web

from chaosblink.platforms import PlatformError
from chaosblink.platforms.kubernetes.api import ApiUnavailable
from tests.support.kubernetes.exec_api import STATUS, STDERR, STDOUT, Answer, ExecApi


def _status(**said: Any) -> bytes:
    return STATUS + json.dumps(said).encode()


@pytest.fixture(scope="module")
def pods() -> Iterator[ExecApi]:
    made = ExecApi()
    yield made
    made.stop()


def _sends(*frames: bytes) -> Answer:
    async def answers(socket: web.WebSocketResponse, _: web.Request) -> None:
        for frame in frames:
            await socket.send_bytes(frame)

    return answers


def test_the_output_of_a_command_is_returned(pods: ExecApi) -> None:
    assert pods.output(_sends(STDOUT + b"a", STDERR + b"!", STDOUT + b"b", _status(status="Success"))) == "ab"


def test_a_failed_command_is_reported_with_its_exit_code(pods: ExecApi) -> None:
    failed = _status(status="Failure", details={"causes": [{"reason": "ExitCode", "message": "2"}]})
    with pytest.raises(PlatformError, match=r"^bao in vault-0 ended with 2: is sealed$"):
        pods.output(_sends(STDERR + b"is\nsealed\n", failed))


def test_a_command_that_cannot_be_run_is_one_line(pods: ExecApi) -> None:
    missing = 'exec: "bao": executable file not found\nin $PATH'
    for details in ({}, {"details": {"causes": [{"message": missing}]}}):
        with pytest.raises(PlatformError, match=r"^bao in vault-0 could not be run: exec: .* not found in \$PATH$"):
            pods.output(_sends(_status(status="Failure", message=missing, **details)))


def test_a_connection_that_breaks_is_one_line(pods: ExecApi) -> None:
    async def resets(socket: web.WebSocketResponse, request: web.Request) -> None:
        await socket.send_bytes(STDOUT + b"half")
        assert request.transport is not None
        request.transport.abort()

    for answers in (resets, _sends(STDOUT + b"half"), _sends(STATUS + b"<html>")):
        with pytest.raises(ApiUnavailable) as raised:
            pods.output(answers)
        assert "\n" not in str(raised.value)
