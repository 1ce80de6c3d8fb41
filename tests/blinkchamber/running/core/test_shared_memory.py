"""A killed server cannot clean up, so its shared memory must disappear with its folder or namespace."""

from __future__ import annotations

import contextlib
from pathlib import Path

from chaosblink.platforms import open_target


def test_no_server_shares_memory_that_outlives_the_platform(platform: str) -> None:
    target = open_target(platform)
    held, looked_at = set(), 0
    for instance in target.instances():
        for pid in target.processes(instance):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it ended meanwhile
                maps = Path(f"/proc/{pid}/maps").read_text()
                looked_at += bool(maps)
                held |= {instance.name for line in maps.splitlines() if "/dev/shm/" in line}
    assert looked_at >= len(target.instances())
    assert held == set()
