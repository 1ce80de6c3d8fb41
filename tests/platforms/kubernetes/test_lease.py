"""Two runs exclude each other in a cluster, whatever their clocks say and however badly its API answers."""

from __future__ import annotations

import base64
import json
import signal
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from blinkchamber.cluster.target import ReleaseTarget
from chaosblink.platforms import PlatformError, open_target
from chaosblink.platforms.kubernetes import lease
from chaosblink.platforms.kubernetes.agent_client import token_sha256
from chaosblink.platforms.kubernetes.api import ApiUnavailable
from chaosblink.waiting import until

LEASE = "/apis/coordination.k8s.io/v1/namespaces/chaosblink/leases/chaosblink-run"
TOKEN = "/api/v1/namespaces/chaosblink/secrets/chaosblink-run-token"
LONG_AGO, FAR_AHEAD = "2001-01-01T00:00:00.000000Z", "2101-01-01T00:00:00.000000Z"
SHORT_S = 1.5
"""The duration of a lease in the tests that are about its duration."""


@pytest.fixture(autouse=True)
def _short(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(lease, "RENEWED_EVERY_S", 0.1)
    monkeypatch.setattr(lease, "WATCHED_EVERY_S", 0.05)


@pytest.fixture
def told_to_end() -> Iterator[threading.Event]:
    """Set once this process got SIGTERM."""
    told = threading.Event()
    before = signal.signal(signal.SIGTERM, lambda *_: told.set())
    yield told
    signal.signal(signal.SIGTERM, before)


def _held_by(api: Any, holder: str, renewed: str = FAR_AHEAD) -> None:
    spec = {"holderIdentity": holder, "leaseDurationSeconds": lease.DURATION_S, "renewTime": renewed}
    version = int(api.objects[LEASE]["metadata"]["resourceVersion"]) + 1
    api.objects[LEASE] = {"metadata": {"name": "chaosblink-run", "resourceVersion": str(version)}, "spec": spec}


def _answers(api: Any, monkeypatch: pytest.MonkeyPatch, spoilt: Callable[[str], Any]) -> None:
    """Make the lease answer with `spoilt`'s result for each method, or correctly if that is None."""
    right = api.answer

    def answer(method: str, target: str, body: Any) -> tuple[int, Any]:
        found = spoilt(method) if target == LEASE else None
        return found or right(method, target, body)

    monkeypatch.setattr(api, "answer", answer)


@pytest.mark.parametrize("clock", [LONG_AGO, FAR_AHEAD])
def test_a_run_that_renews_its_lease_keeps_it_whatever_its_clock_says(
    api: Any, target: ReleaseTarget, clock: str
) -> None:
    over = threading.Event()

    def renews() -> None:
        number = 0
        while not over.wait(0.3):
            number += 1
            _held_by(api, "a-laptop_1", f"{clock[:-3]}{number:02}Z")

    _held_by(api, "a-laptop_1", clock)
    other = threading.Thread(target=renews)
    other.start()
    try:
        with pytest.raises(PlatformError, match=r"another run holds .* \(a-laptop\)"), target.hold():
            pytest.fail("a second run got in")
    finally:
        over.set()
        other.join()


@pytest.mark.parametrize("clock", [LONG_AGO, FAR_AHEAD])
def test_a_lease_that_is_not_renewed_is_free_after_its_duration(api: Any, target: ReleaseTarget, clock: str) -> None:
    _held_by(api, "a-laptop_1", clock)
    api.objects[LEASE]["spec"]["leaseDurationSeconds"] = SHORT_S
    with target.hold():
        assert api.objects[LEASE]["spec"]["holderIdentity"] != "a-laptop_1"


def test_two_runs_of_one_machine_exclude_each_other(api: Any, target: ReleaseTarget) -> None:
    with target.hold(), pytest.raises(PlatformError, match="another run holds the platform"), open_target().hold():
        pytest.fail("two runs hold the platform")
    assert api.objects[LEASE]["spec"]["holderIdentity"] == ""
    with open_target().hold():
        pass


def test_a_finished_pod_holds_no_lease(api: Any, target: ReleaseTarget, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(lease, "DURATION_S", 600)
    pod = "/api/v1/namespaces/chaosblink/pods/chaosblink-run-1-x"
    for there in ({}, {pod: {"status": {"phase": "Failed"}}}):
        _held_by(api, "chaosblink-run-1-x_1")
        api.objects[LEASE]["spec"]["leaseDurationSeconds"] = 600
        api.objects.update(there)
        with target.hold():
            pass


BROKEN = {
    "a web page": (200, "<html>please log in</html>"),
    "half an answer": (200, b'{"metadata": {'),
    "another object": (200, {"error": "try again"}),
    "an error": (503, {"message": "away"}),
}


@pytest.mark.parametrize("answer", BROKEN.values(), ids=BROKEN)
def test_a_run_outlives_an_api_that_answers_nonsense(
    api: Any, target: ReleaseTarget, monkeypatch: pytest.MonkeyPatch, told_to_end: threading.Event, answer: Any
) -> None:
    asked: list[str] = []
    with target.hold():
        with monkeypatch.context() as meanwhile:
            _answers(api, meanwhile, lambda method: asked.append(method) or answer)
            until(lambda: len(asked) > 3, 10, "it goes on renewing")
            with pytest.raises(ApiUnavailable), open_target().hold():
                pytest.fail("a second run got in")
        renewed = api.objects[LEASE]["spec"]["renewTime"]
        until(lambda: api.objects[LEASE]["spec"]["renewTime"] > renewed, 10, "the lease is renewed again")
        with pytest.raises(PlatformError, match="another run holds"), open_target().hold():
            pytest.fail("a second run got in")
    assert not told_to_end.is_set()


def test_a_run_whose_answers_are_slow_keeps_its_lease(
    api: Any, target: ReleaseTarget, monkeypatch: pytest.MonkeyPatch, told_to_end: threading.Event
) -> None:
    def slow(_: str) -> None:
        time.sleep(0.8 * SHORT_S)

    monkeypatch.setattr(lease, "DURATION_S", SHORT_S)
    with target.hold():
        _answers(api, monkeypatch, slow)
        with pytest.raises(PlatformError, match="another run holds"), open_target().hold():
            pytest.fail("a second run got in")
    assert not told_to_end.is_set()


def test_a_run_whose_lease_was_taken_ends_and_leaves_it_alone(
    api: Any, target: ReleaseTarget, told_to_end: threading.Event
) -> None:
    with target.hold():
        _held_by(api, "somebody-else_1")
        api.objects[TOKEN]["data"]["digest"] = "somebody else's"
        assert told_to_end.wait(10)
    assert api.objects[LEASE]["spec"]["holderIdentity"] == "somebody-else_1"
    assert api.objects[TOKEN]["data"]["digest"] == "somebody else's"


def test_a_run_has_a_token_of_its_own_that_ends_with_it(api: Any, target: ReleaseTarget) -> None:
    seen = set()
    for _ in range(2):
        with target.hold():
            token = (target.state / "agent-token").read_text()
            assert (target.state / "agent-token").stat().st_mode & 0o777 == 0o600
            assert base64.b64decode(api.objects[TOKEN]["data"]["digest"]).decode() == token_sha256(token)
            seen.add(token)
        assert api.objects[TOKEN]["data"]["digest"] == ""
        assert not (target.state / "agent-token").exists()
    assert len(seen) == 2
    assert not any(token in json.dumps(api.objects, default=str) for token in seen)


def test_a_missing_lease_is_reported(api: Any, target: ReleaseTarget) -> None:
    del api.objects[LEASE]
    with pytest.raises(PlatformError, match="chaosblink allow --context"), target.hold():
        pytest.fail("held without a lease")
