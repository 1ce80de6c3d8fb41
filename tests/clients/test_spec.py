"""What the settings of a client process tell it about the platform."""

from __future__ import annotations

from pathlib import Path

import pytest

from chaosblink.clients.spec import Spec
from chaosblink.products.redis.route import RedisRoute


def test_a_client_reads_each_secret_by_its_name(tmp_path: Path) -> None:
    for name in ("redis-password", "notes-password", "of-the-route"):
        (tmp_path / name).write_text(f"{name}'s\n")
    spec = Spec("run", "", [], [], secrets=str(tmp_path))
    assert spec.known.secret("notes-password") == "notes-password's"
    assert spec.known.secret("redis-password") == "redis-password's"
    routed = Spec("run", "", [], [], redis=RedisRoute(str(tmp_path / "of-the-route")), secrets=str(tmp_path))
    assert routed.known.secret("redis-password") == "of-the-route's"
    with pytest.raises(OSError, match="absent-password"):
        spec.secret("absent-password")
