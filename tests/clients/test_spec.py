"""What the settings of a client process tell it about the platform."""

from __future__ import annotations

from pathlib import Path

import pytest

from chaosblink.clients.spec import Spec, read_spec
from chaosblink.instances import Service
from chaosblink.products.redis.route import RedisRoute


def test_a_client_reads_each_secret_by_its_name(tmp_path: Path) -> None:
    for name in ("redis-password", "notes-password"):
        (tmp_path / name).write_text(f"{name}'s\n")
    spec = Spec("run", "", [], [], secrets=str(tmp_path))
    assert spec.known.secret("notes-password") == "notes-password's"
    assert spec.known.secret("redis-password") == "redis-password's"
    with pytest.raises(OSError, match="absent-password"):
        spec.secret("absent-password")


def test_a_route_is_made_from_the_services_after_the_spec_was_stored(tmp_path: Path) -> None:
    services = {"redis": Service("10.0.0.1", 7000, {"username": "app"}, {"password": "file"})}
    spec = read_spec(Spec("r", "", [], [], services=services, confirmed=True).write(tmp_path / "workload.json"))
    assert RedisRoute.of(spec) == RedisRoute("file", "", "10.0.0.1", 7000, wait=True, username="app")
