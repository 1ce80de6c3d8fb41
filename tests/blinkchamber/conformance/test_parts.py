"""The helpers of conformance tests: locks, TLS versions, the wire, Prometheus' text, verdicts in a run folder."""

from __future__ import annotations

import fcntl
import json
import socket
import ssl
import threading
from collections.abc import Callable
from contextlib import nullcontext
from pathlib import Path
from types import SimpleNamespace
from typing import cast

import filelock
import pytest

from blinkchamber.chart.certificates import CertificateAuthority
from blinkchamber.conformance import locks, tls_versions
from blinkchamber.conformance.metrics_page import samples, series_names, zero_samples
from blinkchamber.conformance.verdict_list import VerdictCollector, pytest_command_for
from blinkchamber.conformance.wire import wire
from blinkchamber.local.state_folder import try_lock
from chaosblink.judgement.verdicts import judge
from chaosblink.platforms import PlatformError, Target
from chaosblink.recording.files import CONFORMANCE
from chaosblink.waiting import Timeout


@pytest.fixture
def target(tmp_path: Path) -> Target:
    """A minimal platform for a lock."""
    return cast(Target, SimpleNamespace(name="nobody", state=tmp_path))


def test_two_conformance_runs_share_a_platform_and_chaos_waits_for_both(target: Target) -> None:
    chaos = filelock.FileLock(target.state / "lock")
    with locks.hold_shared(target), locks.hold_shared(target), pytest.raises(filelock.Timeout):
        chaos.acquire(timeout=0)
    with chaos.acquire(timeout=0):
        pass


def test_a_chaos_run_keeps_conformance_out(target: Target) -> None:
    with (
        filelock.FileLock(target.state / "lock").acquire(timeout=0),
        pytest.raises(PlatformError, match="alone"),
        locks.hold_shared(target),
    ):
        pass


@pytest.mark.parametrize(
    ("first", "second", "waits"),
    [
        ({"needs": ["redis"]}, {"needs": ["redis"]}, False),
        ({"needs": ["redis"]}, {"needs": [], "disturbs": ["redis"]}, True),
        ({"needs": ["redis"], "disturbs": ["redis"]}, {"needs": ["events", "redis"]}, True),
        ({"needs": [], "disturbs": ["redis"]}, {"needs": [], "disturbs": ["redis"]}, True),
        ({"needs": ["rest"], "disturbs": ["redis"]}, {"needs": ["rest"], "disturbs": ["events"]}, False),
    ],
)
def test_a_test_waits_only_for_the_parts_that_it_needs_or_disturbs(
    target: Target,
    monkeypatch: pytest.MonkeyPatch,
    first: dict[str, list[str]],
    second: dict[str, list[str]],
    waits: bool,
) -> None:
    monkeypatch.setattr(locks, "TURN_WITHIN_S", 0.2)
    outcome = pytest.raises(Timeout) if waits else nullcontext()
    with locks.hold_for_one_test(target, **first), outcome, locks.hold_for_one_test(target, **second):
        pass


def test_a_waiting_test_holds_no_part(target: Target, monkeypatch: pytest.MonkeyPatch) -> None:
    def try_once(has_all: Callable[[], bool], *_: object, **__: object) -> None:
        assert not has_all()
        with (target.state / "conformance-events.lock").open() as file:
            assert try_lock(file, fcntl.LOCK_EX)

    with locks.hold_for_one_test(target, needs=[], disturbs=["redis"]):
        monkeypatch.setattr(locks, "until", try_once)
        with locks.hold_for_one_test(target, needs=["events", "redis"]):
            pass


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1, ssl.TLSVersion.TLSv1_1, ssl.TLSVersion.TLSv1_2])
def test_the_client_supports_the_tls_versions_it_reports_as_refused(version: ssl.TLSVersion) -> None:
    assert tls_versions.can_speak(version)


def test_a_refusal_of_old_tls_is_detected(tmp_path: Path) -> None:
    CertificateAuthority("test").issue(tmp_path, ["127.0.0.1"], ["localhost"])
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "tls.pem")
    with socket.create_server(("127.0.0.1", 0)) as listener:
        for version, agreed in ((ssl.TLSVersion.TLSv1_1, ""), (ssl.TLSVersion.TLSv1_2, "TLSv1.2")):
            threading.Thread(target=tls_versions._serve_one, args=(listener, context), daemon=True).start()
            assert tls_versions.negotiated_version("127.0.0.1", listener.getsockname()[1], version) == agreed


def test_the_wire_records_both_directions() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server, wire(*server.getsockname()) as listened:
        client = socket.create_connection(("127.0.0.1", listened.port))
        accepted, _ = server.accept()
        client.sendall(b"question")
        assert accepted.recv(100) == b"question"
        accepted.sendall(b"answer")
        assert client.recv(100) == b"answer"
        assert bytes(listened.heard) == b"questionanswer"
        client.close()
        accepted.close()


PAGE = """# TYPE vault_core_unsealed gauge
vault_core_unsealed{cluster=""} 0
vault_core_unsealed{cluster="vault-cluster-1"} 1
# TYPE redis_up gauge
redis_up 1
"""


def test_an_expression_selects_what_is_zero_and_nothing_where_there_is_no_sample() -> None:
    assert [one.labels for one in zero_samples(PAGE, "vault_core_unsealed")] == [{"cluster": ""}]
    assert zero_samples(PAGE, "redis_up") == []
    assert zero_samples(PAGE, "pg_up") == []
    assert max(one.value for one in samples(PAGE, "vault_core_unsealed")) == 1
    assert series_names(PAGE) == {"vault_core_unsealed", "redis_up"}


def run_with(folder: Path, text: str) -> Path:
    """A run folder without rounds, with conformance verdicts."""
    (folder / "plan.json").write_text('{"seed": null, "rounds": []}')
    (folder / "run.json").write_text("{}")
    (folder / CONFORMANCE).write_text(text)
    return folder


def test_conformance_verdicts_are_listed_with_the_others(tmp_path: Path) -> None:
    listed = VerdictCollector()
    listed.pytest_xdist_node_collection_finished(["suites/vault/test_conformance.py::test_every_node_votes"])
    run = run_with(tmp_path, json.dumps([one.to_json() for one in listed.verdicts({}, pytest_command_for)]))
    (verdict,) = judge(run)
    assert (verdict.experiment, verdict.verdict) == ("conformance", "unknown")
    assert "did not report" in verdict.why


@pytest.mark.parametrize("text", ["", "[]", "{", '[{"verdict": "pass"}]', "[1]"])
def test_a_broken_list_does_not_pass(tmp_path: Path, text: str) -> None:
    assert [verdict.verdict for verdict in judge(run_with(tmp_path, text))] == ["unknown"]
