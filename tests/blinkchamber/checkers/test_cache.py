"""ZITADEL's use of its cache around a fault at second 10."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from blinkchamber.checkers.cache import cache_in_use
from chaosblink.history import Event, append_records
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.recording.files import CACHE_USE

SECOND = 1_000_000_000
NODES = ["identity-0", "identity-1"]


def faulted(folder: Path) -> Round:
    return Round("redis-master-kill", 1, folder, events=[Event(10 * SECOND, "fault", {"event": "bitten"})])


@pytest.mark.parametrize(
    ("unused", "ends", "verdict", "measured", "says"),
    [
        (range(0), 25, "pass", 0, "never paused"),
        (range(11, 16), 25, "pass", 6000, "again 6000 ms after"),
        (range(11, 20), 25, "fail", 10000, "again 10000 ms after"),
        (range(16, 21), 25, "fail", 11000, "again 11000 ms after"),
        (range(11), 25, "fail", None, "identity-1 did not use Redis before"),
        (range(3, 11), 25, "fail", None, "identity-1 did not use Redis before"),
        (range(11, 99), 25, "fail", None, "identity-1 did not use Redis again"),
        (range(11, 99), 16, "unknown", None, "identity-1 did not use Redis again"),
        (range(0), 11, "unknown", None, "not recorded both before and after"),
    ],
)
def test_one_node_leaves_the_cache_unused(
    tmp_path: Path, unused: range, ends: int, verdict: str, measured: float | None, says: str
) -> None:
    using = {second: NODES[:1] if second in unused else NODES for second in range(ends)}
    looks = [Event(second * SECOND, "cache", {"nodes": NODES, "using": nodes}) for second, nodes in using.items()]
    append_records(tmp_path / CACHE_USE, looks)
    found = cache_in_use(faulted(tmp_path), 9000)
    assert (found.verdict, found.measured) == (verdict, measured)
    assert says in found.why


def test_a_round_without_its_recording_proves_nothing(tmp_path: Path) -> None:
    assert cache_in_use(faulted(tmp_path), 9000).verdict == "unknown"


@pytest.mark.parametrize(("missed", "verdict"), [(None, "pass"), (21, "fail")])
def test_the_time_between_sparse_logins_is_no_pause(tmp_path: Path, missed: int | None, verdict: str) -> None:
    using = {second: NODES if second % 3 == 0 and second != missed else [] for second in range(31)}
    looks = [Event(second * SECOND, "cache", {"nodes": NODES, "using": nodes}) for second, nodes in using.items()]
    append_records(tmp_path / CACHE_USE, looks)
    recorded = replace(faulted(tmp_path), settings={"paths": {"login": {"interval_ms": 3000}}})
    assert cache_in_use(recorded, 9000).verdict == verdict
